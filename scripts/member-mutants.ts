/**
 * Plants one fault at a time in `member-state.ts`, and runs the interleaving test, which compares every change of a
 * member's phase with `member.machine.ts`.
 *
 *   npm run probe -- member-mutants
 *
 * Exits 1 unless the chart catches each of them. A test that fails for another reason does not count.
 */
import { spawnSync } from 'node:child_process';
import { canPlant, planted } from './plant.ts';

const SOURCE = 'src/services/reader/members/member-state.ts';
const TEST = 'test/unit/reader/interleavings.test.ts';

const MUTANTS: readonly (readonly [fault: string, original: string, mutated: string])[] = [
  ['a step can be interrupted', "phase = this.#phase === 'step' || this.#isWithLane", 'phase = this.#isWithLane'],
  ['a review can be skipped', 'return !this.isKnown || this.isReviewDue;', 'return !this.isKnown;'],
  ['a lane does not wait for a removal', "this.#settled.isRemoving ? 'held' : 'queued'", "'queued'"],
  ['a full member counts as idle', "isGivenUp)) return 'held';", "isGivenUp)) return 'idle';"],
];

const say = (line: string) => process.stdout.write(`${line}\n`);
let caught = 0;
for (const [fault, original, mutated] of MUTANTS) {
  const edit = { file: SOURCE, original, mutated };
  say(`${fault}\n  - ${original}\n  + ${mutated}`);
  if (!canPlant(edit)) {
    say(`  ✗ ${SOURCE} does not have that text exactly once`);
    continue;
  }
  const { stderr, status, error } = spawnSync('vitest', ['run', TEST], { env: planted(edit), encoding: 'utf8' });
  if (error !== undefined) throw error;
  const [verdict] = /[a-z]+\.[a-z]+ (led from|happened in) \w+.*, against .*/.exec(stderr) ?? [];
  if (verdict !== undefined) caught++;
  say(verdict ? `  ✓ ${verdict}` : status === 0 ? '  ✗ survives' : `  ✗ fails, but not by the chart:\n${stderr}`);
}
say(`${caught} of ${MUTANTS.length} mutants of ${SOURCE} are caught by the chart`);
process.exitCode = caught === MUTANTS.length ? 0 : 1;
