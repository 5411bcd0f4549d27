import {
  type AnyActorLogic,
  type AnyActorRef,
  type AnyActorScope,
  type AnyEventObject,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  type AnyTransitionDefinition,
  createActor,
} from 'xstate';
import { type AskedAction, type Effect, effectOf, spawnedSilently } from './effects.ts';
import { endOf, isEnabled, isSamePending, nothingPending, type Pending, pendingAfter } from './pending.ts';
import { pathOf } from './structure.ts';
import { noStubs, type Stubs, stubLogic } from './stub.ts';

/** All that one event causes, eventless transitions included. It is only calculated: no effect runs. */
export interface Macrostep {
  readonly before: AnyMachineSnapshot | undefined;
  readonly event: AnyEventObject;
  readonly after: AnyMachineSnapshot;
  readonly effects: readonly Effect[];
  /** Every transition that was taken, eventless ones and those of raised facts included. */
  readonly taken: readonly AnyTransitionDefinition[];
  /** Paths of the states that were active in between: an eventless transition may leave a state at once. */
  readonly through: ReadonlySet<string>;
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

/** Lets the machine believe that it has a parent, and that the peers it looks up in its system are there. */
function inertScope(peers: readonly string[], logic: AnyActorLogic): AnyActorScope {
  const root = createActor(logic);
  for (const systemId of peers) createActor(logic, { parent: root, systemId });
  const self = createActor(logic, { parent: root }) as AnyActorRef;
  return {
    self,
    id: self.id,
    sessionId: self.sessionId,
    system: self.system,
    logger: () => {},
    defer: () => {},
    emit: () => {},
    stopChild: () => {},
    actionExecutor: () => {},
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
  const pendingBySnapshot = new WeakMap<AnyMachineSnapshot, Pending>();
  const pendingOf = (snapshot: AnyMachineSnapshot | undefined) =>
    (snapshot === undefined ? undefined : pendingBySnapshot.get(snapshot)) ?? nothingPending;
  /** The late end of a child that has already ended, or of a timer that has elapsed: XState never delivers one. */
  const isSpent = (before: AnyMachineSnapshot, event: AnyEventObject) =>
    !isEnabled(pendingOf(before), event) && (endOf(event) === undefined || (endOf(event) as string) in before.children);
  let scope: AnyActorScope | undefined;
  const calculate = (
    before: AnyMachineSnapshot | undefined,
    event: AnyEventObject,
    next: (scope: AnyActorScope) => AnyMachineSnapshot,
  ): Macrostep => {
    // A child with a system id stays registered: the next step then needs a system of its own.
    if (scope === undefined || Object.keys(scope.system.getAll()).length > peers.length) {
      scope = inertScope(peers, stub);
    }
    const parent = scope.self._parent;
    const asked: AskedAction[] = [];
    const taken: AnyTransitionDefinition[] = [];
    const through = new Set<string>();
    const watch = scope.system.inspect((inspected) => {
      if (inspected.type !== '@xstate.microstep') return;
      taken.push(...inspected._transitions);
      for (const node of (inspected.snapshot as AnyMachineSnapshot)._nodes) through.add(pathOf(node));
    });
    let after: AnyMachineSnapshot;
    try {
      after = next({ ...scope, actionExecutor: (action) => void asked.push(action) });
    } catch (error) {
      if (before === undefined) throw error;
      after = { ...before, status: 'error', error } as AnyMachineSnapshot;
    } finally {
      watch.unsubscribe();
    }
    const actions = asked.flatMap((action) => effectOf(action, parent) ?? []);
    const effects = [...actions, ...spawnedSilently(before?.children ?? {}, after.children, actions)];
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
        taken: [],
        through: new Set(),
        effects: [],
        pendingBefore: pending,
        pending,
      };
    },
  };
}
