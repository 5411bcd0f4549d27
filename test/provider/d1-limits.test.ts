/** What the Worker costs in D1. The limit of an invocation is checked for every test on workerd, when its stage closes. */
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { roomy } from './support/bounds.ts';
import type { Peer } from './support/peer.ts';
import { type Planted, plantAgents, plantPosts, upTo } from './support/rows.ts';
import { Site } from './support/site.ts';
import type { Usage } from './support/usage.ts';
import { openWorkerd, type WorkerdStage } from './support/workerd-stage.ts';

const LONG = '600000';
/** Nothing happens by itself. */
const bounds = {
  ...roomy,
  HOSTED_ATTACH_MS: '590000',
  HOSTED_REAP_MS: LONG,
  HOSTED_UNBOUND_MS: LONG,
  HOSTED_RETRY_MS: LONG,
  HOSTED_STORAGE_MS: '60000',
  HOSTED_RETAIN_DAYS: '1',
};

let stage: WorkerdStage;
let site: Site;
let peer: Peer;
beforeAll(async () => {
  stage = await openWorkerd({ bounds });
});
afterAll(() => stage?.close());
beforeEach(async () => {
  site = await Site.make(stage);
  peer = await site.open();
  await peer.ask(site.registerFrame());
});
afterEach(async () => {
  await peer.ask({ type: 'node.deregister' });
  await site.leave();
});

/** A send without frames makes no call, and is answered after the jobs before it. A page queues the next one. */
async function quiet(): Promise<Usage> {
  for (let last = await stage.usage(); ;) {
    await stage.send({ ...site.at, provider: 'nobody', frames: [] });
    const now = await stage.usage();
    if (now.calls === last.calls) return now;
    last = now;
  }
}

async function costOf(work: () => Promise<unknown>): Promise<{ calls: number; rowsRead: number; rowsWritten: number }> {
  const before = await quiet();
  await work();
  const { calls, rowsRead, rowsWritten } = await quiet();
  return {
    calls: calls - before.calls,
    rowsRead: rowsRead - before.rowsRead,
    rowsWritten: rowsWritten - before.rowsWritten,
  };
}

async function ready(count: number): Promise<readonly Planted[]> {
  const agents = await plantAgents(site, count);
  await site.inventory(peer, agents);
  await quiet();
  return agents;
}

it.each([3, 300])(
  'after hibernation, the hosted server delivers a post to %i members with exactly seven calls to its D1 database',
  async (members) => {
    await ready(members);
    await site.post('before');
    await stage.hibernate(site.at);
    const cost = await costOf(async () => {
      expect((await site.post('after')).map(({ state }) => state)).toEqual(Array(members).fill('delivered'));
    });
    expect(cost.calls).toBe(7);
    await until(() => peer.deliveries.length === 2 * members, 'both posts');
    expect(peer.seqs(`a${members}`)).toEqual([1, 2]);
  },
);

it.each([3, 100])(
  'a post to %i members and their acks cost the hosted server exactly 10 database row writes per member, plus 3',
  async (members) => {
    const agents = await ready(members);
    const cost = await costOf(async () => {
      await site.post('one');
      for (const { name } of agents) peer.send({ type: 'delivery.ack', agent: name, up_to_seq: 1 });
      await site.caughtUp();
    });
    expect(cost.rowsWritten).toBe(3 + 10 * members);
  },
);

it.each([65, 600])(
  'a provider that resends an unchanged list of %i agents costs the hosted server three database calls and no write',
  async (count) => {
    const agents = await ready(count);
    const cost = await costOf(async () => {
      expect((await site.inventory(peer, agents)).data).toMatchObject({ rebound_agents: count });
    });
    expect(cost).toMatchObject({ calls: 3, rowsWritten: 0 });
    expect(cost.rowsRead).toBeLessThan(20 + 8 * count);
  },
);

it('the sweep of an idle node reads three rows for each agent, and writes none', async () => {
  await ready(200);
  await stage.sweep(site.at);
  const cost = await costOf(() => stage.sweep(site.at));
  expect(cost.rowsWritten).toBe(0);
  expect(cost.rowsRead).toBeLessThan(20 + 3 * 200);
});

it('the hosted server does not reread an agent’s unacknowledged backlog when its provider resends an unchanged agent list', async () => {
  const agents = await plantAgents(site, 1);
  await plantPosts(site, agents, 5_000);
  await site.inventory(peer, agents);
  await peer.delivered('a1', [500]);
  const cost = await costOf(() => site.inventory(peer, agents));
  expect(cost.rowsRead).toBeLessThan(100);
});

it('the hosted server answers all of 100 requests that a provider sends in one burst, without stalling', async () => {
  await stage.park(site.at, 'register.written');
  peer.send(site.registerFrame());
  for (const nth of upTo(100)) peer.send({ id: `r${nth}`, type: 'agent.register', name: `a${nth}` });
  peer.raw('{');
  await peer.heard(({ code }) => code === 'invalid_message', 'all has arrived');
  await until(() => stage.parked(site.at), 'the queue stands still');
  await stage.release(site.at);
  await peer.heard(({ id }) => id === 'r100', 'the last answer');
  expect(peer.frames.filter(({ id, ok }) => String(id).startsWith('r') && ok)).toHaveLength(100);
});

it('the hosted server’s periodic cleanup does not scan the same 2,000 unacknowledged posts again on its next run', async () => {
  await plantPosts(site, await plantAgents(site, 1), 2_000);
  await stage.scheduled();
  expect((await costOf(() => stage.scheduled())).rowsRead).toBeLessThan(20);
  await site.api('POST', '/v1/agents/a1/skip', { seq: 1, through: 1_500 });
  await stage.scheduled();
  expect(await site.rows('SELECT count(*) AS n FROM messages WHERE workspace_id = ?', site.workspace)).toEqual([
    { n: 500 },
  ]);
});

// With 300, their windows are full.
it.each([200, 300])(
  'an idle sweep reads a few rows for three agents that have not acknowledged %i messages, which still come',
  async (count) => {
    const agents = await plantAgents(site, 3);
    await plantPosts(site, agents, count);
    await site.inventory(peer, agents);
    const woken = async (work) => {
      await quiet();
      const before = await stage.usage();
      await stage.hibernate(site.at);
      await work();
      return (await quiet()).rowsRead - before.rowsRead;
    };
    const sweep = () => woken(() => stage.sweep(site.at));
    await until(
      async () => (await sweep()) && (await stage.objectDump(site.at)).tables.windows.length === 1,
      'it rests',
    );
    expect(await sweep()).toBeLessThan(100);
    expect(await woken(() => site.inventory(peer, agents))).toBeLessThan(150);

    await stage.hibernate(site.at);
    await site.post('one more');
    const last = peer.seqs('a1').at(-1);
    peer.send({ type: 'delivery.ack', agent: 'a1', up_to_seq: last });
    await until(() => peer.seqs('a1').length > Math.min(last, count), 'the next one comes');
    expect(peer.seqs('a1')).toEqual(upTo(peer.seqs('a1').length));
  },
);
