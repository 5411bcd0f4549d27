/** A subject counts as free of damage only if all that the broker has counted was read. */
import { expect, it, vi } from 'vitest';
import { covers } from '../../../src/domain/names.ts';
import { Recount } from '../../../src/services/nats/streams/recount.ts';

const ANN = 'cotal.main.dinbox.local.ann.uid';
const numbers = (count: number, from = 1) => Array.from({ length: count }, (_, n) => from + n);

/**
 * Asks about ann's channel `a`.
 * @param channels The readable sequences of each, and the broker's count if it is another.
 */
function recountOf(channels: Record<string, { seqs: number[]; count?: number; bytes?: number }>, lastSeq = 1e6) {
  const subjectOf = (channel: string) => (channel.includes('.') ? channel : `${ANN}.${channel}`);
  const all = () => Object.entries(channels).map(([channel, held]) => ({ subject: subjectOf(channel), ...held }));
  const first = vi.fn(async (subject, limit) => {
    const { seqs, bytes = 0 } = all().find((each) => each.subject === subject);
    return { kind: 'read', messages: seqs.slice(0, limit).map((seq) => ({ seq, subject, data: { length: bytes } })) };
  });
  const subjects = async (filter) => {
    const listed = all().filter(({ subject }) => covers(filter, subject));
    const counts = listed.map(({ subject, seqs, count = seqs.length }) => [subject, count]);
    return { kind: 'read', subjects: new Map(counts), lastSeq };
  };
  const recount = new Recount({ subjects, first });
  return { first, holds: (from: number, upTo?: number) => recount.holds(`${ANN}.a`, { from, upTo }) };
}

it('a range is empty if every counted message was read, and those of the subject lie outside it', async () => {
  const { holds } = recountOf({ a: { seqs: [3, 7] }, b: { seqs: [5, 9] } });
  expect([await holds(8), await holds(4, 6)]).toEqual([false, false]);
  expect([await holds(7), await holds(1, 3)]).toEqual([true, true]);
});

it('a message that was stored after the count does not make up for a damaged one', async () => {
  expect(await recountOf({ a: { seqs: [3, 12] } }, 11).holds(4, 6)).toBe(true);
});

it.each([
  ['a channel of the same length', 'b', true],
  ['a longer channel', 'long', false],
  ['another agent', 'cotal.main.dinbox.local.bob.uid.a', false],
])('a message that is missing on %s (%s) may be the unreadable one: %s', async (_, channel, answer) => {
  expect(await recountOf({ a: { seqs: [3] }, [channel]: { seqs: [4], count: 2 } }).holds(8)).toBe(answer);
});

it('a subject with a damaged message is read again only when its count has changed', async () => {
  const a = { seqs: [3, 7], count: 3 };
  const { holds, first } = recountOf({ a });
  expect([await holds(8), await holds(8), first.mock.calls.length]).toEqual([true, true, 1]);
  a.count = 2;
  expect(await holds(8)).toBe(false);
});

const others = (count: number) =>
  Object.fromEntries(numbers(count).map((n) => [String.fromCharCode(0xc0 + n), { seqs: [n + 1] }]));

it.each([
  ['10,000 messages', { b: { seqs: numbers(9_999, 2) } }, false, 2],
  ['10,001 messages', { b: { seqs: numbers(10_000, 2) } }, true, 0],
  ['32 subjects', others(31), false, 32],
  ['33 subjects', others(32), true, 0],
  ['less than 4 MiB', { b: { seqs: [2], bytes: 2 ** 22 - 1 }, c: { seqs: [3] } }, false, 3],
  ['more than 4 MiB', { b: { seqs: [2], bytes: 2 ** 22 }, c: { seqs: [3] } }, true, 2],
])('a recount of %s stays within its bounds', async (_, channels, answer, reads) => {
  const { holds, first } = recountOf({ a: { seqs: [1] }, ...channels });
  expect([await holds(20_000), first.mock.calls.length]).toEqual([answer, reads]);
});

it('silence proves nothing', async () => {
  const silent = { kind: 'silent', why: 'timeout' };
  const { holds, first } = recountOf({ a: { seqs: [3] } });
  first.mockResolvedValueOnce(silent);
  expect(await holds(4)).toEqual(silent);
  expect(await new Recount({ subjects: async () => silent, first }).holds('s', { from: 4 })).toEqual(silent);
});
