/**
 * Plants one fault at a time in `member-state.ts`, and runs the interleaving test, which compares every change of a
 * member's phase with `member.machine.ts`. A failure for another reason does not count.
 */
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { canPlant, planted } from '../../../scripts/plant.ts';

const SOURCE = 'src/services/reader/members/member-state.ts';
const TEST = 'test/unit/reader/interleavings.test.ts';

it.each([
  ['a step can be interrupted', "phase = this.#phase === 'step' || this.#isWithLane", 'phase = this.#isWithLane'],
  ['a review can be skipped', 'return !this.isKnown || this.isReviewDue;', 'return !this.isKnown;'],
  ['a lane does not wait for a removal', "this.#settled.isRemoving ? 'held' : 'queued'", "'queued'"],
  ['a full member counts as idle', "isGivenUp)) return 'held';", "isGivenUp)) return 'idle';"],
])("the member's chart notices if %s", (_, original, mutated) => {
  const edit = { file: SOURCE, original, mutated };
  expect(canPlant(edit), `${SOURCE} has this exactly once: ${original}`).toBe(true);
  const { stderr, error } = spawnSync('vitest', ['run', TEST], { env: planted(edit), encoding: 'utf8' });
  expect(error ?? stderr).toMatch(/[a-z]+\.[a-z]+ (led from|happened in) \w+.*, against /);
});
