import { expect, it } from 'vitest';
import { pendingFact, withoutConfirmed } from '../../../src/launcher/doctor/pending-fact.ts';

const stored = pendingFact(500, 60_000);

it('status counts no confirmed post whose entry is still in the store', () => {
  const members = [
    { pending: 100, givenUp: 0, oldestAgeMs: 2_000 },
    { pending: 0, givenUp: 5, oldestAgeMs: null },
  ];
  expect(withoutConfirmed(stored, members)).toMatchObject({
    value: { entries: 105, oldestAgeMs: 2_000 },
    words: '105 pending, the oldest for 2 s',
  });
});

it('status counts all entries while no daemon says which are confirmed', () => {
  expect(withoutConfirmed(stored, undefined)).toEqual({ ...stored, words: `at most ${stored.words}` });
});
