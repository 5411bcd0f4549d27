/**
 * Keeps the last records and the state of every running actor, without secrets and in bounded memory. A new viewer gets
 * both. Records that are overwritten, or skipped because there were too many at once (sampler.ts), are only counted. The
 * state of an actor is converted only when somebody views it.
 */
import type { AnyMachineSnapshot, StateValue } from 'xstate';
import { brief, type ShownObject, shownEvent, shownId, shownName, shownObject } from '../domain/inspector/show.ts';
import { Archive } from './archive.ts';
import { arrowsOf } from './chart-names.ts';
import type { ActorSummary, LiveActor, MachineState, Seen } from './records.ts';
import { defaultLimits, Sampler, type SamplerLimits } from './sampler.ts';
import type { Step, Tap, WatchedActor } from './tap.ts';

/** How many items of each list of a step are kept. */
const MAX_ITEMS = 32;

/** The paths of the active leaf states: `{ A: { x: 'X', y: 'Y' } }` → `A.x.X`, `A.y.Y`. */
export function leavesOf(value: StateValue | undefined, above = ''): string[] {
  if (value === undefined) return [];
  const below = (name: string) => (above === '' ? name : `${above}.${name}`);
  if (typeof value === 'string') return [below(value)];
  const entries = Object.entries(value);
  // A machine without states has an empty value.
  return entries.length === 0 && above !== ''
    ? [above]
    : entries.flatMap(([name, inner]) => leavesOf(inner, below(name)));
}

export class Ring {
  readonly archive = new Archive();
  readonly #slots: Seen[] = [];
  readonly #capacity: number;
  readonly #sampler: Sampler;
  readonly #tap: Tap;
  /** Converted contexts, kept as long as the original exists. */
  readonly #contexts = new WeakMap<object, ShownObject>();
  /** Actors whose start is recorded: their end is then recorded too. */
  readonly #begun = new Set<string>();
  /** For each machine, the number of the record of its last transition. If that step was skipped, it is the next record's. */
  readonly #since = new Map<string, number>();
  #skipped = 0;
  /** The number of the next record, starting at 1. */
  #next = 1;

  constructor(tap: Tap, of: { capacity?: number } & Partial<SamplerLimits> = {}) {
    this.#capacity = of.capacity ?? 16_384;
    this.#sampler = new Sampler({ ...defaultLimits, ...of });
    this.#tap = tap;
    tap.listen({
      began: (actor) => this.#began(actor),
      stepped: (step) => this.#stepped(step),
      ended: (actor, status, at) => this.#ended(actor, status, at),
    });
  }

  /** Whether a viewer reads the records. Otherwise frequent ones are only sampled. */
  set isRead(isRead: boolean) {
    this.#sampler.isRead = isRead;
  }

  /** The number of the newest record; 0 if there is none. */
  get last(): number {
    return this.#next - 1;
  }

  /** How many records were overwritten. */
  get dropped(): number {
    return Math.max(0, this.last - this.#capacity);
  }

  /** How many records were skipped, because there were too many at once. */
  get skipped(): number {
    return this.#skipped;
  }

  /**
   * Up to `limit` records after number `seq`, oldest first. Overwritten ones are missing, which shows as a gap in their
   * `seq`.
   */
  after(seq: number, limit: number): Seen[] {
    const from = Math.max(seq, this.dropped) + 1;
    const records: Seen[] = [];
    for (let at = from; at <= this.last && records.length < limit; at++) {
      const record = this.#slots[(at - 1) % this.#capacity];
      if (record !== undefined) records.push(record);
    }
    return records;
  }

  /** The sessions of all running actors, parents before their children. */
  get sessions(): string[] {
    return [...this.#tap.live()].map(({ session }) => session);
  }

  /** An actor and its current state; undefined if it has ended. */
  liveActor(session: string): LiveActor | undefined {
    const actor = this.#tap.actor(session);
    if (actor === undefined) return undefined;
    const snapshot = actor.machine === undefined ? undefined : this.#tap.snapshotOf(actor.session);
    const face = summaryOf(actor);
    if (snapshot === undefined) return { actor: face };
    return { actor: face, now: this.#standingOf(snapshot), since: this.#since.get(session) ?? 0 };
  }

  #add(record: Seen): void {
    this.#slots[(this.#next - 1) % this.#capacity] = record;
    this.#next += 1;
    this.archive.add(record);
  }

  #began(actor: WatchedActor): void {
    const { session, root, machine, effect, began } = actor;
    if (!this.#sampler.take(began, machine ?? effect, '(began)')) {
      this.#skipped += 1;
      return;
    }
    this.#begun.add(session);
    this.#add({ kind: 'began', seq: this.#next, at: began, session, root, actor: summaryOf(actor) });
  }

  #ended({ session, root, machine, effect }: WatchedActor, status: string, at: number): void {
    const since = this.#since.get(session) ?? 0;
    this.#since.delete(session);
    const isKnown = this.#begun.delete(session);
    if (!isKnown && !this.#sampler.take(at, machine ?? effect, '(ended)')) {
      this.#skipped += 1;
      return;
    }
    this.#add({ kind: 'ended', seq: this.#next, at, session, root, status, since });
  }

  #stepped({ actor, at, event, source, facts, before, after, asked, said, taken, ignored }: Step): void {
    const since = this.#since.get(actor.session) ?? 0;
    if (!ignored) this.#since.set(actor.session, this.#next);
    // Nothing could correct the state of an actor after its end, so its last step is kept.
    const isLast = after.status !== 'active' && this.#begun.has(actor.session);
    if (!isLast && !this.#sampler.take(at, actor.machine ?? '', event.type)) {
      this.#skipped += 1;
      return;
    }
    const now = this.#standingOf(after);
    this.#add({
      kind: 'stepped',
      seq: this.#next,
      at,
      session: actor.session,
      root: actor.root,
      event: shownEvent(event, brief),
      ...(source === undefined ? {} : { source }),
      facts: facts.slice(0, MAX_ITEMS).map((fact) => shownEvent(fact, brief)),
      from: leavesOf(before?.value as StateValue | undefined),
      since,
      taken: taken?.flatMap(arrowsOf).slice(0, MAX_ITEMS),
      now,
      asked: asked.slice(0, MAX_ITEMS).map(shownName),
      said: said
        .slice(0, MAX_ITEMS)
        .map(({ to, event: told }) => ({ to: shownName(to), event: shownEvent(told, brief) })),
      ignored,
    });
  }

  /** Converts a context only once, even if several steps share it. */
  #standingOf({ value, tags, context }: AnyMachineSnapshot): MachineState {
    const raw = context as object;
    const shown = this.#contexts.getOrInsertComputed(raw, () => shownObject(raw, brief));
    return { value: value as StateValue, states: leavesOf(value), tags: [...tags], context: shown };
  }
}

function summaryOf({ session, id, parent, root, machine, effect, began }: WatchedActor): ActorSummary {
  return {
    session,
    // A root actor without a name of its own gets the machine's name.
    id: shownId(id === session && machine !== undefined ? machine : id),
    root,
    effect: shownName(effect),
    began,
    ...(parent === undefined ? {} : { parent }),
    ...(machine === undefined ? {} : { machine }),
  };
}
