import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { anatomyOf, pathOf } from './anatomy.ts';
import { benchOf, type Move } from './bench.ts';
import { type Edge, type Exploration, spotOf, type Witness } from './explore.ts';
import type { Mutant } from './mutants.ts';
import { stepOf } from './seen.ts';

/** Of the edges that look alike, a few are tried. What they miss, the whole walk finds. */
const OF_EACH_KIND = 4;

/**
 * Most mutants go wrong at the first step that meets their change, and a walk finds that step late. The function that is
 * returned leads a mutant straight there, on the ways of the original, and shows the witness each of those last steps.
 */
export function shortcutsOf({ edges, beginnings, samples }: Exploration) {
  const cameBy = new Map<AnyMachineSnapshot | undefined, Move>(beginnings.map(({ move }) => [move.after, move]));
  const byPlace = new Map<string, Edge[]>();
  const tried = new Map<string, number>();
  for (const edge of edges) {
    const { move, from, to, shot } = edge;
    if (!cameBy.has(move.after)) cameBy.set(move.after, move);
    const taken = move.taken.map(({ source, eventType }) => `${pathOf(source)} ${eventType}`);
    const kind = JSON.stringify([from.snapshot.value, shot.label, to.snapshot.value, taken, move.effects.length]);
    tried.set(kind, (tried.get(kind) ?? 0) + 1);
    if ((tried.get(kind) ?? 0) > OF_EACH_KIND) continue;
    const [before, after] = [from, to].map(({ snapshot }) => snapshot._nodes.map(pathOf));
    const crossed = [...before, ...move.through].filter((path) => !before.includes(path) || !after.includes(path));
    const asked = before.map((path) => `${path} ${move.event.type}`);
    for (const place of new Set([...taken, ...asked, ...crossed, ...crossed.map((path) => `${path} `)])) {
      if (byPlace.get(place)?.push(edge) === undefined) byPlace.set(place, [edge]);
    }
  }
  return ({ state, event }: Mutant, machine: AnyStateMachine, witness: Witness): void => {
    const bench = benchOf(machine, samples.peers ?? []);
    const fixture = { bench, samples, anatomy: anatomyOf(bench.machine) };
    const known = new Map<Move, Move>();
    const follow = (move: Move): Move => {
      const earlier = cameBy.get(move.before);
      const own =
        known.get(move) ??
        (earlier === undefined ? bench.begin(move.event.input) : bench.step(follow(earlier).after, move.event));
      known.set(move, own);
      return own;
    };
    for (const { input, shot, move: original, from } of byPlace.get(
      event === undefined ? state : `${state} ${event}`,
    ) ?? []) {
      const move = follow(original);
      const start = spotOf(fixture, move.before);
      // The mutant has left the original's way before.
      if (start.key !== from.key) continue;
      const step = stepOf<never>(fixture.anatomy, input, move);
      witness(step, () => ({ input, from: start, to: spotOf(fixture, move.after), shot, move, step }));
    }
  };
}
