/**
 * Registration, replay and departure cut between any two of their named steps: every socket and all memory gone, without
 * a close event. The database says offline within the bound with nobody connecting; nothing is lost, nothing acknowledged
 * comes again, nothing was delivered before its identity was ready, nothing is stamped default.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { StepName } from '../../../src/provider/registry/ports.ts';
import { until } from '../../support/until.ts';
import { REAP_MS } from '../support/bounds.ts';
import type { Peer } from '../support/peer.ts';
import { plantRows } from '../support/rows.ts';
import { Site } from '../support/site.ts';
import { siteEach } from '../support/site-each.ts';
import type { Stage } from '../support/stage.ts';

const steps: readonly (readonly [when: string, step: StepName])[] = [
  ['just before a provider’s registration is stored', 'register.owed'],
  ['just after a provider’s registration is stored', 'register.written'],
  ['just after a provider’s socket is accepted as registered', 'register.bound'],
  ['between reading a backlog and sending it', 'replay.read'],
  ['between sending a backlog and recording it as sent', 'replay.sent'],
  ['just after a backlog is recorded as sent', 'replay.marked'],
  ['just before a provider’s disconnect is stored', 'departure.owed'],
  ['just after a provider’s disconnect is stored', 'departure.written'],
];

/** One life up to the step, where it stands parked. */
async function parkedAt(site: Site, step: StepName): Promise<{ readonly site: Site; readonly ann: string }> {
  const { stage } = site;
  const first = await site.bound();
  const ann = await site.agent(first, 'Ann');
  for (let index = 1; index <= 3; index += 1) await site.post(`post ${index}`);
  await first.delivered('Ann', [1, 2, 3]);
  first.send({ type: 'delivery.ack', agent: 'Ann', up_to_seq: 1 });
  await until(async () => (await site.cursor(ann)) === 1, 'the ack is taken');
  if (!step.startsWith('departure')) await departed(site, first);
  await site.post('post 4');
  await stage.park(site.at, step);
  const second = step.startsWith('departure') ? first : await site.open();
  if (second === first) first.close();
  else {
    second.send({ id: 'r', ...site.registerFrame({ instance: 'i2' }) });
    second.send({ id: 'i', type: 'inventory.sync', agents: [{ agent_id: ann, name: 'Ann' }] });
  }
  // An inventory that came before the registration was accepted was refused: it is sent again once that is.
  if (step.startsWith('replay')) {
    await second.heard((frame) => frame.id === 'r', 'the registration');
    second.send({ id: 'j', type: 'inventory.sync', agents: [{ agent_id: ann, name: 'Ann' }] });
  }
  await until(
    async () => (await stage.parked(site.at)) === step,
    async () => ({ parked: await stage.parked(site.at) }),
  );
  return { site, ann };
}

/** The database says offline with nobody connecting; then a new instance gets everything that is owed, once. */
async function keepsItsPromises({ site, ann }: { site: Site; ann: string }): Promise<void> {
  const { stage } = site;
  await until(
    async () => (await site.providerRow('broker'))?.status === 'offline',
    async () => ({ provider: await site.providerRow('broker'), object: await stage.objectDump(site.at) }),
    REAP_MS * 6,
  );
  const { tables } = await stage.objectDump(site.at);
  expect(tables.bound).toEqual([]);
  await until(
    async () => ((await stage.objectDump(site.at)).tables.owed ?? []).length === 0,
    'nothing is owed any more',
  );
  const last = await site.bound({ instance: 'i3' });
  const reply = await site.inventory(last, [{ id: ann, name: 'Ann' }]);
  expect(reply.data).toMatchObject({ cursors: [{ agent_id: ann, delivery_ack_seq: 1 }] });
  await last.delivered('Ann', [2, 3, 4]);
  await site.post('post 5');
  await last.delivered('Ann', [5]);
  expect(last.seqs('Ann')).toEqual([2, 3, 4, 5]);
  expect(
    await site.rows("SELECT id FROM agents WHERE workspace_id = ? AND provider_name = 'default'", site.workspace),
  ).toEqual([]);
  last.send({ type: 'delivery.ack', agent: 'Ann', up_to_seq: 5 });
  await until(async () => (await site.cursor(ann)) === 5, 'the last ack is taken');
}

const departed = async (site: Site, peer: Peer) => {
  peer.cut();
  await until(async () => (await site.providerRow('broker'))?.status === 'offline', 'the provider goes offline');
};

export function interruptedOver(name: string, open: () => Promise<Stage>): void {
  describe(name, () => {
    let site: Site;
    siteEach(open, (made) => {
      site = made;
    });

    it.each(steps)('after a crash %s, exactly the unacknowledged posts are sent again', async (_, step) => {
      const parked = await parkedAt(site, step);
      await site.stage.reset(site.at);
      await keepsItsPromises(parked);
    });
  });
}

/** The alarm is the only one who wakes a node without sockets, also when it was at work as the node was cut. */
export function sweptOver(name: string, open: () => Promise<Stage>): void {
  describe(name, () => {
    let site: Site;
    siteEach(open, (made) => {
      site = made;
    });

    it('after a crash while resending posts, the server marks the provider offline by itself, although nobody reconnects', async () => {
      const { stage } = site;
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      await stage.park(site.at, 'replay.marked');
      // The third finds no room: what was written is marked by the sweep.
      await plantRows(site, ann, 3);
      await until(
        async () => (await stage.parked(site.at)) === 'replay.marked',
        async () => ({ got: peer.seqs('Ann'), object: await stage.objectDump(site.at) }),
      );
      await stage.reset(site.at);
      await until(
        async () => (await site.providerRow('broker'))?.status === 'offline',
        async () => ({ provider: await site.providerRow('broker'), object: await stage.objectDump(site.at) }),
      );
    });
  });
}

/** Two starts of a real worker and eight lives, on a machine that is busy with other things. */
const STARTS_MS = 300_000;

/** The same where a reset takes everything with it and is slow: a node stands at each of the steps, and all are cut at once. */
export function interruptedTogetherOver(name: string, open: () => Promise<Stage>): void {
  describe(name, () => {
    let stage: Stage;
    const parked = new Map<StepName, { readonly site: Site; readonly ann: string }>();
    beforeAll(async () => {
      stage = await open();
      for (const [, step] of steps) parked.set(step, await parkedAt(await Site.make(stage), step));
      const [any] = parked.values();
      if (any !== undefined) await stage.reset(any.site.at);
    }, STARTS_MS);
    afterAll(async () => {
      for (const { site } of parked.values()) await site.leave();
      await stage?.close();
    });

    it.each(steps)('after a SIGKILL %s, exactly the unacknowledged posts are sent again', async (_, step) => {
      const life = parked.get(step);
      if (life === undefined) throw new Error(`no node stands at ${step}`);
      await keepsItsPromises(life);
    });
  });
}
