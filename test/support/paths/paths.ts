/** Chooses the paths that the tests run on a live actor. */
import type { AnyMachineSnapshot } from 'xstate';
import type { Path, StateGraph } from './graph.ts';
import { type Edge, hasEffect, type Model } from './model.ts';
import { isEnabled } from './pending.ts';
import { Prefix } from './prefix.ts';
import { happyStep } from './samples.ts';
import { titleOf } from './titles.ts';

const canBeTaken = (edge: Edge): boolean => hasEffect(edge) && isEnabled(edge.from.pending, edge.sample.event);

const extended = ({ steps, weight }: Path, { sample, to }: Edge): Path => ({
  state: to.snapshot,
  steps: [...steps, { event: sample.event, state: to.snapshot }],
  weight: weight + 1,
});

const emptyPath = (state: AnyMachineSnapshot): Path => ({
  state,
  steps: [{ event: { type: 'xstate.init' }, state }],
  weight: 0,
});

/** For each of these edges, the shortest path to its source followed by the edge. */
function pathsOver({ shortestPaths, inputOf, serializeState }: StateGraph, edges: readonly Edge[]): Path[] {
  const keyOf = (snapshot: AnyMachineSnapshot) => `${inputOf(snapshot)} ${serializeState(snapshot)}`;
  const shortest = new Map(shortestPaths.map((path) => [keyOf(path.state), path]));
  return edges.map((edge) => {
    const path = shortest.get(keyOf(edge.from.snapshot));
    if (path === undefined) throw new Error('a state has no path to it');
    return extended(path, edge);
  });
}

/** Paths that together take every edge on which something happens. None is a prefix of another. */
export function pathsOverEveryTransition(graph: StateGraph): Path[] {
  const prefixes = new Prefix();
  return pathsOver(graph, graph.edges.filter(canBeTaken))
    .sort((a, b) => b.weight - a.weight)
    .filter(({ state, steps }) => {
      let prefix = prefixes.followedBy(graph.inputOf(state));
      let isNew = false;
      for (const { event } of steps.slice(1)) {
        prefix = prefix.followedBy(event);
        isNew = !prefix.isMarked;
        prefix.isMarked = true;
      }
      return isNew;
    });
}

const shortestOf = (paths: readonly Path[]): Path | undefined => paths.toSorted((a, b) => a.weight - b.weight)[0];

/**
 * A shortest path to each state of the chart, with its title. States that are entered together share a path. The check
 * `unreachable` reports a state that has none.
 *
 * @param phases Tags that the titles use in the place of the states that have them.
 */
export function pathToEachState(graph: StateGraph, phases: readonly string[] = []): { title: string; path: Path }[] {
  const { structure, shortestPaths, initial, edges } = graph;
  const leaves = structure.nodes.filter(({ type }) => type === 'atomic' || type === 'final');
  const titled: { title: string; path: Path }[] = [];
  for (const leaf of leaves) {
    const path = shortestOf(shortestPaths.filter(({ state }) => state._nodes.includes(leaf)));
    if (path !== undefined) {
      if (!titled.some((other) => other.path === path)) titled.push({ title: titleOf(graph, path, { phases }), path });
      continue;
    }
    // An eventless transition leaves this state at once, so no snapshot is in it.
    const passes = ({ macrostep }: Pick<Edge, 'macrostep'>) => macrostep.through.includes(leaf);
    const through = shortestOf([
      ...initial.filter(passes).map(({ state }) => emptyPath(state.snapshot)),
      ...pathsOver(graph, edges.filter(passes).filter(canBeTaken)),
    ]);
    if (through !== undefined)
      titled.push({ title: titleOf(graph, through, { phases, transient: leaf }), path: through });
  }
  return titled;
}

/**
 * The shortest path through the states of `samples.happyPath`, in their order. No child fails on it, and between two of
 * the states it takes only steps that stay in the first. Throws if there is no such path.
 */
export function happyPath({ samples, events, initialOf, edgeOf, serializeState, inputOf }: Model): Path {
  const wanted = samples.happyPath.map(happyStep);
  const first = wanted[0]?.state;
  const starts = Object.keys(samples.inputs)
    .map(initialOf)
    .filter(({ step }) => first !== undefined && step.after.is(first));
  if (starts.length === 0) throw new Error(`the happy path does not begin where the machine does: ${first}`);

  // A breadth-first search. `reached` is the index of the last wanted state that a path has come to.
  const queue = starts.map(({ state }) => ({ path: emptyPath(state.snapshot), reached: 0 }));
  const visited = new Set<string>();
  let furthest = 0;
  for (const { path, reached } of queue) {
    const [current, next] = [wanted[reached], wanted[reached + 1]];
    if (current === undefined || next === undefined) return path;
    furthest = Math.max(furthest, reached);
    const key = `${reached} ${inputOf(path.state)} ${serializeState(path.state)}`;
    if (visited.has(key) || path.state.status !== 'active') continue;
    visited.add(key);
    for (const event of events) {
      const edge = edgeOf(path.state, event);
      if (!canBeTaken(edge) || edge.sample.by === 'failure') continue;
      const { after, fact } = edge.step;
      const advances = after.is(next.state) && (next.by === undefined || fact.type === next.by);
      if (advances) queue.push({ path: extended(path, edge), reached: reached + 1 });
      if (after.is(current.state)) queue.push({ path: extended(path, edge), reached });
    }
  }
  throw new Error(
    `the happy path goes from ${wanted[furthest]?.state} to ${wanted[furthest + 1]?.state}, but no step does`,
  );
}
