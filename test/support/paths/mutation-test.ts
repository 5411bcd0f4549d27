import { faultsOf } from './checks.ts';
import { addsRowTo, goldenTable } from './golden.ts';
import { explore, type StateGraph } from './graph.ts';
import type { Observer } from './model.ts';
import type { Mutant } from './mutants.ts';
import type { AnySamples, Invariant } from './samples.ts';
import { shortcutsOf } from './shortcut.ts';

/** What became of a mutant. */
export interface MutantResult {
  readonly mutant: string;
  /** Killed by an invariant or a check that knows what is right; by the golden table only; or by nothing. */
  readonly status: 'killed' | 'golden' | 'survived';
  /** The first fault that was found. */
  readonly fault?: string;
}

/** What lets a traversal end early: the rows of the original's table, and its paths to each change. */
export const quickly = (original: StateGraph) => ({ addsRow: addsRowTo(original), shortcut: shortcutsOf(original) });
type Quick = ReturnType<typeof quickly>;

class Killed extends Error {}

/** Explores a mutant until the first step that violates an invariant. */
function firstFault(mutant: Mutant, samples: AnySamples, quick?: Quick): { fault?: string; table?: string } {
  const exercised = new Set<Invariant<never>>();
  const observer: Observer = (step, edge) => {
    if (step.after.status === 'error') throw new Killed(`crashes on ${step.event.type}`);
    for (const invariant of samples.invariants) {
      if (!invariant.when(step)) continue;
      if (invariant.holds(step) !== true) throw new Killed(`${invariant.clause} ${invariant.says}`);
      exercised.add(invariant);
    }
    if (edge !== undefined && quick?.addsRow(edge)) throw new Killed('adds a row to the transition table');
  };
  const machine = mutant.make();
  try {
    quick?.shortcut(mutant, machine, observer);
    exercised.clear();
    const graph = explore(machine, samples, observer);
    // The observer has checked the other invariants on every step of this graph.
    const unexercised = samples.invariants.filter((invariant) => !exercised.has(invariant));
    for (const fault of faultsOf(graph, unexercised)) return { fault };
    return { table: goldenTable(machine.id, graph) };
  } catch (error) {
    if (error instanceof Killed) return { fault: error.message };
    // An invariant or a table that cannot even be asked has noticed something, too.
    return { fault: `breaks the traversal: ${error instanceof Error ? error.message : String(error)}` };
  }
}

/** With `quick`, the traversal also ends at the first new row of the table, and the mutant counts as killed. */
export function testMutant(mutant: Mutant, samples: AnySamples, golden: string, quick?: Quick): MutantResult {
  const { fault, table } = firstFault(mutant, samples, quick);
  if (fault !== undefined) return { mutant: mutant.name, status: 'killed', fault };
  return { mutant: mutant.name, status: table === golden ? 'survived' : 'golden' };
}
