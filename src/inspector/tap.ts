/**
 * Observes all actors of this process through XState's inspection API: the events they receive, their states, the
 * effects they start and the events they send. It never sends anything to an actor, and its own errors do not affect
 * them.
 *
 * Its data is raw and must stay in this folder. Whatever is stored or sent must pass through `domain/shown` first.
 */
import type { AnyActorRef, AnyEventObject, AnyMachineSnapshot, AnyTransitionDefinition, InspectionEvent } from 'xstate';

/** A running actor. `machine` is the machine's name; undefined for an effect. */
export interface WatchedActor {
  /** Unique in this process. */
  readonly session: string;
  /** The id under its parent, such as `daemon` or `lane.local.alice.….3`. */
  readonly id: string;
  readonly parent: string | undefined;
  readonly root: string;
  readonly machine: string | undefined;
  /** The name of the effect, if it is not a machine. */
  readonly effect: string;
  readonly began: number;
}

export interface SentEvent {
  /** The system id or id of the receiver. */
  readonly to: string;
  readonly event: AnyEventObject;
}

/** A step of a machine: one event from its mailbox, and everything that followed immediately. */
export interface Step {
  readonly actor: WatchedActor;
  readonly at: number;
  readonly event: AnyEventObject;
  /** The session of the sender. */
  readonly source: string | undefined;
  /** Events raised during the step, such as the facts that effects answered with. */
  readonly facts: readonly AnyEventObject[];
  readonly before: AnyMachineSnapshot | undefined;
  readonly after: AnyMachineSnapshot;
  /** The ids of the children that it started. */
  readonly asked: readonly string[];
  readonly said: readonly SentEvent[];
  /** The transitions of all its microsteps, in order. Undefined for a machine without an actor, which reports none. */
  readonly taken: readonly AnyTransitionDefinition[] | undefined;
  /** The event caused no transition. */
  readonly ignored: boolean;
}

export interface TapListener {
  began?(actor: WatchedActor): void;
  stepped?(step: Step): void;
  ended?(actor: WatchedActor, status: string, at: number): void;
}

/** A step of a machine without an actor: its owner keeps the snapshot and calls the transition function. */
export interface ManualStep {
  /** Unique in this process. The actor exists from its first step until a step ends it. */
  readonly session: string;
  readonly id: string;
  /** The id of the machine. */
  readonly machine: string;
  /** `xstate.init` for the first step. */
  readonly event: AnyEventObject;
  readonly after: AnyMachineSnapshot;
}

interface Entry extends WatchedActor {
  readonly ref: Pick<AnyActorRef, 'getSnapshot'>;
  last: AnyMachineSnapshot | undefined;
  facts: AnyEventObject[] | undefined;
  asked: string[] | undefined;
  said: SentEvent[] | undefined;
  /** The events in its mailbox, each with the session of the sender. */
  readonly told: { readonly event: AnyEventObject; readonly source: string }[];
  /** The transitions since the last step; undefined if they are not known. */
  taken: readonly AnyTransitionDefinition[] | undefined;
}

/** Most steps have no facts, effects or sent events, so they share one empty list. */
const NONE: readonly never[] = [];
function added<Item>(list: Item[] | undefined, item: Item): Item[] {
  if (list === undefined) return [item];
  list.push(item);
  return list;
}

/** How many events of a mailbox are remembered, in case it is never emptied. It is emptied in order of arrival. */
const MAX_MAILBOX_EVENTS = 1_000;
function sourceOf({ told }: Entry, event: AnyEventObject): string | undefined {
  const at = told.findIndex((each) => each.event === event);
  return at === -1 ? undefined : told.splice(0, at + 1).at(-1)?.source;
}
/** A root actor without a name of its own gets the machine's name. */
function nameOf(ref: AnyActorRef, entry: Entry | undefined): string {
  const { id } = entry ?? ref;
  return id === entry?.session ? (entry.machine ?? id) : id;
}
/** By shape, not by class: a program that embeds us may have its own copy of XState. */
function machineOf(logic: unknown): string | undefined {
  if (typeof logic !== 'object' || logic === null || !('root' in logic) || !('id' in logic)) return undefined;
  return String(logic.id);
}

/** The nearest machine above an actor. The machines of an embedded part run below an effect. */
function machineAbove({ _parent: parent }: AnyActorRef): AnyActorRef | undefined {
  if (parent === undefined || ('logic' in parent && machineOf(parent.logic) !== undefined)) return parent;
  return machineAbove(parent) ?? parent;
}

/** How many more actors may start before the next search for those that ended unnoticed. */
const SWEEP_STEP = 256;

export class Tap {
  readonly #now: () => number;
  readonly #failed: (error: unknown) => void;
  readonly #top: AnyActorRef | undefined;
  readonly #listeners = new Set<TapListener>();
  /** All actors, including those that are never started. */
  readonly #entries = new WeakMap<AnyActorRef, Entry>();
  readonly #live = new Map<string, Entry>();
  #sweepAt = SWEEP_STEP;

  /**
   * @param of.top An actor that a program invokes, and that counts as a root. The program's names for it, and the content
   *   of the program's events, are left out, because they may hold its secrets.
   */
  constructor(of: { now?: () => number; failed?: (error: unknown) => void; top?: AnyActorRef | undefined } = {}) {
    this.#top = of.top;
    this.#now = of.now ?? Date.now;
    this.#failed = of.failed ?? (() => {});
  }

  /** Pass this to `createActor(machine, { inspect })` for every root actor of the process. */
  readonly inspect = (inspected: InspectionEvent): void => {
    try {
      this.#hear(inspected);
    } catch (error) {
      this.#failed(error);
    }
  };

  /** Call this for each step of a machine that runs without an actor. */
  readonly hand = (step: ManualStep): void => {
    try {
      this.#steppedManually(step);
    } catch (error) {
      this.#failed(error);
    }
  };

  listen(listener: TapListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** All running actors, parents before their children. */
  *live(): Iterable<WatchedActor> {
    yield* this.#live.values();
  }

  get size(): number {
    return this.#live.size;
  }

  /** A running actor, or undefined. */
  actor(session: string): WatchedActor | undefined {
    return this.#live.get(session);
  }

  /** The snapshot of a running machine, or undefined. */
  snapshotOf(session: string): AnyMachineSnapshot | undefined {
    return this.#live.get(session)?.last;
  }

  #hear(inspected: InspectionEvent): void {
    // XState's type is more general, but this is always an actor.
    const ref = inspected.actorRef as AnyActorRef;
    switch (inspected.type) {
      case '@xstate.actor':
        this.#created(ref, inspected.rootId);
        return;
      case '@xstate.event':
        this.#told(ref, inspected.sourceRef as AnyActorRef | undefined, inspected.event);
        return;
      case '@xstate.microstep':
        this.#raised(ref, inspected.event, inspected._transitions);
        return;
      case '@xstate.snapshot':
        this.#stepped(ref, inspected.event, inspected.snapshot as { status: string });
        return;
    }
  }

  #created(ref: AnyActorRef, root: string): void {
    const parent = ref._parent;
    const isTop = ref === this.#top;
    // Each copy of XState numbers its actors from 0, and the system of `top` may be of the program's copy.
    const suffix = this.#top === undefined || ref.system === this.#top.system ? '' : '.own';
    const session = ref.sessionId + suffix;
    const entry: Entry = {
      ref,
      session,
      id: isTop || ref.id === ref.sessionId ? session : ref.id,
      parent: isTop ? undefined : machineAbove(ref)?.sessionId.concat(suffix),
      root: root + suffix,
      machine: machineOf('logic' in ref ? ref.logic : undefined),
      effect: typeof ref.src === 'string' && !isTop ? ref.src : '(inline)',
      began: this.#now(),
      last: undefined,
      facts: undefined,
      asked: undefined,
      said: undefined,
      told: [],
      taken: NONE,
    };
    this.#entries.set(ref, entry);
    const above = parent === undefined ? undefined : this.#entries.get(parent);
    if (above !== undefined) above.asked = added(above.asked, entry.id);
  }

  #steppedManually({ session, id, machine, event, after }: ManualStep): void {
    const entry = this.#live.get(session) ?? this.#manualEntry(session, id, machine);
    entry.taken = undefined;
    this.#step(entry, event, after);
    if (after.status !== 'active') this.#end(entry, after.status);
  }

  #manualEntry(session: string, id: string, machine: string): Entry {
    const entry: Entry = {
      ...{ session, id, machine, parent: undefined, root: session, effect: '(by hand)', began: this.#now() },
      ref: { getSnapshot: () => entry.last },
      ...{ last: undefined, facts: undefined, asked: undefined, said: undefined, told: [], taken: NONE },
    };
    this.#began(entry);
    return entry;
  }

  #told(ref: AnyActorRef, from: AnyActorRef | undefined, event: AnyEventObject): void {
    const entry = this.#entries.get(ref);
    if (event.type === 'xstate.init') {
      if (entry !== undefined) this.#began(entry);
      return;
    }
    if (from === undefined) return;
    const source = this.#entries.get(from);
    if (source === undefined) return;
    // A failed actor sends no snapshot of its own.
    if (event.type.startsWith('xstate.error.actor.')) this.#end(source, 'error');
    if (entry?.machine !== undefined && entry.told.length < MAX_MAILBOX_EVENTS)
      entry.told.push({ event, source: source.session });
    if (source.machine === undefined || from === ref || event.type.startsWith('xstate.')) return;
    const systemId = ref === this.#top ? undefined : (ref as { systemId?: string }).systemId;
    source.said = added(source.said, { to: systemId ?? nameOf(ref, entry), event });
  }

  #raised(ref: AnyActorRef, event: AnyEventObject, taken: readonly AnyTransitionDefinition[]): void {
    const entry = this.#entries.get(ref);
    if (entry?.machine === undefined) return;
    entry.taken = entry.taken?.concat(taken);
    if (entry.facts?.at(-1) !== event) entry.facts = added(entry.facts, event);
  }

  #stepped(ref: AnyActorRef, event: AnyEventObject, snapshot: { readonly status: string }): void {
    const entry = this.#entries.get(ref);
    if (entry === undefined) return;
    if (entry.machine !== undefined && event.type !== 'xstate.stop') this.#step(entry, event, snapshot);
    if (snapshot.status !== 'active') this.#end(entry, snapshot.status);
  }

  #step(entry: Entry, event: AnyEventObject, snapshot: { readonly status: string }): void {
    const { facts = NONE, asked = NONE, said = NONE, taken, last: before } = entry;
    const after = snapshot as AnyMachineSnapshot;
    entry.taken = NONE;
    entry.facts = undefined;
    entry.asked = undefined;
    entry.said = undefined;
    entry.last = after;
    const raised = facts.every((fact) => fact === event)
      ? NONE
      : facts.filter((fact) => fact !== event && fact.type !== event.type);
    const source = sourceOf(entry, event);
    const step: Step = {
      actor: entry,
      at: this.#now(),
      event: entry.ref === this.#top && source === undefined ? { type: event.type } : event,
      source,
      facts: raised,
      before,
      after,
      asked,
      said,
      taken,
      ignored: before !== undefined && taken?.length === 0,
    };
    for (const listener of this.#listeners) listener.stepped?.(step);
  }

  #began(entry: Entry): void {
    this.#live.set(entry.session, entry);
    for (const listener of this.#listeners) listener.began?.(entry);
    if (this.#live.size > this.#sweepAt) this.#sweep();
  }

  #end(entry: Entry, status: string): void {
    if (!this.#live.delete(entry.session)) return;
    const at = this.#now();
    for (const listener of this.#listeners) listener.ended?.(entry, status, at);
  }

  /** Removes actors that ended unnoticed, so that memory only grows with the running ones. */
  #sweep(): void {
    for (const entry of this.#live.values()) {
      const { status } = entry.ref.getSnapshot() as { status: string };
      if (status !== 'active') this.#end(entry, status);
    }
    this.#sweepAt = this.#live.size + SWEEP_STEP + (this.#live.size >> 1);
  }
}
