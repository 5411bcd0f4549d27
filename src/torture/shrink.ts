/**
 * Shortens a failing script. It removes halves of the steps, then smaller and smaller parts, as long as the same kind
 * of finding occurs again. Real processes do not repeat exactly, so a part is removed only after the shorter script has
 * failed too.
 */
import type { FindingKind } from './checker/finding.ts';
import type { Verdict } from './checker/verdict.ts';
import type { Script, Step } from './schedule.ts';

export interface ShrinkOptions {
  readonly script: Script;
  /** The original charges. A shorter script counts if it leads to one of these. */
  readonly charges: readonly FindingKind[];
  /** Runs a script. Undefined if the run has no verdict. */
  readonly play: (script: Script) => Promise<Verdict | undefined>;
  /** Once this returns true, no further script is run. */
  readonly deadline: () => boolean;
  readonly say: (line: string) => void;
}

/** Longer pauses between steps are shortened to this, except while a fault lasts. */
const LONGEST_GAP_MS = 1_500;

export async function shrink({ script, charges, play, deadline, say }: ShrinkOptions): Promise<Script> {
  let shortest = script;
  for (let parts = 2; shortest.steps.length > 1 && !deadline();) {
    const size = Math.ceil(shortest.steps.length / parts);
    let isShorter = false;
    for (let from = 0; from < shortest.steps.length && !deadline(); from += size) {
      const steps = tightened(shortest.steps.filter((_, i) => i < from || i >= from + size));
      if (steps.length === 0) continue;
      const verdict = await play({ ...shortest, steps });
      const again = verdict?.findings.filter(({ charge }) => charges.includes(charge)) ?? [];
      const outcome = verdict === undefined ? 'no verdict' : again.length === 0 ? 'clean' : 'fails';
      say(`shrink: ${steps.length} of ${script.steps.length} steps: ${outcome}`);
      if (again.length === 0) continue;
      shortest = { ...shortest, steps, found: again[0]?.what ?? '' };
      isShorter = true;
      break;
    }
    if (isShorter) parts = Math.max(2, parts - 1);
    else if (size === 1) break;
    else parts = Math.min(2 * parts, shortest.steps.length);
  }
  return shortest;
}

/** Shortens long gaps between steps. Steps that ran during a fault still do. */
export function tightened(steps: readonly Step[]): Step[] {
  let earlier = 0;
  let last = 0;
  let busyUntil = 0;
  return steps.map((step) => {
    const free = Math.max(last, busyUntil);
    const gap = step.at - free;
    if (gap > LONGEST_GAP_MS) earlier += gap - LONGEST_GAP_MS;
    last = step.at;
    if ('forMs' in step) busyUntil = Math.max(busyUntil, step.at + step.forMs);
    return { ...step, at: step.at - earlier };
  });
}
