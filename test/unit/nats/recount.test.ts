/** A subject counts as free of damage only if all that the broker has counted on it was read. */
import { expect, it, vi } from 'vitest';
import { Recount } from '../../../src/services/nats/streams/recount.ts';

function subjectWith(state: { count: number; readable: number[]; lastSeq?: number }) {
  const firstSeqs = vi.fn(async (_, limit) => state.readable.slice(0, limit));
  const subjects = async () => ({
    kind: 'read',
    subjects: new Map([['s', state.count]]),
    lastSeq: state.lastSeq ?? 1e6,
  });
  const recount = new Recount({ subjects, firstSeqs });
  return { firstSeqs, holds: (from: number, upTo?: number) => recount.holds('s', { from, upTo }) };
}

it('a range is empty if every counted message was read, and lies outside it', async () => {
  const { holds } = subjectWith({ count: 2, readable: [3, 7] });
  expect([await holds(8), await holds(4, 6)]).toEqual([false, false]);
  expect([await holds(7), await holds(1, 3)]).toEqual([true, true]);
});

it('a message that was stored after the count does not make up for a damaged one', async () => {
  expect(await subjectWith({ count: 2, readable: [3, 12], lastSeq: 11 }).holds(4, 6)).toBe(true);
});

it('a subject with a damaged message is read again only when its count has changed', async () => {
  const state = { count: 3, readable: [3, 7] };
  const { holds, firstSeqs } = subjectWith(state);
  expect([await holds(8), await holds(8), firstSeqs.mock.calls.length]).toEqual([true, true, 1]);
  state.count = 2;
  expect(await holds(8)).toBe(false);
});

it.each([
  [10_000, false, 1],
  [10_001, true, 0],
])('with %i messages, the answer is %s after %i reads', async (count, answer, reads) => {
  const { holds, firstSeqs } = subjectWith({ count, readable: Array.from({ length: count }, (_, n) => n + 1) });
  expect([await holds(20_000), firstSeqs.mock.calls.length]).toEqual([answer, reads]);
});

it('silence proves nothing', async () => {
  const silent = { kind: 'silent', why: 'timeout' };
  const { holds, firstSeqs } = subjectWith({ count: 1, readable: [3] });
  firstSeqs.mockResolvedValueOnce(silent);
  expect(await holds(4)).toEqual(silent);
  expect(await new Recount({ subjects: async () => silent, firstSeqs }).holds('s', { from: 4 })).toEqual(silent);
});
