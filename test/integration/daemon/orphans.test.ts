/** When the daemon takes a child job for an orphan. A wrong removal is for good, and links are their senders' own. */
import { headers } from '@nats-io/nats-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { encodeEntry, MEMBER_HEADER, WRITER_HEADER } from '../../../src/domain/wire/entry.ts';
import { entrySubject, streams } from '../../../src/domain/wire/subjects.ts';
import { costOf, least } from '../../support/cost/meter.ts';
import { all, startStage, times } from '../../support/cost/stage.ts';
import { until } from '../../support/until.ts';

let stage: Awaited<ReturnType<typeof startStage>>;
beforeAll(async () => {
  stage = await startStage();
});
afterAll(() => stage.dispose());

let count = 0;
const agents = (...roles: string[]) => Promise.all(roles.map((role) => stage.agent(`${role}${count++}`)));

/** Sends a direct job, and returns its key. */
async function send(from, to, parent?: object) {
  const [channel, id] = [`to.${to.member.actor}`, `job${count++}`];
  const link = parent && { parent: { ...parent, above: [from.principal], request: 'top' } };
  const seq = await stage.post(from.principal, channel, { id, direct: { uid: from.member.uid }, ...link });
  return { channel, seq, id };
}

async function standings(agent, ...jobs: object[]): Promise<string[]> {
  await stage.fannedOut();
  const known = async () => {
    const answer = await agent.asked('checkJobs', { jobs });
    return !answer.standings.includes('unknown') && answer.standings;
  };
  return until(known, 'the daemon does not know');
}
const pending = async (agent) => (await agent.asked('pendingCount', {})).pending;
const cancel = (from, to, { seq }) => from.asked('settlePosts', { to: to.member.actor, seqs: [seq] });

it('a parent at the end of a backlog that a new daemon has not listed yet is not gone', async () => {
  const [user, top, below] = await agents('user', 'top', 'below');
  await all(1_500, () => send(user, top));
  const child = await send(top, below, await send(user, top));
  await stage.fannedOut();
  await stage.restart();
  expect(await standings(below, child)).toEqual(['wanted']);
  expect(await pending(below)).toBe(1);
});

it('a parent whose entry is lost is not gone while it has its copy', async () => {
  const [user, top, below] = await agents('user', 'top', 'below');
  const child = await send(top, below, await send(user, top));
  const [taken] = await top.take(1, 30_000);
  const manager = await stage.store.jetstreamManager();
  const { inbox } = streams(stage.mesh.space);
  const { state } = await manager.streams.info(inbox, { subjects_filter: '>' });
  const filter = Object.keys(state.subjects).find((subject) => subject.includes(top.member.uid));
  expect(await manager.streams.purge(inbox, { filter })).toMatchObject({ purged: 1 });
  expect(await standings(below, child)).toEqual(['wanted']);
  await taken.message.ackAck();
  expect(await standings(below, child)).toEqual(['unwanted']);
});

it('a pending post with the sequence of a parent, but another id, keeps no child', async () => {
  const [user, top, below] = await agents('user', 'top', 'below');
  const root = await send(user, top);
  const children = [await send(top, below, root), await send(top, below, { ...root, id: 'another' })];
  expect(await standings(below, ...children)).toEqual(['wanted', 'unwanted']);
  expect([await pending(top), await pending(below)]).toEqual([1, 1]);
});

it('a link to a job of another agent tells nothing about that job, and neither does a check of it', async () => {
  const [user, top, stranger, below] = await agents('user', 'top', 'stranger', 'below');
  const root = await send(user, top);
  const child = await send(stranger, below, root);
  const seen = async () => [await standings(below, child), await standings(stranger, root)].flat();
  expect(await seen()).toEqual(['wanted', 'unwanted']);
  expect(await pending(top)).toBe(1);
  await cancel(user, top, root);
  expect(await seen()).toEqual(['wanted', 'unwanted']);
});

it('links that form a circle, or are no links, leave ordinary jobs', async () => {
  const [one, two] = await agents('one', 'two');
  const { seq } = await send(one, two);
  const first = await send(one, two, { channel: `to.${one.member.actor}`, seq: seq + 2, id: `job${count + 1}` });
  const second = await send(two, one, first);
  expect(second).toMatchObject({ seq: seq + 2, id: `job${count - 1}` });
  const malformed = await send(one, two, { channel: 'to.*', seq: 'one' });
  expect(await standings(two, first, malformed)).toEqual(['wanted', 'wanted']);
});

it('a check of fifty siblings costs about as many requests as a check of one', async () => {
  const [user, top, middle, bottom] = await agents('user', 'top', 'middle', 'bottom');
  const parent = await send(top, middle, await send(user, top));
  const children = await all(50, () => send(middle, bottom, parent));
  await standings(bottom, ...children);
  const requests = async (jobs: object[]) => {
    const costs = [];
    while (costs.length < 4) costs.push(await costOf(() => bottom.asked('checkJobs', { jobs })));
    return least(costs).requests;
  };
  const ofOne = await requests(children.slice(0, 1));
  expect(ofOne).toBeGreaterThan(0);
  expect(await requests(children)).toBeLessThanOrEqual(ofOne + 10);
});

it('a check of jobs on five hundred channels costs about as many requests as a check of one, and tells them apart', async () => {
  const [user, top] = await agents('user', 'top');
  const job = await send(user, top);
  const elsewhere = times(500, (n) => ({ ...job, channel: `team.c${n}` }));
  expect(await standings(top, job, ...elsewhere)).toEqual(['wanted', ...elsewhere.map(() => 'unwanted')]);
  const { requests } = await costOf(() => top.asked('checkJobs', { jobs: elsewhere }));
  expect(requests).toBeLessThan(100);
});

/** Stores an entry whose post is not in CHAT, as a provider link does, and as a rebuild of CHAT leaves them. */
async function enter({ member }, seq: number, channel: string, more: object) {
  const [{ space }, id] = [stage.mesh, `entry${count++}`];
  const post = { id, ts: 1, space, channel, parts: [], ...more };
  const entry = encodeEntry(Buffer.from(JSON.stringify(post)), { channel, seq, reason: 'live-mention', generation: 0 });
  const marks = headers();
  marks.set(WRITER_HEADER, 'test');
  marks.set(MEMBER_HEADER, memberKey(member));
  await stage.store.publish(entrySubject(space, member, channel), entry, { headers: marks });
  return { channel, seq, id };
}
const host = (agent, seq: number) => enter(agent, seq, 'team.hosted', { from: { id: 'hosted.ann', name: 'ann' } });

it.each([1, 1_000_000])('two hosted parents with the number %i each keep their own child', async (seq) => {
  const [top, below] = await agents('top', 'below');
  const children = [await send(top, below, await host(top, seq)), await send(top, below, await host(top, seq))];
  await stage.restart();
  const [first] = await top.take(2, 30_000);
  expect(await standings(below, ...children)).toEqual(['wanted', 'wanted']);
  await first.message.ackAck();
  expect(await standings(below, ...children)).toEqual(['unwanted', 'wanted']);
});

it('a request that has outlasted CHAT can be cancelled with its child, and the next posts with their sequences are not', async () => {
  const [user, top, below] = await agents('user', 'top', 'below');
  const { seq: last } = await send(user, below);
  const of = ({ principal, member }) => ({ from: { id: principal, name: '' }, direct: { uid: member.uid } });
  const root = await enter(top, last + 1, `to.${top.member.actor}`, of(user));
  const parent = { ...root, above: [top.principal], request: root.id };
  const child = await enter(below, last + 2, `to.${below.member.actor}`, { ...of(top), parent });
  expect(await standings(below, child)).toEqual(['wanted']);
  expect(await cancel(user, top, root)).toMatchObject({ states: [{ state: 'pending' }] });
  expect(await standings(below, child)).toEqual(['unwanted']);

  const seqs = [(await send(user, top)).seq, (await send(user, top)).seq];
  expect(seqs).toEqual([root.seq, child.seq]);
  for (const { message } of await top.take(2, 30_000)) await message.ackAck();
  const { states } = await user.asked('postStates', { to: top.member.actor, seqs });
  expect(states).toEqual([{ state: 'absent' }, { state: 'absent' }]);
});
