/** What an agent finds of the posts that are addressed to it, and what the operator is told of its backlog. */
import { headers } from '@nats-io/nats-core';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { encodeEntry, MEMBER_HEADER, WRITER_HEADER } from '../../../src/domain/wire/entry.ts';
import { entrySubject } from '../../../src/domain/wire/subjects.ts';
import { ListCache } from '../../../src/services/pending/list-cache.ts';
import { readAll } from '../../support/agents.ts';
import { costOf, least } from '../../support/cost/meter.ts';
import { all, startStage, times } from '../../support/cost/stage.ts';
import { until } from '../../support/until.ts';

let stage: Awaited<ReturnType<typeof startStage>>;
beforeAll(async () => {
  stage = await startStage();
});
afterAll(() => stage.dispose());

const words = ({ items }) => items.map(({ msg }) => textOf(msg).split(' ')[0]);

/** A member of a channel of its own. */
async function member(name: string) {
  const wire = await stage.agent(name);
  const channel = `team.${name}`;
  await wire.join(channel);
  const say = (text: string, more = {}) => stage.post('local.crowd', channel, { text, ...more });
  const ask = (text: string, more = {}) => stage.post('local.crowd', `to.${name}`, { text, ...more });
  const agent = await stage.client(wire);
  const untilPending = (count: number) =>
    until(
      async () => (await agent.pendingCount()).pending === count,
      () => agent.pendingCount(),
    );
  return { wire, agent, channel, say, ask, untilPending };
}

/** Stores an entry as a provider link does. */
async function host({ member }, seq: number, text: string) {
  const [{ space }, channel] = [stage.mesh, 'team.hosted'];
  const from = { id: 'hosted.ann', name: 'ann' };
  const post = { id: text, ts: 1, space, channel, from, parts: [{ kind: 'text', text }] };
  const entry = encodeEntry(Buffer.from(JSON.stringify(post)), { channel, seq, reason: 'live-mention', generation: 0 });
  const marks = headers();
  marks.set(WRITER_HEADER, 'test');
  marks.set(MEMBER_HEADER, memberKey(member));
  await stage.store.publish(entrySubject(space, member, channel), entry, { headers: marks });
}

it('addressed() has direct posts, mentions and replies, with or without a copy, and the others stay in order', async () => {
  const { agent, channel, say, ask, untilPending } = await member('ann');
  await say('mention', { mentions: ['Ann'] });
  await all(300, (n) => say(`${n}`, { mentions: ['annie'] }));
  await ask('direct');
  await say('reply', { mentions: ['ann'], replyTo: 'some' });
  const lastSeq = await say('300');
  await untilPending(304);
  const channels = [
    { channel, pending: 303 },
    { channel: 'to.ann', pending: 1 },
  ];
  expect(await agent.pendingByChannel()).toEqual({ channels, omitted: 0, lastSeq });

  const first = await agent.addressed({ limit: 2 });
  const second = await agent.addressed({ after: first.after });
  expect([first, second].map((page) => [words(page), page.more, page.count])).toEqual([
    [['mention', 'direct'], true, 3],
    [['reply'], false, 1],
  ]);
  expect(await agent.addressed({ limit: 2 })).toEqual(first);
  for (const page of [first, second, first]) await agent.confirmAddressed(page.items);
  expect(await agent.addressed()).toMatchObject({ items: [], more: false, count: 0 });
  expect((await agent.pendingByChannel()).channels).toEqual([{ channel, pending: 301 }]);
  const read = await readAll(agent, { limit: 301, idleMs: 60_000 });
  expect(read.map(({ message, attempt }) => `${textOf(message)}/${attempt}`)).toEqual(times(301, (n) => `${n}/1`));
  await untilPending(0);
});

it('a post that another reader holds is counted but left out, until that reader gives it back', async () => {
  const { wire, agent, ask, untilPending } = await member('bea');
  for (const text of ['held', 'confirmed', 'free']) await ask(text);
  await untilPending(3);
  expect(await agent.countAddressed()).toBe(3);
  const read = (await stage.client(wire)).openRead();
  const taken = [];
  while (taken.length < 2) taken.push(...(await read.take({ limit: 2 - taken.length, waitMs: 30_000 })));
  await taken[1].confirm();
  await untilPending(2);
  const page = await agent.addressed();
  expect([words(page), page.count]).toEqual([['free'], 2]);
  await read.end();
  await until(async () => words(await agent.addressed()).join() === 'held,free', 'it stays left out', 90_000);
});

it('a confirmation takes no other post with the same number, and a skip no hosted post', async () => {
  const { wire, agent, say, untilPending } = await member('cid');
  const seq = await say('chatter');
  await untilPending(1);
  for (const text of ['one', 'two']) await host(wire, seq, text);
  await stage.restart();
  const [one, two] = (await agent.addressed()).items;
  await agent.confirmAddressed([one, { ...two, seq: seq + 1 }]);
  expect(await agent.skip('team.hosted', seq)).toEqual({ skipped: 0, kept: 1 });
  expect(words(await agent.peek())).toEqual(['chatter', 'two']);
});

it('an orphan is left out and removed, and a cancelled post is no longer counted', async () => {
  const [user, top, below] = [await stage.agent('user'), await member('top'), await member('below')];
  const seq = await stage.post(user.principal, 'to.top', { id: 'root', direct: { uid: user.member.uid } });
  const parent = { channel: 'to.top', seq, id: 'root', above: ['local.top'], request: 'root' };
  await stage.post('local.top', 'to.below', { text: 'child', parent, direct: { uid: top.wire.member.uid } });
  await below.untilPending(1);
  expect([words(await below.agent.addressed()), await top.agent.countAddressed()]).toEqual([['child'], 1]);
  await user.asked('settlePosts', { to: 'top', seqs: [seq] });
  expect(await below.agent.addressed()).toMatchObject({ items: [], count: 0, more: false });
  expect(await top.agent.countAddressed()).toBe(0);
  await below.untilPending(0);
});

it('large posts come in pages that fit, and a further count reads none of them', async () => {
  const { agent, say, untilPending } = await member('dan');
  for (const name of 'AbCdE') {
    await say(`${name} ${'x'.repeat(450_000)}`, { mentions: name < 'a' ? ['dan'] : [] });
  }
  await untilPending(5);
  const first = await agent.addressed();
  expect([words(first), words(await agent.addressed({ after: first.after }))]).toEqual([['A', 'C'], ['E']]);
  const costs = [];
  for (const _ of times(4, Number)) costs.push(await costOf(() => agent.countAddressed()));
  expect(least(costs).bytes).toBeLessThan(100_000);
});

it('a direct post is counted before the search has got to it', async () => {
  const { agent, say, ask, untilPending } = await member('eve');
  for (const _ of times(5, Number)) await all(1_000, () => say('chatter'));
  await say('mention', { mentions: ['eve'] });
  await ask('direct');
  await stage.fannedOut();
  await untilPending(5_002);
  expect([await agent.countAddressed(), await agent.countAddressed()]).toEqual([1, 2]);
  await stage.restart();
  expect(words(await agent.addressed())).toEqual(['mention', 'direct']);
});

it('only posts that no reader has had are confirmed as unread, and only one caller is told so', async () => {
  const { wire, agent, channel, say, untilPending } = await member('fay');
  for (const text of ['held', 'unread', 'misnamed']) await say(text);
  await untilPending(3);
  const batch = await agent.take({ limit: 1, waitMs: 60_000 });
  const { items } = await wire.asked('peekPending', { keys: true });
  const posts = items.map(({ key, seq }, at) => ({ key, channel, seq: at === 2 ? seq + 1 : seq }));
  const answers = await all(2, () => wire.asked('confirmPosts', { posts, unread: true }));
  expect(answers.map(({ states }) => states.join(' ')).sort()).toEqual([
    'delivered absent absent',
    'delivered confirmed absent',
  ]);
  expect(words(await agent.peek())).toEqual(['held', 'misnamed']);
  await batch.giveBack();
});

it('an idle listener has no backlog read again, even if the lists of addressed posts have no room for it', async () => {
  const { wire, agent, ask, untilPending } = await member('gus');
  await all(450, () => ask('x'.repeat(1_000)));
  await untilPending(450);
  const list = () => until(async () => (await wire.asked('listWaking', {})).list, 'the search goes on');
  const noRoom = vi.spyOn(ListCache.prototype, 'get').mockReturnValue(undefined);
  onTestFinished(() => noRoom.mockRestore());
  expect((await list()).posts).toHaveLength(200);
  const costs = [];
  for (const _ of times(4, Number))
    costs.push(await costOf(() => wire.asked('listen', { listener: 'one', known: 'x' })));
  expect(least(costs).bytes).toBeLessThan(20_000);
  noRoom.mockRestore();

  const confirmNewest = async (count: number) => {
    const items = [];
    for (let page = { after: 0, more: true }; page.more; items.push(...page.items)) {
      page = await agent.addressed({ after: page.after, limit: 200 });
    }
    await agent.confirmAddressed(items.slice(-count));
    return (await list()).posts.length;
  };
  expect([await confirmNewest(1), await confirmNewest(199), await confirmNewest(249)]).toEqual([199, 200, 1]);
});
