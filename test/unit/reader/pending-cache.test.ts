/** Every list of summaries learns of a removal from the store's port, and all lists stay within one bound. */
import { randomUUID } from 'node:crypto';
import { expect, it, vi } from 'vitest';
import { memberOf } from '../../../src/domain/names.ts';
import { encodeEntry, readEntry } from '../../../src/domain/wire/entry.ts';
import { entrySubject } from '../../../src/domain/wire/subjects.ts';
import { OpenSummaries, PendingCache } from '../../../src/services/pending/pending-cache.ts';
import { PostList } from '../../../src/services/pending/post-list.ts';
import { withRemovalFeed } from '../../../src/services/pending/removal-feed.ts';
import { outlineOf, summaryOf } from '../../../src/services/pending/summary.ts';
import { SummaryList } from '../../../src/services/pending/summary-list.ts';
import { collectGarbage } from '../../support/garbage.ts';
import { ManualClock } from '../../support/memory/clock.ts';

const [ANN, BOB] = ['ann', 'bob'].map((name) => `local.${name}.${'u'.repeat(26)}`);
const member = memberOf(ANN);

function rowAt(at: number, channel = 'to.ann') {
  const parts = [{ kind: 'text', text: 'x'.repeat(1_000) }];
  const [from, direct, ts] = [{ id: 'local.dan', name: 'dan' }, { uid: 'd'.repeat(26) }, 2 ** 40 + at];
  const post = Buffer.from(JSON.stringify({ id: randomUUID(), ts, space: 'main', from, channel, parts, direct }));
  const stored = encodeEntry(post, { channel, seq: 100 + at, reason: 'durable-channel', generation: 1 });
  const held = {
    seq: at,
    storedAt: ts,
    ...readEntry('main', entrySubject('main', member, channel), () => ANN, stored),
  };
  return summaryOf({ member, held }, outlineOf(held), true);
}

/** Each list of ann has the entries 1 to 4, of which 2 is on another channel. */
function start(answer = async () => ({ kind: 'removed' }), mostBytes = undefined) {
  const clock = new ManualClock();
  const cache = new PendingCache({ clock }, mostBytes);
  cache.open = new OpenSummaries();
  cache.open.pending.set(ANN, new SummaryList());
  const lists = () => [cache.known(ANN), cache.addressed(ANN), cache.waking(ANN), cache.open?.pending.get(ANN)];
  for (const list of lists()) for (const at of [1, 2, 3, 4]) list.set(at, rowAt(at, at === 2 ? 'ops' : undefined));
  const entries = withRemovalFeed({ remove: answer, purge: answer, purgeOfAll: answer }, (each) => cache.removed(each));
  return { cache, clock, entries, lists, left: () => lists().map((list) => list?.seqs.join(' ')) };
}

const of = (key: string, seqs: number[]) => ({ seqs, owners: [{ key, seqs }] });

it.each([
  ['remove', of(ANN, [1, 3]), '2 4'],
  ['purge', { member, upTo: 2, seqs: [1, 2] }, '3 4'],
  ['purge', { member, upTo: 3 }, '4'],
  ['purge', { member, upTo: 3, channel: 'to.ann' }, '2 4'],
  ['purgeOfAll', { ...of(ANN, [1, 2]), upTo: 2, channel: 'ops' }, '1 3 4'],
])('%s takes exactly its entries from every list (%#)', async (how, args, rest) => {
  const { entries, left } = start();
  await entries[how](args);
  expect(left()).toEqual(Array(4).fill(rest));
});

it('a removal visits no list of another member', async () => {
  const { entries, lists } = start();
  const visits = lists().map((list) => vi.spyOn(list, 'removed'));
  await entries.purgeOfAll({ ...of(BOB, [5]), upTo: 5 });
  for (const visit of visits) expect(visit).not.toHaveBeenCalled();
});

it.each([
  ['unanswered', async () => ({ kind: 'silent' })],
  ['refused', async () => ({ kind: 'refused' })],
  ['broken', () => Promise.reject(new Error('bug'))],
])(
  'after a removal that is %s, the member is read again, and open summaries wait for their count',
  async (_, answer) => {
    const { cache, entries, left } = start(answer);
    cache.addressed(ANN).readTo = 4;
    const [reported, plain] = await Promise.allSettled([entries.remove(of(ANN, [1])), answer()]);
    expect(reported).toEqual(plain);
    expect([left(), cache.addressed(ANN).readTo]).toEqual([['', '', '', '1 2 3 4'], 0]);
  },
);

it('a page does not bring back an entry that was removed while it was read', async () => {
  const { cache, entries } = start();
  const page = Promise.withResolvers();
  const filled = cache.addressed(ANN).fill(page.promise, (summaries) => summaries);
  await entries.remove(of(ANN, [5]));
  page.resolve([rowAt(5), rowAt(6)]);
  await filled;
  expect(cache.addressed(ANN).seqs).toEqual([1, 2, 3, 4, 6]);
});

it("the lists of other members and kinds take the room of a member's, except that of its listener", () => {
  const { cache, left } = start(undefined, 200_000);
  const hints = new PostList();
  for (let at = 5; at < 600; at++) hints.addPage([rowAt(at)], at);
  cache.lists.keep('hints', hints);
  expect(cache.open).toBeDefined();
  for (let at = 5; at < 200; at++) cache.addressed(BOB).set(at, rowAt(at));
  expect(left()).toEqual(['1 2 3 4', '', '1 2 3 4', undefined]);
});

it('a summary takes no more memory than it counts for', () => {
  const heapBytes = () => collectGarbage() ?? process.memoryUsage().heapUsed;
  const [list, before] = [new SummaryList(), heapBytes()];
  for (let at = 1; at <= 15_000; at++) list.set(at, rowAt(at));
  expect(heapBytes() - before).toBeLessThan(list.memory);
});
