import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ageOf, fenceHolds } from '../../../src/domain/daemon/lease.ts';
import { backstopLeft, unionWithin, windowLeft } from '../../../src/domain/daemon/outage.ts';
import { backOff } from '../../../src/domain/pacing.ts';
import { StallRecorder } from '../../../src/services/local/processes/clock.ts';
import { until } from '../../support/until.ts';

describe('a broker outage', () => {
  it.each([
    ['has 1 ms left after 14,999 ms without the broker', 14_999, 0, 1],
    ['is used up after 15 s without the broker', 15_000, 0, 0],
    ['does not count the time in which the daemon’s own process was stalled', 20_000, 6_000, 1_000],
    ['is not used at all if the daemon’s process was stalled for longer than the outage', 20_000, 99_000, 15_000],
  ])('the daemon’s 15 s tolerance for a broker outage %s', (_, elapsedMs, stalledMs, left) => {
    expect(windowLeft({ elapsedMs, stalledMs }, 15_000)).toBe(left);
  });
  it('the hard time limit for a broker outage counts all elapsed time, including process stalls', () => {
    expect(backstopLeft({ elapsedMs: 60_000, stalledMs: 59_000 }, 60_000)).toBe(0);
  });
});

describe('process stalls during a broker outage', () => {
  const spans = fc.array(
    fc.tuple(fc.nat(100), fc.nat(30)).map(([from, length]) => ({ from, to: from + length })),
    { maxLength: 8 },
  );
  it('overlapping process stalls during a broker outage are counted once', async () => {
    await fc.assert(
      fc.property(spans, fc.nat(60), fc.nat(60), (all, from, length) => {
        const to = from + length;
        let expected = 0;
        for (let ms = from; ms < to; ms++) if (all.some((span) => span.from <= ms && ms < span.to)) expected++;
        return unionWithin(all, from, to) === expected;
      }),
    );
  });
  it('the stall time counted for a broker outage never exceeds the outage', async () => {
    await fc.assert(
      fc.property(
        spans,
        fc.nat(60),
        fc.nat(60),
        (all, from, length) => unionWithin(all, from, from + length) <= length,
      ),
    );
  });
});

describe('detecting event loop stalls', () => {
  /** What is recorded if the timer finds these times on the clock, one at each tick after the first. */
  async function recorded(...times: number[]): Promise<number> {
    let now = 0;
    const next = () => {
      now = times.shift() ?? now;
      return { monotonicMs: now, wallMs: now };
    };
    const stalls = new StallRecorder({ now: next });
    await until(() => times.length === 0, 'the ticks of the recorder');
    stalls.stop();
    return stalls.totalMs;
  }
  it('the stall recorder adds up the time by which its timer is late', async () => {
    expect(await recorded(0, 100, 500, 600)).toBe(300);
  });
  it('the stall recorder records nothing if its timer is a fraction of a millisecond early', async () => {
    expect(await recorded(0.9, 100.1, 200.2, 300.1, 400.2)).toBe(0);
  });
});

describe('back-off', () => {
  it('back-off doubles from the first delay up to the limit, without overflow', () => {
    expect([1, 2, 3, 4, 8].map((failures) => backOff(failures, 250, 30_000))).toEqual([250, 500, 1_000, 2_000, 30_000]);
    expect([0, -3].map((failures) => backOff(failures, 250, 30_000))).toEqual([250, 250]);
    expect(backOff(1e9, 250, 30_000)).toBe(30_000);
  });
});

describe('the daemon’s lease', () => {
  const at = (monotonicMs: number, wallMs = monotonicMs) => ({ monotonicMs, wallMs });
  it('the daemon treats its lease as expired as soon as either the monotonic or the wall clock passes its deadline', () => {
    expect(fenceHolds(undefined, at(0), 25_000)).toBe(false);
    expect(fenceHolds(at(0), at(24_999), 25_000)).toBe(true);
    expect(fenceHolds(at(0), at(25_000), 25_000)).toBe(false);
    // A suspended machine: the monotonic clock stood still.
    expect(fenceHolds(at(0), at(5, 60_000), 25_000)).toBe(false);
    // The wall clock was set back.
    expect(fenceHolds(at(0), at(60_000, -5_000), 25_000)).toBe(false);
    expect(ageOf(at(10, 10), at(20, 5))).toBe(10);
  });
});
