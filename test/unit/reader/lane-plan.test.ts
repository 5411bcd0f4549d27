import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { planLane } from '../../../src/domain/reader/lane-plan.ts';

describe('lane recovery', () => {
  it('a restarted lane treats entries up to its saved position as confirmed if their copies are gone', () => {
    const entries = [3, 4, 5, 6, 7].map((seq) => ({ seq, storedAt: 10 }));
    const plan = { settled: [3, 5], awaiting: [4, 7], waiting: [6], handedTo: 5 };
    expect(planLane(entries, new Set([4, 7]), { handedTo: 5, storedAt: 10 })).toEqual(plan);
  });

  it('a restarted lane still hands off an entry without a copy that was stored after the lane saved its position', () => {
    const entries = [3, 4, 5, 6, 7].map((seq) => ({ seq, storedAt: seq }));
    const plan = { settled: [3], awaiting: [4, 6], waiting: [5, 7], handedTo: 4 };
    expect(planLane(entries, new Set([4, 6]), { handedTo: 9, storedAt: 3 })).toEqual(plan);
  });

  it('a restarted lane treats a held-back entry as still waiting, not as confirmed, though its saved position is past it', () => {
    const entries = [3, 4, 5, 6, 7].map((seq) => ({ seq, storedAt: 1, channel: seq === 6 ? 'fine' : 'broken' }));
    const plan = { settled: [3, 6], awaiting: [5], waiting: [4, 7], handedTo: 9 };
    expect(planLane(entries, new Set([5]), { handedTo: 9, storedAt: 3, withheld: [['broken', 4]] })).toEqual(plan);
  });

  it('a restarted lane sorts every entry of a random backlog into exactly one of confirmed, handed off and waiting', async () => {
    const seqs = fc.uniqueArray(fc.integer({ min: 1, max: 60 })).map((all) => all.sort((a, b) => a - b));
    await fc.assert(
      fc.property(seqs, fc.uniqueArray(fc.integer({ min: 1, max: 60 })), fc.nat(60), (entries, copied, mark) => {
        const stored = entries.map((seq) => ({ seq, storedAt: seq }));
        const plan = planLane(stored, new Set(copied), { handedTo: mark, storedAt: mark });
        const all = [...plan.settled, ...plan.awaiting, ...plan.waiting].sort((a, b) => a - b);
        expect(all).toEqual(entries);
        expect(plan.settled.every((seq) => seq <= mark && !copied.includes(seq))).toBe(true);
        expect(plan.awaiting.every((seq) => copied.includes(seq))).toBe(true);
        expect(plan.waiting.every((seq) => seq > mark && !copied.includes(seq))).toBe(true);
      }),
    );
  });
});
