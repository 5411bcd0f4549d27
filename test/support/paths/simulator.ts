import {
  type AnyActorLogic,
  type AnyActorRef,
  type AnyActorScope,
  type AnyEventObject,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  type AnyStateNode,
  type AnyTransitionDefinition,
  createActor,
} from 'xstate';
import { type AskedAction, type Effect, effectOf, spawnedSilently } from './effects.ts';
import { endOf, isEnabled, isSamePending, nothingPending, type Pending, pendingAfter } from './pending.ts';
import { noStubs, type Stubs, stubLogic } from './stub.ts';

/** All that one event causes, eventless transitions included. It is only calculated: no effect runs. */
export interface Macrostep {
  readonly before: AnyMachineSnapshot | undefined;
  readonly event: AnyEventObject;
  readonly after: AnyMachineSnapshot;
  readonly effects: readonly Effect[];
  /** Every transition that was taken, eventless ones and those of raised facts included. */
  readonly taken: readonly AnyTransitionDefinition[];
  /** The states that were active in between: an eventless transition may leave a state at once. */
  readonly through: readonly AnyStateNode[];
  readonly pendingBefore: Pending;
  readonly pending: Pending;
}

/** Calculates the steps of a machine in which stubs replace the actors, and the named actions do nothing. */
export interface Simulator {
  readonly machine: AnyStateMachine;
  /** The stubs of the current live actor. */
  stubs: Stubs;
  /** The running children and armed timers in a snapshot that this simulator has calculated. */
  pendingOf(snapshot: AnyMachineSnapshot): Pending;
  begin(input: unknown): Macrostep;
  step(before: AnyMachineSnapshot, event: AnyEventObject): Macrostep;
}

/** Most steps take no transition and have no effect. They share this list, to keep a large graph small. */
const NONE: readonly never[] = [];

const joined = <Item>(first: readonly Item[], second: readonly Item[]): readonly Item[] =>
  second.length === 0 ? first : first.length === 0 ? second : [...first, ...second];

/** What XState tells of a step while it calculates it. */
interface Recording {
  taken: Macrostep['taken'];
  through: Macrostep['through'];
  readonly asked: AskedAction[];
}

/** Lets the machine believe that it has a parent, and that the peers it looks up in its system are there. */
function inertScope(peers: readonly string[], logic: AnyActorLogic, recording: () => Recording): AnyActorScope {
  const root = createActor(logic);
  for (const systemId of peers) createActor(logic, { parent: root, systemId });
  const self = createActor(logic, { parent: root }) as AnyActorRef;
  self.system.inspect((inspected) => {
    if (inspected.type !== '@xstate.microstep') return;
    const step = recording();
    step.taken = joined(step.taken, inspected._transitions);
    step.through = joined(step.through, (inspected.snapshot as AnyMachineSnapshot)._nodes);
  });
  return {
    self,
    id: self.id,
    sessionId: self.sessionId,
    system: self.system,
    logger: () => {},
    defer: () => {},
    emit: () => {},
    stopChild: () => {},
    actionExecutor: (action) => void recording().asked.push(action),
  };
}

export function simulatorOf(original: AnyStateMachine, peers: readonly string[]): Simulator {
  let stubs = noStubs();
  const stub = stubLogic(() => stubs);
  const { actors, actions } = original.implementations;
  const silent = Object.entries(actions).flatMap(([name, action]) =>
    typeof action === 'function' && !('resolve' in action) ? [[name, () => {}] as const] : [],
  );
  const machine = original.provide({
    actors: Object.fromEntries(Object.keys(actors).map((name) => [name, stub])),
    actions: Object.fromEntries(silent),
  });
  const pendingBySnapshot = new Map<AnyMachineSnapshot, Pending>();
  const pendingOf = (snapshot: AnyMachineSnapshot | undefined) =>
    (snapshot === undefined ? undefined : pendingBySnapshot.get(snapshot)) ?? nothingPending;
  /** The late end of a child that has already ended, or of a timer that has elapsed: XState never delivers one. */
  const isSpent = (before: AnyMachineSnapshot, event: AnyEventObject) =>
    !isEnabled(pendingOf(before), event) && (endOf(event) === undefined || (endOf(event) as string) in before.children);
  let scope: AnyActorScope | undefined;
  let recording: Recording;
  const calculate = (
    before: AnyMachineSnapshot | undefined,
    event: AnyEventObject,
    next: (scope: AnyActorScope) => AnyMachineSnapshot,
  ): Macrostep => {
    scope ??= inertScope(peers, stub, () => recording);
    const parent = scope.self._parent;
    recording = { asked: [], taken: NONE, through: NONE };
    let after: AnyMachineSnapshot;
    try {
      after = next(scope);
    } catch (error) {
      if (before === undefined) throw error;
      after = { ...before, status: 'error', error } as AnyMachineSnapshot;
    } finally {
      // A child with a system id stays registered: the next step then needs a system of its own.
      if (Object.keys(scope.system.getAll()).length > peers.length) scope = undefined;
    }
    const { asked, taken, through } = recording;
    const actions = asked.length === 0 ? NONE : asked.flatMap((action) => effectOf(action, parent) ?? []);
    const effects = joined(actions, spawnedSilently(before?.children ?? {}, after.children, actions));
    const pendingBefore = pendingOf(before);
    const pending = pendingAfter(pendingBefore, { before, event, after, effects });
    // A snapshot also stands for what is pending: where only that changed, it becomes another one.
    if (after === before && !isSamePending(pending, pendingBefore)) after = { ...after };
    pendingBySnapshot.set(after, pending);
    return { before, event, after, taken, through, effects, pendingBefore, pending };
  };
  return {
    machine,
    get stubs() {
      return stubs;
    },
    set stubs(next) {
      stubs = next;
    },
    begin: (input) =>
      calculate(undefined, { type: 'xstate.init', input }, (inert) => machine.getInitialSnapshot(inert, input)),
    pendingOf,
    step: (before, event) => {
      if (!isSpent(before, event)) return calculate(before, event, (inert) => machine.transition(before, event, inert));
      const pending = pendingOf(before);
      return {
        before,
        event,
        after: before,
        taken: NONE,
        through: NONE,
        effects: NONE,
        pendingBefore: pending,
        pending,
      };
    },
  };
}
