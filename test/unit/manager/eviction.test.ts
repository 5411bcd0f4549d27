/** The cursor of an eviction: what it keeps, and what it says of a set that has changed. */
import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import {
  cursorSchema,
  holderSet,
  remainingOf,
  resumeProgress,
  withVerified,
} from '../../../src/domain/manager/eviction.ts';

const link = (digest: string, name: string) => createHash('sha256').update(`${digest}\n${name}`).digest('base64url');
const freeze = { opId: 'op1', freezeToken: '7' };
const names = fc.uniqueArray(
  fc.integer({ min: 0, max: 60 }).map((n) => `m.h${String(n).padStart(2, '0')}`),
  { minLength: 1 },
);

it('an interrupted eviction resumes with exactly the holders that are not yet verified as disconnected', async () => {
  const property = fc.property(names, fc.array(names), (set, rounds) => {
    const holders = holderSet(set);
    let standing = resumeProgress({ ...freeze, holders }, link);
    const gone = new Set<string>();
    for (const round of rounds) {
      const verified = round.filter((name) => remainingOf(standing).includes(name));
      for (const name of verified) gone.add(name);
      standing = withVerified(standing, verified, link);
      // Only the row outlives whoever does it.
      const cursor = cursorSchema.parse(JSON.parse(JSON.stringify(standing.cursor)));
      standing = resumeProgress({ ...freeze, holders, cursor }, link);
      expect(remainingOf(standing)).toEqual(holders.filter((name) => !gone.has(name)));
    }
  });
  await fc.assert(property, { verbose: true });
});

it('a resumed eviction never skips an unverified holder, even if the list of holders has changed', async () => {
  const property = fc.property(names, names, fc.nat(61), (before, after, many) => {
    const was = holderSet(before);
    const gone = was.slice(0, many);
    const { cursor } = withVerified(resumeProgress({ ...freeze, holders: was }, link), gone, link);
    const holders = holderSet(after);
    const left = remainingOf(resumeProgress({ ...freeze, holders, cursor }, link));
    expect(holders.filter((name) => !gone.includes(name)).every((name) => left.includes(name))).toBe(true);
  });
  await fc.assert(property, { verbose: true });
});

it('a resumed eviction does not recheck holders already verified as disconnected when a new holder is appended', () => {
  const holders = ['m.a', 'm.b', 'm.c', 'm.d'];
  const { cursor } = withVerified(resumeProgress({ ...freeze, holders }, link), ['m.a', 'm.b', 'm.d'], link);
  expect(cursor).toMatchObject({ through: 'm.b', count: 2, beyond: ['m.d'] });
  expect(remainingOf(resumeProgress({ ...freeze, holders: [...holders, 'm.e'], cursor }, link))).toEqual([
    'm.c',
    'm.e',
  ]);
  expect(remainingOf(resumeProgress({ ...freeze, holders: ['m.b', 'm.c', 'm.d'], cursor }, link))).toEqual([
    'm.b',
    'm.c',
  ]);
});

it('an eviction’s saved progress stays small: it names at most 1024 holders, however many were disconnected', () => {
  const holders = Array.from({ length: 5_000 }, (_, n) => `m.h${String(n).padStart(4, '0')}`);
  const { cursor } = withVerified(resumeProgress({ ...freeze, holders }, link), holders.slice(1), link);
  expect(cursor.count).toBe(0);
  expect(cursor.beyond).toHaveLength(1_024);
  const whole = withVerified({ holders, cursor }, holders.slice(0, 1), link);
  expect(whole.cursor).toMatchObject({ count: 1_025, beyond: [] });
});
