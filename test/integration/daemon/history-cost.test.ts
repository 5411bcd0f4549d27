/** What a search, a skip and the sample of a backlog cost, in bytes from the broker and in writes. */
import { nuid } from '@nats-io/nats-core';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { railSubject, replyPrefix } from '../../../src/domain/wire/subjects.ts';
import { floodAdvice, floodFacts } from '../../../src/launcher/doctor/flood-fact.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { MOST_SUBJECTS } from '../../../src/services/requests/history/trimmed.ts';
import { costOf, least } from '../../support/cost/meter.ts';
import { all, startStage, times } from '../../support/cost/stage.ts';
import { Agent } from '../../support/delivery/agent.ts';
import { until } from '../../support/until.ts';

let stage: Awaited<ReturnType<typeof startStage>>;
beforeAll(async () => {
  stage = await startStage();
});
afterAll(() => stage.dispose());

const CHANNELS = 40;

it.each([
  ['2 KB', 2_000, 1_200, (n) => (n * n) % 101, (wildcard) => 2 * wildcard],
  ['100 KB', 100_000, 120, (n) => n, (wildcard) => wildcard + CHANNELS * 101_000],
])(
  'with posts of %s, the channels of a grant share the bytes of a search',
  async (_, size, count, channelOf, mostFor) => {
    const [top, text] = [`s${size}`, 'x'.repeat(size)];
    const seqs = [];
    for (let done = 0; done < count; done += CHANNELS) {
      seqs.push(
        ...(await all(CHANNELS, (n) => stage.post('local.ann', `${top}.c${channelOf(done + n) % CHANNELS}`, { text }))),
      );
    }
    await stage.fannedOut();
    const reader = async (name, read) => stage.client(await Agent.add(stage.mesh, name + top, { read, post: [] }));
    const [wide, listed] = [
      await reader('wide', [`${top}.>`]),
      await reader(
        'listed',
        times(CHANNELS, (n) => `${top}.c${n}`),
      ),
    ];
    for (const place of [{}, { before: seqs.at(-CHANNELS / 2) }, { after: 0 }]) {
      const bytesOf = async (agent) => {
        const search = () => agent.historyRequests()({ channel: `${top}.>`, search: 'absent', ...place });
        return least([await costOf(search), await costOf(search)]).bytes;
      };
      expect(await bytesOf(listed), JSON.stringify(place)).toBeLessThanOrEqual(mostFor(await bytesOf(wide)));
    }
    const found = [];
    for (let filters = { search: 'x' }; filters;) {
      const { items, next } = await listed.history(`${top}.>`, { ...filters, limit: 200 });
      found.unshift(...items.map(({ seq }) => seq));
      filters = next;
    }
    expect(found).toEqual(seqs);
  },
);

async function member(name: string, ...channels: string[]) {
  const agent = await stage.agent(name);
  for (const channel of channels) await agent.join(channel);
  return stage.client(agent);
}

async function post(from: string, channel: string, count: number): Promise<void> {
  for (let done = 0; done < count; done += 500) await all(Math.min(500, count - done), () => stage.post(from, channel));
}

/** Counts the daemon's writes that remove something. */
function removals() {
  const api = vi.spyOn(GatedBroker.prototype, 'api');
  onTestFinished(() => api.mockRestore());
  return () => api.mock.calls.filter(([subject]) => /^STREAM\.(MSG\.DELETE|PURGE)/.test(subject)).length;
}

const untilFull = (agent) =>
  until(async () => (await agent.pendingCount()).handedOff === 256, 'the window is not full');

it('behind another channel’s post, a skip takes a write for each copy of one window, and purges the rest', async () => {
  const bob = await member('bob', 'team.plan', 'team.chat');
  const older = await stage.post('local.ann', 'team.plan');
  await post('local.ann', 'team.chat', 2_000);
  const later = await stage.post('local.ann', 'team.chat');
  await stage.fannedOut();
  await untilFull(bob);
  const count = removals();
  expect(await bob.skip('team.chat', later - 1)).toEqual({ skipped: 2_000, kept: 0 });
  expect(count()).toBeLessThanOrEqual(256 + 4);
  await stage.restart();
  expect((await bob.peek()).items.map(({ seq }) => seq)).toEqual([older, later]);
});

it('behind a kept mention, each request of a skip removes only a few posts, and the mention keeps its place', async () => {
  const cy = await member('cy', 'team.loud');
  const mention = await stage.post('local.ann', 'team.loud', { mentions: ['cy'] });
  await post('local.ann', 'team.loud', 300);
  const later = await stage.post('local.ann', 'team.loud');
  await stage.fannedOut();
  await untilFull(cy);
  const count = removals();
  let [before, last] = [0, {}];
  for await (last of cy.skipPages('team.loud', later - 1)) {
    expect(count() - before).toBeLessThanOrEqual(64);
    before = count();
  }
  expect(last).toEqual({ skipped: 300, kept: 1, more: false });
  expect((await cy.peek()).items.map(({ seq }) => seq)).toEqual([mention, later]);
});

it('the sender of a flood is judged by the whole backlog, however much other traffic lies between its posts', async () => {
  const dan = await member('dan', 'team.flood');
  for (let n = 0; n < 10; n++) await member(`crowd${n}`, 'team.busy');
  const manager = await stage.mesh.connect('manager');
  const subject = railSubject(stage.mesh.space, 'delivery-admin', 'local.manager');
  const judged = async () => {
    await stage.fannedOut();
    const request = JSON.stringify({ op: 'backlogOf', args: { principal: dan.principal } });
    const how = { timeout: 30_000, noMux: true, reply: replyPrefix(subject) + nuid.next() };
    const { data } = (await manager.request(subject, request, how)).json();
    const members = [{ member: `${dan.principal}.${dan.member.uid}`, pending: 1_000 }];
    return { ...data.sender, advice: floodAdvice(await floodFacts(members, async () => ({ kind: 'answered', data }))) };
  };
  for (let n = 0; n < 15; n++) {
    await post('local.alice', 'team.flood', 10);
    await post('local.other', 'team.busy', 20);
  }
  await post('local.loop', 'team.flood', 900);
  const flood = await judged();
  expect(flood).toMatchObject({
    principal: 'local.loop',
    of: 1_050,
    advice: [expect.stringContaining('--sender local.loop')],
  });
  expect(Math.abs(flood.posts - 900)).toBeLessThan(50);
  expect(flood.sampled).toBeLessThanOrEqual(256);

  await post('local.third', 'team.flood', 800);
  expect(await judged()).toMatchObject({ of: 1_850, advice: [] });
});

it('a sender that posts on very many channels cannot make a read list them all', async () => {
  const eve = await member('eve');
  await stage.post('local.ann', 'team.few');
  for (let done = 0; done <= MOST_SUBJECTS; done += 500)
    await all(500, (n) => stage.post('local.loop', `team.many.c${done + n}`));
  await stage.fannedOut();
  const { askTrimmed } = eve.historySource();
  const ask = async () => expect(await askTrimmed({ channel: 'team.>' })).toEqual({ olderMayBeGone: true });
  expect(least([await costOf(ask), await costOf(ask)]).bytes).toBeLessThan(20_000);
  expect(await askTrimmed({ channel: 'team.few' })).toEqual({ olderMayBeGone: false });
}, 240_000);
