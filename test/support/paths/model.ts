import type { ActorLogic, AnyEventObject, AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { type SampleEvent, sampleEventsOf } from './events.ts';
import { nothingPending, type Pending } from './pending.ts';
import type { AnySamples } from './samples.ts';
import { type Macrostep, type Simulator, simulatorOf } from './simulator.ts';
import { type StateView, type Step, stepOf, viewOf } from './step.ts';
import { type Structure, structureOf } from './structure.ts';

/** A state of the model. Snapshots with the same `key` are one state. */
export interface State {
  /** The status, the state value, the abstract context and the armed timers. */
  readonly key: string;
  readonly snapshot: AnyMachineSnapshot;
  /** What the samples keep of the context, with the history states and the spawned or ended children. */
  readonly abstractContext: Readonly<Record<string, unknown>>;
  readonly pending: Pending;
  /** What an invariant sees of it. */
  readonly view: StateView<never>;
}

/** One sample event in one state. */
export interface Edge {
  readonly input: string;
  readonly from: State;
  readonly to: State;
  readonly sample: SampleEvent;
  readonly macrostep: Macrostep;
  readonly step: Step<never>;
}

/** The state in which the machine starts with one of the samples' inputs. */
export interface Initial {
  readonly input: string;
  readonly state: State;
  readonly macrostep: Macrostep;
  readonly step: Step<never>;
}

/** A machine with stubs for its actors, in the form that the functions of `@xstate/graph` take. */
export interface Model {
  /** The machine's own transition function. It calculates each step once, and records the step's effects. */
  readonly logic: ActorLogic<AnyMachineSnapshot, AnyEventObject>;
  /** The samples' events, each result and a failure of every child, and every timer. */
  readonly events: AnyEventObject[];
  /** The initial snapshot for the input of this name. */
  initialSnapshot(input: string): AnyMachineSnapshot;
  serializeState(snapshot: AnyMachineSnapshot): string;
  serializeEvent(event: AnyEventObject): string;

  readonly simulator: Simulator;
  readonly samples: AnySamples;
  readonly structure: Structure;
  readonly sampleEvents: readonly SampleEvent[];
  initialOf(input: string): Initial;
  edgeOf(snapshot: AnyMachineSnapshot, event: AnyEventObject): Edge;
  /** The name of the input from which this snapshot was reached. */
  inputOf(snapshot: AnyMachineSnapshot): string;
}

/** Is called with every step as soon as it is calculated, and may end a traversal by throwing. An initial step has no edge. */
export type Observer = (step: Step<never>, edge?: Edge) => void;

export function stateOf(
  { structure, samples, simulator }: Pick<Model, 'structure' | 'samples' | 'simulator'>,
  snapshot: AnyMachineSnapshot,
): State {
  const history = Object.fromEntries(
    Object.entries(snapshot.historyValue).map(([id, nodes]) => [
      id.split('.').at(-1) ?? id,
      (nodes ?? []).map((node) => node.path.at(-1)).join(' + '),
    ]),
  );
  const pending = simulator.pendingOf(snapshot);
  const abstractChildId = samples.abstractChildId ?? ((id: string) => id);
  const spawned = [...pending.children].filter((id) => !structure.isInvoke(id)).map(abstractChildId);
  const ended = Object.keys(snapshot.children).filter((id) => structure.isInvoke(id) && !pending.children.has(id));
  const abstractContext = {
    ...samples.abstractContext(snapshot.context as never),
    ...history,
    ...(spawned.length === 0 ? {} : { children: spawned }),
    ...(snapshot.status !== 'active' || ended.length === 0 ? {} : { ended }),
  };
  const key = JSON.stringify([snapshot.status, snapshot.value, abstractContext, [...pending.timers].sort()]);
  return { key, snapshot, abstractContext, pending, view: viewOf<never>(structure, snapshot, pending) };
}

/** A snapshot that the model has calculated, with the edges that were calculated from it. */
interface Visited {
  readonly input: string;
  readonly state: State;
  /** Only one snapshot of each state gets any. */
  edges?: Map<AnyEventObject, Edge>;
}

export function createModel(machine: AnyStateMachine, samples: AnySamples, observer: Observer = () => {}): Model {
  const simulator = simulatorOf(machine, samples.peers ?? []);
  const structure = structureOf(simulator.machine);
  const sampleEvents = sampleEventsOf(structure, samples);
  const byEvent = new Map(sampleEvents.map((sample) => [sample.event, sample]));
  const visited = new Map<AnyMachineSnapshot, Visited>();
  const initials = new Map<string, Initial>();

  const sampleOf = (event: AnyEventObject): SampleEvent => {
    const sample = byEvent.get(event);
    if (sample === undefined) throw new Error(`no sample for ${event.type}`);
    return sample;
  };
  const visitedOf = (snapshot: AnyMachineSnapshot): Visited => {
    const known = visited.get(snapshot);
    if (known === undefined) throw new Error('the snapshot is not one of this model');
    return known;
  };
  const visit = (input: string, snapshot: AnyMachineSnapshot): State =>
    visited.getOrInsertComputed(snapshot, () => ({
      input,
      state: stateOf({ structure, samples, simulator }, snapshot),
    })).state;
  const initialOf = (input: string): Initial => {
    const known = initials.get(input);
    if (known !== undefined) return known;
    if (!(input in samples.inputs)) throw new Error(`the samples have no input "${input}"`);
    const macrostep = simulator.begin(samples.inputs[input]);
    const state = visit(input, macrostep.after);
    const step = stepOf(input, macrostep, viewOf<never>(structure, undefined, nothingPending), state.view);
    const initial = { input, state, macrostep, step };
    initials.set(input, initial);
    observer(step);
    return initial;
  };
  const edgeOf = (snapshot: AnyMachineSnapshot, event: AnyEventObject): Edge => {
    const source = visitedOf(snapshot);
    source.edges ??= new Map();
    const { input, state: from, edges } = source;
    const known = edges.get(event);
    if (known !== undefined) return known;
    const macrostep = simulator.step(snapshot, event);
    const to = visit(input, macrostep.after);
    const step = stepOf(input, macrostep, from.view, to.view);
    const edge = { input, from, to, sample: sampleOf(event), macrostep, step };
    edges.set(event, edge);
    observer(step, edge);
    return edge;
  };
  const logic = {
    transition: (snapshot: AnyMachineSnapshot, event: AnyEventObject) => edgeOf(snapshot, event).to.snapshot,
    getInitialSnapshot: () => {
      throw new Error('pass `fromState: model.initialSnapshot(input)`');
    },
  } as unknown as Model['logic'];

  return {
    logic,
    events: [...byEvent.keys()],
    initialSnapshot: (input) => initialOf(input).state.snapshot,
    serializeState: (snapshot) => visitedOf(snapshot).state.key,
    serializeEvent: (event) => sampleOf(event).label,
    simulator,
    samples,
    structure,
    sampleEvents,
    initialOf,
    edgeOf,
    inputOf: (snapshot) => visitedOf(snapshot).input,
  };
}

/** Whether the machine takes a transition, changes its state or has an effect on this edge. */
export const hasEffect = ({ from, to, macrostep, step }: Edge): boolean =>
  !step.ignored || from.key !== to.key || macrostep.effects.length > 0;
