import { getShortestPaths, type StatePath } from '@xstate/graph';
import type { AnyEventObject, AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { createModel, type Edge, type Initial, type Model, type Observer, type State } from './model.ts';
import type { AnySamples } from './samples.ts';

/** A path of `@xstate/graph`. Its first step is the initial state. */
export type Path = StatePath<AnyMachineSnapshot, AnyEventObject>;

/** What `@xstate/graph` has found from one input. */
export interface Traversal {
  /** From `getShortestPaths`. */
  readonly shortestPaths: readonly Path[];
  /** Every event in every active state, in the order of `getAdjacencyMap`. */
  readonly transitions: readonly { readonly state: AnyMachineSnapshot; readonly event: AnyEventObject }[];
}

/** Every reachable state of a model, and every sample event in each of them. */
export interface StateGraph extends Model {
  readonly initial: readonly Initial[];
  readonly states: readonly State[];
  readonly edges: readonly Edge[];
  /** From each input, one to every state. */
  readonly shortestPaths: readonly Path[];
  readonly limitHit: boolean;
}

/** Joins the traversals of a model, by the name of their input. One that hit its limit is `undefined`. */
export function graphOf(model: Model, traversals: Readonly<Record<string, Traversal | undefined>>): StateGraph {
  const initial: Initial[] = [];
  const edges: Edge[] = [];
  const states = new Map<string, State>();
  const add = (state: State) => states.has(state.key) || states.set(state.key, state);
  for (const input of Object.keys(model.samples.inputs)) {
    if (!(input in traversals)) throw new Error(`the input "${input}" was not traversed`);
    initial.push(model.initialOf(input));
    add(model.initialOf(input).state);
    for (const { state, event } of traversals[input]?.transitions ?? []) {
      const edge = model.edgeOf(state, event);
      edges.push(edge);
      add(edge.to);
    }
  }
  return {
    ...model,
    initial,
    edges,
    states: [...states.values()],
    shortestPaths: Object.values(traversals).flatMap((traversal) => traversal?.shortestPaths ?? []),
    limitHit: Object.values(traversals).includes(undefined),
  };
}

export const DEFAULT_LIMIT = 200_000;

class LimitHit extends Error {}

/**
 * Tries every event in every state, but gives the library only the events that lead to a new state. It queues each event
 * that it gets, and the time to empty its queue grows with the square of the length.
 */
function traverse(model: Model, input: string): Traversal | undefined {
  const { events, edgeOf, serializeState, serializeEvent } = model;
  const limit = model.samples.limit ?? DEFAULT_LIMIT;
  const fromState = model.initialSnapshot(input);
  const found = new Set([serializeState(fromState)]);
  const transitions: Traversal['transitions'][number][] = [];
  const eventsToNewStates = (state: AnyMachineSnapshot): AnyEventObject[] => {
    const leading: AnyEventObject[] = [];
    for (const event of events) {
      if (transitions.push({ state, event }) > limit) throw new LimitHit();
      const { key } = edgeOf(state, event).to;
      if (found.has(key)) continue;
      found.add(key);
      leading.push(event);
    }
    return leading;
  };
  try {
    const shortestPaths = getShortestPaths(model.logic, {
      fromState,
      events: eventsToNewStates,
      serializeState,
      serializeEvent,
      stopWhen: (snapshot) => snapshot.status !== 'active',
    });
    return { transitions, shortestPaths };
  } catch (error) {
    if (error instanceof LimitHit) return undefined;
    throw error;
  }
}

/** The whole graph of a machine: every sample event in every state, from every input. */
export function explore(machine: AnyStateMachine, samples: AnySamples, observer?: Observer): StateGraph {
  const model = createModel(machine, samples, observer);
  const inputs = Object.keys(samples.inputs);
  return graphOf(model, Object.fromEntries(inputs.map((input) => [input, traverse(model, input)])));
}
