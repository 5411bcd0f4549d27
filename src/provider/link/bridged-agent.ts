/** The state of one hosted agent in a bridge: its deliveries, where their entries are stored, and what is on disk. */
import type { Delivery } from './ports.ts';

/**
 * What is stored on disk about one hosted agent's entries, by message id. Sequences do not identify messages: the plane
 * uses them again after its database was restored from a backup.
 */
export interface BridgeMarks {
  readonly held: Readonly<Record<string, Held>>;
  /** Messages that are settled and may still be repeated. */
  readonly settled: readonly string[];
}

export interface MarkStore {
  read(agentId: string): BridgeMarks | undefined;
  write(agentId: string, marks: BridgeMarks): void;
}

/** An entry in the space. */
export interface Held {
  readonly entrySeq: number;
  /** Key of the lifecycle that the entry is for. */
  readonly member: string;
}

/** A delivery whose entry is in the space. */
export interface Waiting extends Held {
  readonly delivery: Delivery;
}

/** Settled messages that are remembered for each agent: more than a socket's window of unacknowledged frames. */
const REMEMBERED = 4_000;
/** How many of an agent's entries are checked at a time, oldest first. */
const CHECK_BATCH = 64;

/** One hosted agent's entries. If `keep` cannot write the marks it throws, and the next call tries again. */
export class BridgedAgent {
  readonly agentId: string;
  readonly name: string;
  /** Deliveries that are not stored in the space yet, by message id. */
  readonly due = new Map<string, Delivery>();
  /** Deliveries whose entry is in the space, by message id. They are confirmed once the entry is gone. */
  readonly waiting = new Map<string, Delivery>();
  turn: Promise<void> = Promise.resolve();
  /** The last logged reason why deliveries do not get through. */
  heldUp: string | undefined;
  readonly #store: MarkStore;
  #marks: { readonly held: Map<string, Held>; readonly settled: Set<string> } | undefined;
  #isWritten = true;

  constructor(of: { agentId: string; name: string; store: MarkStore }) {
    this.agentId = of.agentId;
    this.name = of.name;
    this.#store = of.store;
  }

  /** The marks are read on first use. If that fails, the next use tries again. */
  get #known() {
    if (this.#marks !== undefined) return this.#marks;
    const marks = this.#store.read(this.agentId);
    this.#marks = { held: new Map(Object.entries(marks?.held ?? {})), settled: new Set(marks?.settled) };
    return this.#marks;
  }

  isSettled = (msgId: string): boolean => this.#known.settled.has(msgId);
  entryOf = (msgId: string): Held | undefined => this.#known.held.get(msgId);

  /**
   * The first delivery that is due. Those of connections that have ended are dropped, because they will be sent again.
   */
  next(): Delivery | undefined {
    for (const [msgId, { ended }] of this.due) if (ended.aborted) this.due.delete(msgId);
    return [...this.due.values()].toSorted((one, other) => one.seq - other.seq)[0];
  }

  /** The entries to check next, oldest first. */
  oldest(): readonly Waiting[] {
    for (const [msgId, { ended }] of this.waiting) if (ended.aborted) this.waiting.delete(msgId);
    return [...this.waiting].slice(0, CHECK_BATCH).flatMap(([msgId, delivery]) => {
      const entry = this.entryOf(msgId);
      return entry === undefined ? [] : [{ ...entry, delivery }];
    });
  }

  hold(msgId: string, entry: Held): void {
    this.#known.held.set(msgId, entry);
    this.#isWritten = false;
  }

  /** Forgets entries that nobody will read. Returns the deliveries that must be stored again. */
  release(msgIds: readonly string[]): readonly Delivery[] {
    const deliveries = msgIds.flatMap((msgId) => this.waiting.get(msgId) ?? []);
    for (const msgId of msgIds) {
      this.#known.held.delete(msgId);
      this.waiting.delete(msgId);
    }
    this.#isWritten = false;
    return deliveries;
  }

  settle(msgIds: readonly string[]): void {
    if (msgIds.length === 0) return;
    const { held, settled } = this.#known;
    for (const msgId of msgIds) {
      held.delete(msgId);
      settled.add(msgId);
    }
    for (const msgId of settled) {
      if (settled.size <= REMEMBERED) break;
      settled.delete(msgId);
    }
    this.#isWritten = false;
  }

  /** Writes changed marks to disk. This must happen before they are acted upon. */
  keep(): void {
    if (this.#isWritten) return;
    const { held, settled } = this.#known;
    this.#store.write(this.agentId, { held: Object.fromEntries(held), settled: [...settled] });
    this.#isWritten = true;
  }
}
