import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isExpired, nextLook } from '../../../src/domain/daemon/credential-life.ts';
import { failed, isWanted, succeeded, unwanted } from '../../../src/domain/daemon/reload.ts';

const HOUR = 3_600_000;

describe('the schedule of credential checks', () => {
  it('a credential becomes due for renewal between 75 % of its life and its expiry, however late each timer fires', async () => {
    const lives = fc.integer({ min: 20, max: 30 * 24 * 3600 });
    const late = fc.iterator(fc.double({ min: 0, max: 1, noNaN: true }), { minLength: Number.POSITIVE_INFINITY });
    const property = fc.property(lives, late, fc.nat(), (lifeS, lateness, iat) => {
      const credential = { iat, exp: iat + lifeS };
      let now = iat * 1000;
      for (const share of lateness) {
        const { isDue, waitMs } = nextLook(credential, now);
        if (isDue) return now >= (iat + lifeS * 0.75) * 1000 && now < credential.exp * 1000;
        now += waitMs * (1 + share);
      }
      return false;
    });
    await fc.assert(property, { verbose: true });
  });

  it('a credential is due for renewal at once when 75 % or more of its life has passed', () => {
    expect(nextLook({ iat: 0, exp: 100 }, 75_000)).toEqual({ isDue: true, waitMs: 0 });
    expect(nextLook({ iat: 0, exp: 100 }, 500_000).isDue).toBe(true);
    expect(nextLook({ iat: 100, exp: 50 }, 90_000).isDue).toBe(true);
  });

  it('a credential without an expiry is never due for renewal, but is still checked periodically', () => {
    const { isDue, waitMs } = nextLook({ iat: 0 }, 50 * HOUR);
    expect(isDue).toBe(false);
    expect(waitMs).toBeGreaterThan(0);
  });

  it('the wait before the next credential check is at least 50 ms and fits a Node timer', () => {
    expect(nextLook({ iat: 0, exp: 2 ** 40 }, 0).waitMs).toBeLessThan(2 ** 31);
    expect(nextLook({ iat: 0, exp: 1 }, 749).waitMs).toBeGreaterThanOrEqual(50);
  });

  it('a credential counts as expired from its expiry second on, and never without an expiry', () => {
    expect(isExpired({ iat: 0, exp: 10 }, 9_999)).toBe(false);
    expect(isExpired({ iat: 0, exp: 10 }, 10_000)).toBe(true);
    expect(isExpired({ iat: 0 }, Number.MAX_SAFE_INTEGER)).toBe(false);
  });
});

describe('a credential reload request', () => {
  const a = { ticket: '1', expected: 'A' };
  const b = { ticket: '2', expected: 'B' };

  it('a credential reload request that arrives mid-reload succeeds if the expected credential is adopted', () => {
    expect(succeeded({ asked: [], later: [a] }, 'A')).toEqual({
      answers: [{ ticket: '1', answer: { kind: 'adopted', fingerprint: 'A' } }],
      left: [],
    });
  });

  it('a request to reload is refused when the daemon adopts a credential other than the one that it expects', () => {
    expect(succeeded({ asked: [a, b], later: [b] }, 'A')).toEqual({
      answers: [
        { ticket: '1', answer: { kind: 'adopted', fingerprint: 'A' } },
        { ticket: '2', answer: { kind: 'other', expected: 'B', found: 'A' } },
      ],
      left: [b],
    });
  });

  it('a request to reload the daemon’s credential is answered with the reason when the reload fails', () => {
    const answer = { kind: 'unusable', why: 'it is missing' } as const;
    expect(failed({ asked: [a], later: [b] }, answer)).toEqual({ answers: [{ ticket: '1', answer }], left: [b] });
    expect(unwanted({ asked: [a], later: [] }, 'B').answers).toEqual([
      { ticket: '1', answer: { kind: 'other', expected: 'A', found: 'B' } },
    ]);
  });

  it('the daemon does not switch to a new credential while the waiting reload requests all expect a different one', () => {
    expect(isWanted({ asked: [] }, 'A')).toBe(true);
    expect(isWanted({ asked: [a, b] }, 'B')).toBe(true);
    expect(isWanted({ asked: [a] }, 'B')).toBe(false);
  });
});
