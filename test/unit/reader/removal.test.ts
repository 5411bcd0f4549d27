/** When settled entries leave INBOX, and how: with one write where that is allowed and cheaper, and never more than is settled. */
import { expect, it, vi } from 'vitest';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { chatSubject } from '../../../src/domain/wire/subjects.ts';
import { owedTo } from '../../../src/services/requests/backlog/owed-answers.ts';
import { SPACE } from '../../support/period.ts';
import { ann, bob, handedOff, range, startReader, turn } from '../../support/reader.ts';

/** Ann was handed so many copies. Bob's entries lie below hers. */
async function among({ copies, bobs = 0 }: { copies: number; bobs?: number }) {
  const reader = await startReader({ maxSerialWrites: 1 });
  await reader.store(range(1, bobs), { to: [bob] });
  await reader.store(range(1, copies));
  await reader.lane();
  await reader.step();
  const { entries } = reader.serving.ports;
  const [purges, removals] = [vi.spyOn(entries, 'purge').mock.calls, vi.spyOn(entries, 'remove').mock.calls];
  const settle = (...posts: number[]) => {
    for (const seq of posts) reader.hear(seq);
    return reader.remove();
  };
  return { ...reader, purges, removals, settle };
}

it('several confirmed entries are purged in one request, and none of another member', async () => {
  const { settle, entries, purges, removals, tally } = await among({ copies: 5, bobs: 7 });
  await settle(1, 2, 3);
  expect([purges.length, removals.length]).toEqual([1, 0]);
  expect([entries(), entries(bob), tally.get('entries.settled')]).toEqual([[4, 5], range(1, 7), 3]);
});

it('an unconfirmed entry is kept, and the confirmed ones around it are removed', async () => {
  const { settle, entries, purges, removals } = await among({ copies: 6 });
  await settle(1, 2, 4, 6);
  expect(entries()).toEqual([3, 5]);
  expect([purges, removals]).toMatchObject([[[{ member: ann, upTo: 2, seqs: [1, 2] }]], [[{ seqs: [4, 6] }]]]);
});

it.each([
  ['the member’s oldest entry is still unconfirmed', [2, 3, 4]],
  ['only one is confirmed', [1]],
])('confirmed entries are removed one by one when %s', async (_why, seqs) => {
  const { settle, purges, removals } = await among({ copies: 4 });
  await settle(...seqs);
  expect([purges, removals]).toMatchObject([[], [[{ seqs }]]]);
});

it('a purge keeps a newer entry that was not handed off yet', async () => {
  const { store, settle, entries, purges } = await among({ copies: 3 });
  await store(9);
  await settle(1, 2, 3);
  expect([entries(), purges.length]).toEqual([[9], 1]);
});

it('confirmed entries are removed one by one when INBOX is so large that a purge would be slower', async () => {
  const { settle, purges, removals } = await among({ copies: 4, bobs: 995 });
  await settle(1, 2);
  await settle(3, 4);
  expect([purges, removals]).toMatchObject([[], [[{ seqs: [996, 997] }], [{ seqs: [998, 999] }]]]);
});

it('confirmed entries are purged when INBOX is small enough for that to be faster', async () => {
  const { settle, purges } = await among({ copies: 4, bobs: 497 });
  await settle(1, 2, 3);
  expect(purges).toHaveLength(1);
});

it.each([
  ['purge', 'entries.purge', [1, 2, 3, 4, 5]],
  ['delete request', 'entries.remove', [3, 4, 5]],
])('entries that an unanswered %s has left are found by a lane, and removed then', async (_, port, left) => {
  const { broker, settle, lane, remove, entries, faults, tally } = await among({ copies: 5 });
  faults.silent(port, 1);
  for (const seq of [1, 2, 4]) broker.dlv.remove(seq);
  await settle(1, 2, 4);
  expect(entries()).toEqual(left);
  await lane();
  await remove();
  expect([entries(), tally.get('entries.settled')]).toEqual([[3, 5], 3]);
});

it('a refused removal stops no hand-off while the window has room, and is retried after a pause', async () => {
  const { store, step, confirm, remove, faults, entries, copies } = await handedOff(1);
  faults.refuse('entries.remove', '10110', 1);
  confirm();
  await remove();
  await store(2).then(step);
  await remove(numbers.giveUpSpacingMs - 1);
  expect([copies(), entries()]).toEqual([[2], [1, 2]]);
  await remove(1);
  expect(entries()).toEqual([2]);
});

it('refused removals are given up after ten retries, which frees the window, and begin again with a confirmation', async () => {
  const { store, run, confirm, remove, faults, journal, entries, copies } = await handedOff(2, { window: 2 });
  const lifts = ['entries.purge', 'entries.remove'].map((verb) => faults.refuse(verb, '10110'));
  await store([3, 4]);
  confirm();
  await remove();
  for (let retry = 0; retry < numbers.giveUpRetries; retry++) {
    expect(journal.told('lane.removal-given-up')).toEqual([]);
    await remove(numbers.giveUpSpacingMs);
  }
  expect(journal.told('lane.removal-given-up')).toEqual([{ member: memberKey(ann) }]);
  for (const lift of lifts) lift();
  await remove(numbers.giveUpSpacingMs).then(run);
  expect([entries(), copies()]).toEqual([range(1, 4), [3, 4]]);
  confirm();
  await remove();
  expect(entries()).toEqual([]);
});

it.each([
  ['at once when no copy is left unconfirmed', 3, 3, 0],
  ['at once when there are enough for a batch', 9, 4, 5],
  ['after a second when only a few of many copies are confirmed', 9, 3, 9],
])('confirmed entries are removed %s', async (_, posts, confirmed, leftAtOnce) => {
  const { confirm, remove, entries } = await handedOff(posts, { numbers: { removalBatch: 4 } });
  confirm(confirmed);
  await remove(0);
  expect(entries()).toHaveLength(leftAtOnce);
  await remove(999);
  expect(entries()).toHaveLength(leftAtOnce);
  await remove(1);
  expect(entries()).toHaveLength(posts - confirmed);
});

/** Ann confirms a post every 100 ms, and has done so for long enough to count as busy. */
async function busy() {
  const reader = await startReader();
  const { serving, store, run, confirm, remove, entries, clock } = reader;
  let seq = 0;
  const post = () => store(++seq);
  const elapse = (ms: number) => remove(ms).then(() => entries().length);
  const keepUp = async () => {
    await post();
    await run();
    confirm();
    return elapse(100);
  };
  for (let posts = 0; posts < 8; posts++) expect(await keepUp()).toBe(0);
  const owed = () => owedTo({ ...serving.ports, ...serving, clock, window: 256 }, ann);
  return { ...reader, post, elapse, keepUp, owed };
}

it('while a member confirms posts rapidly, its entries are removed once a second, not one by one', async () => {
  const { keepUp, elapse } = await busy();
  const left = [];
  for (let posts = 0; posts < 12; posts++) left.push(await keepUp());
  expect(left).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 0, 1, 2]);
  expect([await elapse(750), await keepUp()]).toEqual([0, 0]);
});

it('a busy member’s confirmed entries are not reported as pending while they wait for removal', async () => {
  const { serving, keepUp, owed, post, step, remove } = await busy();
  await keepUp();
  expect([await keepUp(), await owed()]).toMatchObject([2, { pending: 0, oldestAgeMs: null }]);
  await post();
  expect(await owed()).toMatchObject({ pending: 1, handedOff: 0 });
  await step();
  const purge = vi.spyOn(serving.ports.entries, 'purge').mockReturnValue(new Promise(() => {}));
  void remove();
  expect([purge.mock.calls.length, await owed()]).toMatchObject([1, { pending: 1, handedOff: 1 }]);
});

it('the survey leaves a busy member alone whose confirmed entries still wait for removal', async () => {
  const { serving, keepUp, state } = await busy();
  for (const collected of [1, 2]) {
    expect(await keepUp()).toBe(collected);
    await serving.survey.make({ all: false });
    expect(state().phase).toBe('idle');
  }
});

it('confirmed entries do not count for the quota while they are being removed', async () => {
  const { serving, confirm, remove, writeRow, broker, post } = await handedOff(2, { quota: 2 });
  const { fanout, ports } = serving;
  confirm();
  const purge = vi.spyOn(ports.entries, 'purge').mockReturnValue(new Promise(() => {}));
  void remove();
  writeRow('ops');
  await turn();
  await fanout.open();
  const heard = new Promise((resolve) => fanout.subscribe({ waiting: resolve, lost: () => {} }));
  broker.chat.publish({ subject: chatSubject(SPACE, 'local.bob', 'ops'), data: post('local.bob', 'ops', 'x') });
  await heard;
  expect([purge.mock.calls.length, await fanout.route()]).toMatchObject([1, { posts: 1, entries: 1 }]);
});

it('a confirmed entry is removed, and not counted as given up, while other entries wait for an ACL row', async () => {
  const { serving, deleteAcl, store, run, confirm, remove, entries, mark } = await handedOff(2);
  deleteAcl();
  await store(3).then(run);
  confirm(1);
  await run();
  await remove();
  expect([entries(), await mark()]).toMatchObject([[2, 3], { givenUp: { count: 1 } }]);
  expect(await owedTo(serving.requests, ann)).toMatchObject({ pending: 1, handedOff: 1, givenUp: 1 });
});

it('confirmed posts are not handed off again if their removal is unanswered while the ACL row is missing', async () => {
  const { deleteAcl, grant, store, run, confirm, faults, handed, mark } = await handedOff(3);
  deleteAcl();
  await store(4).then(run);
  faults.loseAnswer('entries.purge', 1);
  confirm(3);
  await run();
  expect(await mark()).toMatchObject({ handedTo: 3, givenUp: { count: 1 } });
  grant(ann);
  await turn().then(run);
  expect(handed()).toEqual([1, 2, 3, 4]);
});
