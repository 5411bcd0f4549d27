import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import type { StateGraph } from './graph.ts';
import { type Edge, type Observer, type State, stateOf } from './model.ts';
import type { Mutant } from './mutants.ts';
import { oncePer } from './once.ts';
import { type Macrostep, simulatorOf } from './simulator.ts';
import { stepOf } from './step.ts';
import { pathOf, structureOf } from './structure.ts';

/** Of the edges that look alike, a few are tried. What they miss, the whole traversal finds. */
const OF_EACH_KIND = 4;

/**
 * Most mutants go wrong at the first step that meets their change, and a traversal finds that step late. The function that is
 * returned leads a mutant straight there, on the paths of the original, and shows the observer each of those last steps.
 */
export function shortcutsOf({ edges, initial, samples }: StateGraph) {
  const cameBy = new Map<AnyMachineSnapshot | undefined, Macrostep>(
    initial.map(({ macrostep }) => [macrostep.after, macrostep]),
  );
  const byPlace = new Map<string, Edge[]>();
  const tried = new Map<string, number>();
  const valueIn = oncePer(({ snapshot }: State) => JSON.stringify(snapshot.value));
  for (const edge of edges) {
    const { macrostep, from, to, sample } = edge;
    if (!cameBy.has(macrostep.after)) cameBy.set(macrostep.after, macrostep);
    const taken = macrostep.taken.map(({ source, eventType }) => `${pathOf(source)} ${eventType}`);
    const kind = `${valueIn(from)} ${sample.label} ${valueIn(to)} ${taken.join()} ${macrostep.effects.length}`;
    tried.set(kind, (tried.get(kind) ?? 0) + 1);
    if ((tried.get(kind) ?? 0) > OF_EACH_KIND) continue;
    const [before, after] = [from, to].map(({ snapshot }) => snapshot._nodes.map(pathOf));
    const crossed = [...before, ...macrostep.through.map(pathOf)].filter(
      (path) => !before.includes(path) || !after.includes(path),
    );
    const asked = before.map((path) => `${path} ${macrostep.event.type}`);
    for (const place of new Set([...taken, ...asked, ...crossed, ...crossed.map((path) => `${path} `)])) {
      if (byPlace.get(place)?.push(edge) === undefined) byPlace.set(place, [edge]);
    }
  }
  return ({ state, event }: Mutant, machine: AnyStateMachine, observer: Observer): void => {
    const simulator = simulatorOf(machine, samples.peers ?? []);
    const fixture = { simulator, samples, structure: structureOf(simulator.machine) };
    const known = new Map<Macrostep, Macrostep>();
    const follow = (macrostep: Macrostep): Macrostep => {
      const earlier = cameBy.get(macrostep.before);
      const own =
        known.get(macrostep) ??
        (earlier === undefined
          ? simulator.begin(macrostep.event.input)
          : simulator.step(follow(earlier).after, macrostep.event));
      known.set(macrostep, own);
      return own;
    };
    for (const { input, sample, macrostep: original, from } of byPlace.get(
      event === undefined ? state : `${state} ${event}`,
    ) ?? []) {
      const macrostep = follow(original);
      const start = stateOf(fixture, macrostep.before as AnyMachineSnapshot);
      // The mutant has left the original's path before.
      if (start.key !== from.key) continue;
      const to = stateOf(fixture, macrostep.after);
      const step = stepOf(input, macrostep, start.view, to.view);
      observer(step, { input, from: start, to, sample, macrostep, step });
    }
  };
}
