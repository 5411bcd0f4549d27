import type { AnyEventObject, AnyMachineSnapshot, StateValue } from 'xstate';
import type { Effect } from './effects.ts';
import { oncePer } from './once.ts';
import type { Pending } from './pending.ts';
import type { Macrostep } from './simulator.ts';
import { isInert, pathOf, type Structure } from './structure.ts';

/** A machine before or after a step, as an invariant sees it. */
export interface StateView<Context> {
  /** False before the very first step only. */
  readonly begun: boolean;
  readonly status: AnyMachineSnapshot['status'];
  readonly value: StateValue | undefined;
  readonly context: Context;
  /** Whether the state with this path is active: `Held.Ready`. A path that the machine does not have throws. */
  is(path: string): boolean;
  tagged(tag: string): boolean;
  /** Whether this invoke or spawned child is there and has not ended. */
  running(id: string): boolean;
  /** What this history state remembers: the names of the states it would go back to; undefined before the first exit. */
  remembered(path: string): string | undefined;
}

/** One edge of the graph, as an invariant sees it. */
export interface Step<Context> {
  readonly input: string;
  readonly before: StateView<Context>;
  /** The event as XState gets it: `xstate.done.actor.claimLease`. */
  readonly event: AnyEventObject;
  /** What the event says: the answer of a done event, `effect.failed` of an error, the event itself otherwise. */
  readonly fact: AnyEventObject;
  /** The child that answered or failed, when the event is such an end and that child was running. */
  readonly from: string | undefined;
  /** The child whose end this would be, had it not ended or been stopped before: late ends reach no state. */
  readonly late: string | undefined;
  /** The name of the delay that elapsed, when the event is that of a timer which was armed. */
  readonly elapsed: string | undefined;
  readonly after: StateView<Context>;
  /** What was asked for, in order. */
  readonly effects: readonly Effect[];
  /** Whether nothing in the chart wanted the event. */
  readonly ignored: boolean;
  /** Whether the fact is of this type (or one of these) and can have come about: a child that ended was running. */
  received(...types: string[]): boolean;
  /** The first report of this type, if there was one. */
  reported(type: string): AnyEventObject | undefined;
  /** The input with which this child was started, if it was; an empty object stands for none. */
  started(id: string): Readonly<Record<string, unknown>> | undefined;
  stopped(id: string): boolean;
  /** Whether the timer with this delay was armed. */
  armed(delay: string): boolean;
}

export function viewOf<Context>(
  structure: Structure,
  snapshot: AnyMachineSnapshot | undefined,
  pending: Pending,
): StateView<Context> {
  const active = snapshot?._nodes ?? [];
  return {
    begun: snapshot !== undefined,
    status: snapshot?.status ?? 'active',
    value: snapshot?.value,
    context: (snapshot?.context ?? {}) as Context,
    is: (path) => {
      const node = structure.nodeAt(path);
      if (node === undefined) throw new Error(`the machine has no state "${path}"`);
      return active.includes(node);
    },
    tagged: (tag) => snapshot?.hasTag(tag) ?? false,
    running: (id) => pending.children.has(id),
    remembered: (path) => {
      const history = structure.nodes.find((node) => node.type === 'history' && pathOf(node) === path);
      if (history === undefined) throw new Error(`the machine has no history state "${path}"`);
      return snapshot?.historyValue[history.id]?.map(({ key }) => key).join(' + ');
    },
  };
}

type EffectQuestions = Pick<Step<unknown>, 'reported' | 'started' | 'armed' | 'stopped'>;

const questionsAbout = (effects: readonly Effect[]): EffectQuestions => ({
  reported: (type) => {
    for (const effect of effects) if (effect.kind === 'report' && effect.event.type === type) return effect.event;
    return undefined;
  },
  started: (id) => {
    for (const effect of effects) {
      if (effect.kind === 'start' && effect.id === id) return (effect.input ?? {}) as Record<string, unknown>;
    }
    return undefined;
  },
  armed: (delay) =>
    effects.some((effect) => effect.kind === 'arm' && effect.timer.startsWith(`xstate.after.${delay}.`)),
  stopped: (id) => effects.some((effect) => effect.kind === 'stop' && effect.id === id),
});

// Most steps have no effect or are late. They share these functions, which would otherwise be most of a graph's memory.
const aboutNoEffects = questionsAbout([]);
const receivedNothing = () => false;

const meaningOf = oncePer((event: AnyEventObject) => {
  const { fact, from: child, delay } = factOf(event);
  return { fact, child, delay, received: (...types: string[]) => types.includes(fact.type) };
});

export function stepOf<Context>(
  input: string,
  macrostep: Macrostep,
  before: StateView<Context>,
  after: StateView<Context>,
): Step<Context> {
  const { event, effects } = macrostep;
  const { fact, child, delay, received } = meaningOf(event);
  const { reported, started, armed, stopped } = effects.length === 0 ? aboutNoEffects : questionsAbout(effects);
  const isLate = child !== undefined && !before.running(child);
  return {
    input,
    before,
    event,
    fact,
    from: isLate ? undefined : child,
    late: isLate ? child : undefined,
    elapsed: macrostep.pendingBefore.timers.has(event.type) ? delay : undefined,
    after,
    effects,
    ignored: macrostep.before !== undefined && macrostep.taken.every(isInert),
    received: isLate ? receivedNothing : received,
    reported,
    started,
    armed,
    stopped,
  };
}

const isFact = (output: unknown): output is AnyEventObject =>
  typeof output === 'object' && output !== null && typeof (output as { type?: unknown }).type === 'string';

function factOf(event: AnyEventObject): Pick<Step<unknown>, 'fact' | 'from'> & { delay: string | undefined } {
  const [, end, id] = /^xstate\.(done|error)\.actor\.(.+)$/.exec(event.type) ?? [];
  const [, delay] = /^xstate\.after\.([^.]+)\./.exec(event.type) ?? [];
  if (end === 'done') return { from: id, delay, fact: isFact(event.output) ? event.output : event };
  if (end === 'error') {
    const message = event.error instanceof Error ? event.error.message : String(event.error);
    return { from: id, delay, fact: { type: 'effect.failed', effect: id, message } };
  }
  return { from: undefined, delay, fact: event };
}
