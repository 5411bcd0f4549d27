import { faultsOf } from './checks.ts';
import { type Exploration, explore, type Witness } from './explore.ts';
import { addsRowTo, goldenTable } from './golden.ts';
import type { Mutant } from './mutants.ts';
import type { AnySamples } from './samples.ts';
import { shortcutsOf } from './shortcut.ts';

/** What became of a mutant, and by whose hand. */
export interface Verdict {
  readonly mutant: string;
  /** Killed by a promise or a check that knows what is right; by the golden table only; or by nothing. */
  readonly fate: 'killed' | 'golden' | 'survived';
  /** The first fault that was found. */
  readonly fault?: string;
}

/** What lets a walk end early: the rows of the original's table, and its ways to each change. */
export const quickly = (original: Exploration) => ({ addsRow: addsRowTo(original), shortcut: shortcutsOf(original) });
type Quick = ReturnType<typeof quickly>;

class Convicted extends Error {}

/** Walks over a mutant until the first step that breaks a promise. */
function firstFault(mutant: Mutant, samples: AnySamples, quick?: Quick): { fault?: string; table?: string } {
  const witness: Witness = (step, edge) => {
    if (step.after.status === 'error') throw new Convicted(`dies on ${step.event.type}`);
    for (const { clause, says, when, holds } of samples.promises) {
      if (when(step) && holds(step) !== true) throw new Convicted(`${clause} ${says}`);
    }
    if (edge !== undefined && quick?.addsRow(edge())) throw new Convicted('adds a row to the transition table');
  };
  const machine = mutant.make();
  try {
    quick?.shortcut(mutant, machine, witness);
    const exploration = explore(machine, samples, witness);
    for (const fault of faultsOf(exploration)) return { fault };
    return { table: goldenTable(machine.id, exploration) };
  } catch (error) {
    if (error instanceof Convicted) return { fault: error.message };
    // A promise or a table that cannot even be asked has noticed something, too.
    return { fault: `breaks the walk: ${error instanceof Error ? error.message : String(error)}` };
  }
}

/** With `quick`, the walk also ends at the first new row of the table, and the mutant counts as killed. */
export function judge(mutant: Mutant, samples: AnySamples, golden: string, quick?: Quick): Verdict {
  const { fault, table } = firstFault(mutant, samples, quick);
  if (fault !== undefined) return { mutant: mutant.name, fate: 'killed', fault };
  return { mutant: mutant.name, fate: table === golden ? 'survived' : 'golden' };
}
