/** Runs paths on a live actor, and compares it after every event with what the model has calculated. */
import {
  type ActorLogic,
  type AnyActorRef,
  type AnyEventObject,
  type AnyMachineSnapshot,
  createActor,
  type Snapshot,
} from 'xstate';
import { PathClock } from './clock.ts';
import { type AskedAction, effectOf, spawnedSilently } from './effects.ts';
import type { SampleEvent } from './events.ts';
import type { Path } from './graph.ts';
import type { Model } from './model.ts';
import { oncePer } from './once.ts';
import { Prefix } from './prefix.ts';
import type { Macrostep } from './simulator.ts';
import { noStubs, type StubCommand, stubLogic } from './stub.ts';

/** An actor of XState's `createActor`, with a parent, stubs for its children and a simulated clock. */
export interface LiveActor {
  /** Makes the event happen: a child's stub answers or fails, the clock lets a timer elapse, or the event is sent. */
  send(event: AnyEventObject): void;
  getSnapshot(): AnyMachineSnapshot;
  stop(): void;
  /** The input and the events so far. */
  readonly trace: string;
  /**
   * Where the actor has differed from the model: in its state, context, effects and their order, events to the parent,
   * running children or armed timers. After `stop`, also the children and timers that it has left behind.
   */
  readonly differences: readonly string[];
}

/** A parent that only records the events that it receives. */
function parentLogic(received: AnyEventObject[]): ActorLogic<Snapshot<unknown>, AnyEventObject> {
  const snapshot = { status: 'active', output: undefined, error: undefined } as Snapshot<unknown>;
  return {
    getInitialSnapshot: () => snapshot,
    getPersistedSnapshot: () => snapshot,
    transition: (same, event, scope) => {
      if (event.type === 'parent.dismiss') scope.stopChild(event.child);
      else received.push(event);
      return same;
    },
  };
}

const isAfter = (timer: string): boolean => timer.startsWith('xstate.after.');

const json = (value: unknown): string =>
  JSON.stringify(value, (_key, field: unknown) => (field instanceof Error ? `Error: ${field.message}` : field)) ?? '';

/** Marks the traces at whose end a live actor has agreed with the model, so that a prefix of many paths is compared once. */
const agreedTraces = oncePer((_model: Model) => new Prefix());

/** Starts the model's machine with the input of this name. */
export function startActor(model: Model, input: string): LiveActor {
  const { simulator, samples } = model;
  let prefix = agreedTraces(model).followedBy(input);
  const stubs = noStubs();
  simulator.stubs = stubs;
  const clock = new PathClock();
  const received: AnyEventObject[] = [];
  const asked: AskedAction[] = [];
  const parent: AnyActorRef = createActor(parentLogic(received), { clock });
  clock.serve(parent.system);
  const actor = createActor(simulator.machine, { parent, input: samples.inputs[input], id: simulator.machine.id });

  const differences: string[] = [];
  let trace = `[${input}]`;
  const compareWith = ({ after, effects, pending }: Macrostep, children: AnyMachineSnapshot['children']): void => {
    const now: AnyMachineSnapshot = actor.getSnapshot();
    const actions = asked.splice(0).flatMap((action) => effectOf(action, parent) ?? []);
    const liveEffects = [...actions, ...spawnedSilently(children, now.children, actions)];
    const liveReports = received.filter(({ type }) => !type.startsWith('xstate.'));
    const pairs: [what: string, calculated: unknown, live: unknown][] = [
      ['state', [after.status, after.value], [now.status, now.value]],
      ['context', after.context, now.context],
      ['effects', effects, liveEffects],
      ['reports', effects.flatMap((effect) => (effect.kind === 'report' ? [effect.event] : [])), liveReports],
      ['children', [...pending.children], [...stubs.running.keys()].sort()],
      ['timers', [...pending.timers].filter(isAfter).sort(), clock.armed().filter(isAfter)],
    ];
    for (const [what, calculated, live] of pairs) {
      if (json(calculated) === json(live)) continue;
      differences.push(`${what} after ${trace}\n    calculated ${json(calculated)}\n    live       ${json(live)}`);
    }
    if (differences.length === 0) prefix.isMarked = true;
  };
  /** Takes a step, and inspects the actor only if the step is still to be compared: inspection slows every action. */
  const take = (macrostep: Macrostep, act: () => void): void => {
    if (prefix.isMarked) return act();
    const children = macrostep.before === undefined ? {} : (actor.getSnapshot() as AnyMachineSnapshot).children;
    received.length = 0;
    const inspection = parent.system.inspect((event) => {
      if (event.type === '@xstate.action' && event.actorRef === actor) asked.push(event.action);
    });
    act();
    inspection.unsubscribe();
    if (differences.length === 0) compareWith(macrostep, children);
  };
  const cause = ({ by, event, child }: SampleEvent): void => {
    if (by === 'timer') return clock.elapse(event.type);
    if (child === undefined) return actor.send(event);
    const stub = stubs.running.get(child);
    if (stub === undefined) throw new Error(`${child} does not run, so it cannot end`);
    const command: StubCommand =
      by === 'answer' ? { type: 'stub.answer', output: event.output } : { type: 'stub.fail', error: event.error };
    stub.send(command);
  };

  let expected = model.initialOf(input).macrostep;
  take(expected, () => {
    parent.start();
    for (const systemId of samples.peers ?? []) createActor(stubLogic(noStubs), { parent, systemId }).start();
    actor.start();
  });
  return {
    send: (event) => {
      const { sample, macrostep } = model.edgeOf(expected.after, event);
      expected = macrostep;
      trace = `${trace} · ${sample.label}`;
      prefix = prefix.followedBy(event);
      take(expected, () => {
        try {
          cause(sample);
        } catch (error) {
          const reason = error instanceof Error ? error.message : String(error);
          differences.push(`the live actor cannot go on with ${trace}: ${reason}`);
        }
      });
    },
    getSnapshot: () => actor.getSnapshot(),
    stop: () => {
      parent.send({ type: 'parent.dismiss', child: actor });
      const left = { running: [...stubs.running.keys()], armed: clock.armed() };
      if (left.running.length + left.armed.length > 0) differences.push(`left behind after ${trace}: ${json(left)}`);
    },
    get trace() {
      return trace;
    },
    differences,
  };
}

/** Runs a path on a live actor, and lists where the actor differs from the model or leaves the path. */
export function replay(model: Model, path: Path): readonly string[] {
  const actor = startActor(model, model.inputOf(path.state));
  for (const { event } of path.steps.slice(1)) {
    if (actor.differences.length === 0) actor.send(event);
  }
  const [end, wanted] = [json(actor.getSnapshot().value), json(path.state.value)];
  actor.stop();
  if (actor.differences.length > 0 || end === wanted) return actor.differences;
  return [`${actor.trace} ends in ${end}, not in ${wanted}`];
}
