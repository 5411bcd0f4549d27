/**
 * Plants one fault at a time in `member-state.ts`, and runs the interleaving test, which compares every change of a
 * member's phase with `member.machine.ts`. The faults are planted while the file is loaded, so no file is changed.
 *
 *   npm run probe -- member-mutants
 *
 * Exits 1 unless the chart catches each of them. A test that fails for another reason does not count.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

const SOURCE = 'src/services/reader/members/member-state.ts';
const TEST = 'test/unit/reader/interleavings.test.ts';

const MUTANTS: readonly (readonly [fault: string, original: string, mutated: string])[] = [
  ['a step can be interrupted', "phase = this.#phase === 'step' || this.#isWithLane", 'phase = this.#isWithLane'],
  ['a review can be skipped', 'return !this.isKnown || this.isReviewDue;', 'return !this.isKnown;'],
  ['a lane does not wait for a removal', "this.#settled.isRemoving ? 'held' : 'queued'", "'queued'"],
  ['a full member counts as idle', "isGivenUp)) return 'held';", "isGivenUp)) return 'idle';"],
];

/** In the test's processes, which import this file first. */
function plant([, original, mutated]: (typeof MUTANTS)[number]): void {
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      return url.endsWith(SOURCE) ? { ...loaded, source: String(loaded.source).replace(original, mutated) } : loaded;
    },
  });
}

function judge(): void {
  const say = (line: string) => process.stdout.write(`${line}\n`);
  let caught = 0;
  for (const [n, [fault, original, mutated]] of MUTANTS.entries()) {
    say(`${fault}\n  - ${original}\n  + ${mutated}`);
    if (!readFileSync(SOURCE, 'utf8').includes(original)) {
      say(`  ✗ ${SOURCE} no longer has that text`);
      continue;
    }
    const env = { ...process.env, MEMBER_MUTANT: `${n}`, NODE_OPTIONS: `--import=${import.meta.url}`, NO_COLOR: '1' };
    const { stderr, status, error } = spawnSync('vitest', ['run', TEST], { env, encoding: 'utf8' });
    if (error !== undefined) throw error;
    const [verdict] = /[a-z]+\.[a-z]+ (led from|happened in) \w+.*, against .*/.exec(stderr) ?? [];
    if (verdict !== undefined) caught++;
    say(verdict ? `  ✓ ${verdict}` : status === 0 ? '  ✗ survives' : `  ✗ fails, but not by the chart:\n${stderr}`);
  }
  say(`${caught} of ${MUTANTS.length} mutants of ${SOURCE} are caught by the chart`);
  process.exitCode = caught === MUTANTS.length ? 0 : 1;
}

const mutant = MUTANTS[Number(process.env.MEMBER_MUTANT)];
if (mutant === undefined) judge();
else plant(mutant);
