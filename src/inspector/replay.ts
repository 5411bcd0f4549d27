/**
 * Replays a recording with the current state machines. Each recorded actor gets its input and its events in order. A
 * difference is a step that now leads to other states, starts other effects, or sends other events. No effect is
 * carried out.
 */
import {
  type AnyActorLogic,
  type AnyActorRef,
  type AnyActorScope,
  type AnyMachineSnapshot,
  type AnyStateMachine,
  createActor,
  fromCallback,
} from 'xstate';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import {
  headSchema,
  RENAMED_MACHINES,
  type RecordedStep,
  type RecordingHead,
  stepSchema,
} from '../domain/inspector/recording.ts';
import { catalogue } from '../machines/catalogue.ts';
import { leavesOf } from './ring.ts';

/** The outcome of a step: the new states, the effects that it started, and the events that it sent. */
export interface Outcome {
  readonly to: readonly string[];
  readonly asked: readonly string[];
  readonly said: readonly string[];
}
export interface Difference {
  /** The line in the recording. */
  readonly line: number;
  readonly machine: string;
  readonly id: string;
  readonly on: string;
  readonly was: Outcome;
  readonly now: Outcome;
  /** How many later steps of this actor were not compared, because its history differs from here on. */
  readonly rest: number;
}
export interface Replay {
  readonly head: RecordingHead;
  readonly actors: number;
  readonly steps: number;
  readonly differences: readonly Difference[];
  /** Recorded machines that no longer exist. */
  readonly unknown: readonly string[];
}

/** A recorded actor, as far as it was replayed. */
interface Replayed {
  readonly name: string;
  readonly id: string;
  snapshot?: AnyMachineSnapshot | undefined;
  difference?: Difference & { rest: number };
}

/**
 * Holds only the actors that are alive at a line, so a recording may be of any length.
 * @throws Plane3Error `replay.file` with the line that cannot be read. The last line may be incomplete, as after a
 *   crash.
 */
export function replay(path: string, lines: string | Iterable<string>): Replay {
  const refuse = (reason: string) => new Plane3Error('replay.file', { path, reason });
  const notHead = 'its first line is not the head of a recording';
  const machines = new Map(catalogue.map(({ name, machine }) => [name, withoutEffects(machine)]));
  const [alive, unknown, differences] = [new Map<string, Replayed>(), new Set<string>(), [] as Difference[]];
  let head: RecordingHead | undefined;
  let [line, unreadable, actors, steps] = [0, 0, 0, 0];
  for (const text of typeof lines === 'string' ? lines.split('\n') : lines) {
    line++;
    if (text.trim() === '') continue;
    if (unreadable > 0) throw refuse(`line ${unreadable} is not a step`);
    if (head === undefined) {
      head = headSchema.safeParse(read(text)).data;
      if (head === undefined) throw refuse(notHead);
      continue;
    }
    const step = stepSchema.safeParse(read(text)).data;
    if (step === undefined) {
      unreadable = line;
      continue;
    }
    if (step.machine !== undefined && !alive.has(step.actor)) {
      alive.set(step.actor, { name: step.machine, id: step.id ?? step.actor });
      actors++;
    }
    const actor = alive.get(step.actor);
    // Skip actors that started before the recording, because their first step is missing.
    if (actor === undefined) continue;
    steps++;
    const machine = machines.get(RENAMED_MACHINES.get(actor.name) ?? actor.name);
    if (machine === undefined) unknown.add(actor.name);
    else if (actor.difference !== undefined) actor.difference.rest++;
    else differences.push(...advance(machine, actor, { line, step }));
    if (actor.snapshot?.status === 'done') alive.delete(step.actor);
  }
  if (head === undefined) throw refuse(notHead);
  return { head, actors, steps, differences, unknown: [...unknown] };
}

/** Takes one step. Returns the difference if its outcome is not the recorded one. */
function advance(
  machine: AnyStateMachine,
  actor: Replayed,
  { line, step }: { line: number; step: RecordedStep },
): Difference[] {
  const was = { to: step.to, asked: [...(step.asked ?? [])].sort(), said: step.said ?? [] };
  let now: Outcome;
  try {
    const { after, ...outcome } = take(machine, actor.snapshot, step);
    actor.snapshot = after;
    now = after.status === 'error' ? failed(after.error) : outcome;
  } catch (error) {
    now = failed(error);
  }
  if (JSON.stringify(was) === JSON.stringify(now)) return [];
  actor.snapshot = undefined;
  actor.difference = { line, machine: actor.name, id: actor.id, on: step.on.type, was, now, rest: 0 };
  return [actor.difference];
}

const failed = (error: unknown): Outcome => ({
  to: [`(fails: ${messageOf(error)})`],
  asked: [],
  said: [],
});

/** Replaces every effect and child machine: it is started, but does nothing. */
const nothing: AnyActorLogic = fromCallback(() => {});

/** The machine without side effects. */
function withoutEffects(original: AnyStateMachine): AnyStateMachine {
  const { actors, actions } = original.implementations;
  const silent = Object.entries(actions).flatMap(([name, action]) =>
    typeof action === 'function' && !('resolve' in action) ? [[name, () => {}] as const] : [],
  );
  return original.provide({
    actors: Object.fromEntries(Object.keys(actors).map((name) => [name, nothing])),
    actions: Object.fromEntries(silent),
  });
}

interface Asked {
  readonly type: string;
  readonly params?: unknown;
}

function take(machine: AnyStateMachine, before: AnyMachineSnapshot | undefined, { on }: RecordedStep) {
  const actions: Asked[] = [];
  const scope: AnyActorScope = { ...inertScope(), actionExecutor: (action) => void actions.push(action) };
  const { input } = on as { input?: unknown };
  const after = before === undefined ? machine.getInitialSnapshot(scope, input) : machine.transition(before, on, scope);
  // Compare the children themselves, because not every child is started by an action.
  const asked = Object.entries(after.children as Readonly<Record<string, AnyActorRef | undefined>>).flatMap(
    ([id, child]) => (child === undefined || child === before?.children[id] ? [] : [id]),
  );
  const said = actions.flatMap(({ type, params }) => {
    const { event, delay } = (params ?? {}) as { event?: { type: string }; delay?: number };
    return type === 'xstate.sendTo' && delay === undefined && event !== undefined ? [event.type] : [];
  });
  return { after, to: leavesOf(after.value), asked: asked.sort(), said };
}

/**
 * Gives the machine a parent to send events to. Every step gets a new system, because a system id can be used only
 * once.
 */
function inertScope(): AnyActorScope {
  const parent = createActor(nothing);
  const self = createActor(nothing, { parent }) as AnyActorRef;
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

function read(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
