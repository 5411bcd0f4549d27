/**
 * Makes a bound machine fit for another program's actor system, which may persist and restore it. XState restores neither
 * delays nor what our effects hold, so a restored actor does not go on where it was:
 *
 *   - one that was at work starts afresh, with what its caller had asked for
 *   - one that was stopping ends, and its parent gets its output
 *   - one that had ended stays so
 */
import {
  type ActorLogic,
  type AnyActorRef,
  type AnyActorScope,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  type ContextFrom,
  createMachine,
  type EventFromLogic,
  type InputFrom,
  matchesState,
  type SnapshotFrom,
} from 'xstate';

/** A machine whose effects are bound, and which takes `Asked` as its input. */
export type Invocable<Machine extends AnyStateMachine, Asked> = ActorLogic<
  SnapshotFrom<Machine>,
  EventFromLogic<Machine>,
  Asked
>;

interface Invocation<Machine extends AnyStateMachine, Asked> {
  /** Completes the input of each actor. */
  input(asked: Asked): InputFrom<Machine>;
  /** Reads from a persisted context what was asked for, because XState passes no input to a restored actor. */
  askedIn(context: ContextFrom<Machine>): NoInfer<Asked>;
  /** Called when an actor starts, new or restored, before its children do. */
  onStart?(actor: AnyActorRef): void;
  /** For a machine that takes time to stop: the state in which it does, and the one that follows. */
  readonly stop?: { readonly during: string; readonly leadsTo: string };
}

const STOP_RESTORED = 'stop.restored';

export function invocable<Machine extends AnyStateMachine, Asked>(
  { config, implementations }: Machine,
  invocation: Invocation<Machine, Asked>,
): Invocable<Machine, Asked> {
  const { stop } = invocation;
  const context = ({ input }: { input: Asked }) => config.context({ input: invocation.input(input) });
  const on = { ...config.on, ...(stop && { [STOP_RESTORED]: `.${stop.leadsTo}` }) };
  const machine: AnyStateMachine = createMachine({ ...config, context, on } as never);
  return restorable(machine.provide(implementations), invocation) as never;
}

/** Replaces the machine's `restoreSnapshot` and `start`, also in the machines that its `provide` returns. */
function restorable(machine: AnyStateMachine, invocation: Invocation<AnyStateMachine, unknown>): AnyStateMachine {
  const { askedIn, stop, onStart } = invocation;
  const [restore, provide] = [machine.restoreSnapshot.bind(machine), machine.provide.bind(machine)];
  const start = machine.start.bind(machine);
  return Object.assign(machine, {
    provide: (more: Parameters<typeof provide>[0]) => restorable(provide(more), invocation),
    start(snapshot: AnyMachineSnapshot, scope: AnyActorScope): void {
      onStart?.(scope.self);
      start(snapshot);
    },
    restoreSnapshot(saved: AnyMachineSnapshot, scope: AnyActorScope): AnyMachineSnapshot {
      const childless = { ...saved, children: {} };
      if (saved.status !== 'active') return restore(childless, scope);
      const wasStopping = stop !== undefined && matchesState(stop.during, saved.value);
      if (!wasStopping) return machine.getInitialSnapshot(scope, askedIn(saved.context));
      // A parent never starts a child that is restored as done, and so would wait for its end for ever.
      scope.defer(() => scope.self.send({ type: STOP_RESTORED }));
      return restore(childless, scope);
    },
  });
}
