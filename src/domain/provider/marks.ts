/**
 * The marks of a bridge: what it keeps on disk about one hosted agent's entries, by message id. Sequences do not identify
 * messages: the plane uses them again after its database was restored from a backup.
 */

/** An entry in the space. Marks of version 2 have only `entrySeq` and `member`. */
export interface Held {
  readonly entrySeq: number;
  /** Key of the lifecycle that the entry is for. */
  readonly member: string;
  /** The id of a witness that was stored behind the entry. */
  readonly witness?: string | undefined;
  /** The number of the delivery. */
  readonly seq?: number | undefined;
  /** The revision of the last grant under which the entry was there and could be read. */
  readonly revision?: number | undefined;
}

export interface BridgeMarks {
  readonly held: Readonly<Record<string, Held>>;
  /** Messages that are settled and may still be repeated, oldest first. */
  readonly settled: readonly string[];
  /** The delivery numbers of messages that may have an entry: the broker's answer to their store is not known. */
  readonly storing?: Readonly<Record<string, number>> | undefined;
}

/** A number is that of a delivery which is about to be stored. */
export type MarkChange = readonly [msgId: string, mark: number | Held | 'settled' | 'released'];

/** What was written is on disk when the call returns. */
export interface MarkStore {
  read(agentId: string): BridgeMarks | undefined;
  write(agentId: string, marks: BridgeMarks): void;
  /** Only after a `write` of this process, and not after a call that has failed. */
  append(agentId: string, changes: readonly MarkChange[]): void;
}

/** Settled messages that are remembered for each agent: more than a socket's window of unacknowledged frames. */
export const REMEMBERED = 4_000;

export class Marks {
  readonly held: Map<string, Held>;
  readonly settled: Set<string>;
  readonly storing: Map<string, number>;

  constructor(stored?: BridgeMarks) {
    this.held = new Map(Object.entries(stored?.held ?? {}));
    this.settled = new Set(stored?.settled);
    this.storing = new Map(Object.entries(stored?.storing ?? {}));
  }

  apply([msgId, mark]: MarkChange): void {
    if (typeof mark === 'number') this.storing.set(msgId, mark);
    else this.storing.delete(msgId);
    if (typeof mark === 'object') this.held.set(msgId, mark);
    else this.held.delete(msgId);
    if (mark === 'settled') this.settled.add(msgId);
    for (const oldest of this.settled) {
      if (this.settled.size <= REMEMBERED) break;
      this.settled.delete(oldest);
    }
  }

  whole(): BridgeMarks {
    const storing = this.storing.size > 0 ? Object.fromEntries(this.storing) : undefined;
    return { held: Object.fromEntries(this.held), settled: [...this.settled], storing };
  }
}
