/** In a deep backlog, confirmed entries wait for one purge: which of them, for how long, and that none counts as pending. */
import { expect, it, vi } from 'vitest';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { isWorthPurge, purgeBatch } from '../../../src/domain/reader/purge-cost.ts';
import { pendingByChannel } from '../../../src/services/requests/backlog/channel-backlogs.ts';
import { owedTo } from '../../../src/services/requests/backlog/owed-answers.ts';
import { peekPending } from '../../../src/services/requests/backlog/peek.ts';
import { QuotaCounts } from '../../../src/services/writer/quota-counts.ts';
import { BATCH, deep, WINDOW } from '../../support/deep-backlog.ts';
import { memberNamed } from '../../support/period.ts';
import { ann, bob, cyd, range, startReader, turn } from '../../support/reader.ts';

const team = (size: number) => range(1, size).map((n) => memberNamed(`m${n}`));

it('a batch is twice the fewest entries for which a purge pays', () => {
  for (const total of [0, 500, 501, 31_500, 650_000]) {
    const half = purgeBatch(total) / 2;
    expect([isWorthPurge(total, half - 1), isWorthPurge(total, half)]).toEqual([false, true]);
  }
});

it('confirmed entries leave the window, and wait until one purge removes a whole batch', async () => {
  const { read, entries, handed, writes } = await deep();
  await read(BATCH - 2);
  expect([writes(), entries(), handed()]).toEqual([0, range(1, 60), range(1, BATCH - 2 + WINDOW)]);
  await read(2);
  expect([writes(), entries()]).toEqual([1, range(BATCH + 1, 60)]);
});

it('a member that keeps up, beside one that is absent, also has its entries purged in batches', async () => {
  const { store, run, read, entries, writes } = await deep({ posts: 0 });
  for (const post of range(1, BATCH + 1))
    await store(post)
      .then(run)
      .then(() => read(1));
  // Its first entry goes singly: one confirmation does not show that it is fast.
  expect([writes(), entries()]).toEqual([2, []]);
});

it('members that read at different speeds each have their own batches', async () => {
  const { read, entries, writes } = await deep({ to: [ann, cyd] });
  for (let turn = 0; turn < BATCH; turn++) await read(2).then(() => read(1, cyd));
  expect([writes(), entries(), entries(cyd)]).toEqual([3, range(2 * BATCH + 1, 60), range(BATCH + 1, 60)]);
});

it('a round of removals has one purge of waiting entries, the oldest, and also serves the members that need none', async () => {
  const { serving, read, confirm, remove, entries, purges } = await deep({ to: [ann, cyd] });
  await read(14).then(() => read(12, cyd));
  confirm(1, bob);
  const rounds = vi.fn();
  serving.members.forRemoval.listen(rounds);
  await turn().then(() => rounds.mockClear());
  await remove(numbers.laneRestMs);
  expect([purges.length, entries().length, entries(cyd).length, entries(bob)[0]]).toEqual([1, 60, 48, 2]);
  expect(rounds).toHaveBeenCalled();
  await remove(0);
  expect([purges.length, entries().length]).toEqual([2, 46]);
});

it('a reader that holds most of its window before it confirms waits for a refill only once', async () => {
  const { broker, hear, read, goOn } = await deep({ window: 16, posts: 200 });
  await read(2);
  const held = [];
  let [confirmed, idleMs] = [0, 0];
  while (confirmed < 60) {
    held.push(...broker.deliveries.take(ann, 13 - held.length));
    for (const { seq } of held.splice(0, held.length - 12)) {
      broker.deliveries.confirm(ann, seq);
      hear(seq);
      confirmed++;
      idleMs -= 100;
    }
    await goOn(100);
    idleMs += 100;
  }
  expect(idleMs).toBeLessThanOrEqual(numbers.removalDelayMs);
});

it('a member whose entries wait gets further copies when it has only a usual batch left', async () => {
  const { read, handed } = await deep({ window: 16 });
  await read(13);
  expect(handed()).toHaveLength(16);
  await read(1);
  expect(handed()).toHaveLength(16 + 14);
});

it('a reader that pauses once keeps refills as large as it had confirmed by then', async () => {
  const { read, goOn, handed } = await deep({ window: 8 });
  await read(5).then(() => goOn(numbers.removalDelayMs));
  await read(4);
  expect(handed()).toHaveLength(8 + 5);
  await read(1);
  expect(handed()).toHaveLength(8 + 5 + 5);
});

it('a reader keeps its large refills if it pauses after a few posts', async () => {
  const { read, goOn, handed } = await deep({ window: 8 });
  await read(1).then(() => goOn(numbers.removalDelayMs));
  await read(5);
  expect(handed()).toHaveLength(8 + 1);
});

it('a reader keeps its large refills if it pauses because the daemon is late with one', async () => {
  const { read, confirm, remove, lane, goOn, handed } = await deep({ window: 8 });
  confirm(6);
  await remove(0);
  confirm(2);
  await remove(numbers.removalDelayMs).then(() => lane());
  await goOn().then(() => read(5));
  expect(handed()).toHaveLength(8 + 8);
});

it('members that have confirmed a usual batch are refilled along with one that needs it, and keep their large refills', async () => {
  const [few] = team(1);
  const { read, handed } = await deep({ window: 8, to: [ann, cyd, few] });
  await read(3, cyd).then(() => read(1, few));
  await read(6);
  expect([ann, cyd, few].map((member) => handed(member).length)).toEqual([8 + 6, 8 + 3, 8]);
  await read(5, cyd);
  expect(handed(cyd)).toHaveLength(8 + 3);
});

it('of many members, a refill takes along the 16 that have confirmed most', async () => {
  const to = team(19);
  const { confirm, goOn, handed } = await deep({ window: 8, posts: 20, to });
  for (const [i, member] of to.entries()) confirm([2, 2, 6][i] ?? 3, member);
  await goOn();
  expect(to.map((member) => handed(member).length - 8)).toEqual([0, 0, 6, ...Array(16).fill(3)]);
});

it('a member whose purge is due takes nobody along', async () => {
  const { read, handed, writes } = await deep({ window: 8, to: [ann, cyd] });
  await read(23).then(() => read(3, cyd));
  await read(1);
  expect([writes(), handed(cyd).length]).toEqual([1, 8]);
});

it('members that share a purge of waiting entries let their further entries wait', async () => {
  const [slow, ...quick] = team(9);
  const reader = await startReader({ window: WINDOW, numbers: { removalBatch: 2 } });
  for (const member of [slow, ...quick]) reader.grant(member);
  await reader.store(range(1, 470), { to: [slow, ...quick] }).then(reader.run);
  const removals = vi.spyOn(reader.serving.ports.entries, 'remove');
  for (let read = 0; read < BATCH; read += 2) {
    for (const member of read < 6 ? [slow, ...quick] : quick) reader.confirm(2, member);
    await reader.remove(10).then(reader.run);
  }
  expect([reader.entries(slow)[0], reader.entries(quick[0])[0], removals.mock.calls]).toEqual([7, 7, []]);
});

/** Eight members confirm 12 posts together, and then stop. Bob's entries are older, and on another channel. */
async function confirmTogether(channelOf: (post: number) => string, before = async (_reader) => {}) {
  const to = team(8);
  const reader = await deep({ posts: 0, to });
  const shared = vi.spyOn(reader.serving.ports.entries, 'purgeOfAll').mock.calls;
  await before(reader);
  for (const post of range(1, 12)) await reader.store(post, { to, channel: channelOf(post) });
  await reader.run();
  for (let read = 0; read < 12; read += 2) {
    for (const member of to) reader.confirm(2, member);
    await reader.goOn();
  }
  await reader.goOn(numbers.laneRestMs);
  expect(to.flatMap((member) => reader.entries(member))).toEqual([]);
  return { ...reader, shared };
}

it.each([1, 2, 3])('waiting entries of many members on %i channels take one purge for each channel', async (count) => {
  const { shared, writes, entries } = await confirmTogether((post) => `work.${post % count}`);
  expect([shared.length, writes(), entries(bob).length]).toEqual([count, 0, 4_100]);
});

it('the purge of a further channel is not made past an older pending post', async () => {
  const older = ({ store }) => store(99, { to: [cyd], channel: 'work.0' });
  const { shared, entries } = await confirmTogether((post) => `work.${post % 2}`, older);
  expect([shared.map(([{ channel }]) => channel), entries(cyd)]).toEqual([['work.1'], [99]]);
});

it('a sender that uses many channels does not cause a purge for each', async () => {
  const { shared } = await confirmTogether((post) => `spray.${post}`);
  expect(shared.length).toBeLessThanOrEqual(12 / 2);
});

it('behind a pending post, the window is filled after each usual batch', async () => {
  const { broker, read, handed } = await deep({ window: 16 });
  await read(14);
  broker.deliveries.take(ann, 1);
  await read(2);
  expect(handed()).toHaveLength(16 + 14 + 2);
});

it('waiting entries are removed once their member has stopped reading', async () => {
  const { read, goOn, entries, writes } = await deep();
  await read(12);
  await goOn(numbers.laneRestMs - 100);
  expect(writes()).toBe(0);
  await goOn(100);
  expect([writes(), entries()]).toEqual([1, range(13, 60)]);
});

it('waiting entries are removed once the store is short of room, and no others wait then', async () => {
  let isShort = false;
  const { read, goOn, entries } = await deep({ isShortOfRoom: () => isShort });
  await read(6);
  isShort = true;
  await goOn();
  expect(entries()).toEqual(range(7, 60));
  await read(2);
  expect(entries()).toEqual(range(9, 60));
});

it('entries behind a pending post are removed one by one, and no purge goes past that post', async () => {
  const { broker, read, goOn, entries, purges, removals } = await deep();
  await read(12);
  broker.deliveries.take(ann, 1);
  await read(2 * BATCH);
  expect([purges, Math.max(...removals.map(([{ seqs }]) => seqs.length))]).toEqual([[], 2]);
  expect(entries()).toEqual([...range(1, 13), ...range(54, 60)]);
  await goOn(numbers.laneRestMs);
  expect(entries()).toEqual([13, ...range(54, 60)]);
});

it('an entry that is confirmed before its mark is stored does not wait', async () => {
  const { serving, store, lane, confirm, remove, entries } = await deep({ posts: 0, maxSerialWrites: 1 });
  await store([1, 2]).then(() => lane());
  await serving.handOff.authorize();
  await serving.handOff.storeCopies();
  confirm();
  await remove(0);
  expect(entries()).toEqual([]);
});

it('a review removes waiting entries before it answers, and a leave does not count them', async () => {
  const { read, leave, run, entries } = await deep();
  await read(6);
  const [left] = await Promise.all([leave(), run()]);
  expect([left, entries()]).toMatchObject([{ dropped: 54 }, []]);
});

it('the next daemon removes waiting entries, and hands none of them off again', async () => {
  const { read, start, handed } = await deep();
  await read(12);
  const next = await start();
  await next.recover();
  const ports = { ...next.serving.ports, ...next.serving, clock: next.clock, window: WINDOW };
  expect(await owedTo(ports, ann)).toMatchObject({ pending: 48 });
  await next.remove().then(next.run);
  expect([next.entries(), handed()]).toEqual([range(13, 60), range(1, 12 + WINDOW)]);
});

it.each(['refuse', 'loseAnswer', 'silent'])(
  'after a purge that fails (%s), each post is handed off once, and none stays in the quota',
  async (fault) => {
    const { serving, faults, read, goOn, entries, handed } = await deep();
    if (fault === 'refuse') faults.refuse('entries.purge', '10110', 1);
    else faults[fault]('entries.purge', 1);
    await read(BATCH);
    await goOn(numbers.giveUpSpacingMs);
    await read(60 - BATCH);
    await goOn(numbers.laneRestMs);
    expect([entries(), handed(), serving.reader.owed.of(memberKey(ann))]).toEqual([[], range(1, 60), 0]);
  },
);

it('waiting entries are forgotten if the store loses its end, because their sequences name other entries then', async () => {
  const { broker, read, store, goOn, entries, clock } = await deep({ posts: 8 });
  await read(8);
  broker.inbox.rewind(4_100);
  clock.advance(10);
  await store([1, 2], { to: [cyd] });
  await goOn(numbers.laneRestMs).then(() => goOn());
  expect(entries(cyd)).toEqual([1, 2]);
});

it.each([
  ['while they wait', 13, undefined],
  ['while their purge is on its way', BATCH, 'sent'],
  ['while the answer to their purge is on its way', BATCH, 'done'],
])('confirmed posts do not count as pending %s', async (_, confirmed, purge) => {
  const { serving, broker, read, confirm, remove, ports } = await deep();
  await read(confirmed - 1);
  confirm(1);
  vi.mocked(serving.ports.entries.purge).mockImplementation(({ seqs }) => {
    if (purge === 'done') for (const seq of seqs) broker.inbox.remove(seq);
    return new Promise(() => {});
  });
  if (purge) void remove(0);
  const pending = 60 - confirmed;
  expect(await owedTo(ports, ann)).toMatchObject({ pending });
  expect((await pendingByChannel(ports, ann)).channels).toEqual([{ channel: 'ops', pending }]);
  const { items } = await peekPending(ports, ann, { after: 0, limit: 1, maxPayload: 1e6 });
  expect(items).toMatchObject([{ seq: confirmed + 1 }]);
  expect(new QuotaCounts(serving.reader).atMost(memberKey(ann))).toBe(pending);
});

it.each(['a new daemon', 'a daemon that doubts its state'])(
  'confirmed posts do not count as pending for %s, before it has recovered the member',
  async (who) => {
    const reader = await deep();
    await reader.read(BATCH - 2);
    const { serving, clock, state } = who === 'a new daemon' ? await reader.start() : reader;
    state().doubt();
    const ports = { ...reader.ports, ...serving.ports, ...serving, clock };
    const reads = vi.spyOn(ports.copies, 'held');
    expect(await owedTo(ports, ann)).toMatchObject({ pending: 42 });
    expect(reads).toHaveBeenCalledOnce();
    expect((await pendingByChannel(ports, ann)).channels).toEqual([{ channel: 'ops', pending: 42 }]);
    expect(await owedTo(ports, bob)).toMatchObject({ pending: 4_100 });
  },
);

it('a count by channel is not too low if the purge lands in the middle of it', async () => {
  const { read, remove, ports } = await deep();
  await read(13);
  const { page } = ports.entries;
  vi.spyOn(ports.entries, 'page').mockImplementationOnce((of) => remove(numbers.laneRestMs).then(() => page(of)));
  expect((await pendingByChannel(ports, ann)).channels).toEqual([{ channel: 'ops', pending: 47 }]);
});

it('a count by channel finds all confirmed entries, although the broker reads only some at a time', async () => {
  const { store, run, read, ports } = await deep();
  for (const post of range(61, 70)) await store(post, { channel: `spray.${post}` });
  await run().then(() => read(6));
  const { at } = ports.entries;
  vi.spyOn(ports.entries, 'at').mockImplementation(({ member, seqs }) => at({ member, seqs: seqs.slice(0, 4) }));
  expect((await pendingByChannel(ports, ann)).channels[0]).toEqual({ channel: 'ops', pending: 54 });
});

it('a count of pending posts reads none of the waiting entries', async () => {
  const { read, ports, searched } = await deep();
  await read(BATCH - 2);
  searched();
  await owedTo(ports, ann);
  await pendingByChannel(ports, ann);
  expect(searched()).toBeLessThanOrEqual(WINDOW);
});

it('a sender that uses many channels does not make a count by channel ask for each', async () => {
  const { store, run, read, ports } = await deep();
  for (const post of range(61, 100)) await store(post, { channel: `spray.${post}` });
  await run().then(() => read(6));
  const pages = vi.spyOn(ports.entries, 'page');
  const { channels } = await pendingByChannel(ports, ann);
  expect([channels.length, channels[0]]).toEqual([41, { channel: 'ops', pending: 54 }]);
  expect(pages.mock.calls.length).toBeLessThanOrEqual(WINDOW);
});

it('the survey leaves a member alone whose entries all wait', async () => {
  const { serving, read, state } = await deep({ posts: 6 });
  await read(6);
  for (const _ of [1, 2]) await serving.survey.make({ all: false });
  expect([state().phase, state().settled.count]).toEqual(['idle', 6]);
});

it('no further entries wait once half of INBOX is settled, as it would be with hundreds of members', async () => {
  const { serving, read, goOn, entries } = await deep();
  const half = serving.reader.owed.total / 2;
  const settled = vi.spyOn(serving.members, 'settledCount', 'get').mockReturnValue(half - 1);
  await read(6);
  expect(entries()).toEqual(range(1, 60));
  settled.mockReturnValue(half);
  await goOn();
  expect(entries()).toEqual(range(7, 60));
});
