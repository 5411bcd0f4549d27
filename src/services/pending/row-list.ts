/** Some of one member's rows, from which the feed of removals takes those that have left INBOX. */

import type { InboxSeq } from '../ports.ts';
import type { Removed } from './removal-feed.ts';
import { memoryOf, type Row } from './row.ts';

export class RowList {
  /** Of a list that is filled in order: everything up to this sequence was read. */
  readTo: InboxSeq = 0;
  /** A foreign message has no row. */
  readonly #rows = new Map<InboxSeq, Row | undefined>();
  #memory = 0;
  /** For each read in flight, the removals since it began. Its answer may still have their entries. */
  readonly #overtaking = new Set<Removed[]>();
  readonly #onChange: () => void;

  constructor(onChange: () => void = () => {}) {
    this.#onChange = onChange;
  }

  get memory(): number {
    return this.#memory;
  }
  /** In the order in which they were added. */
  get rows(): Row[] {
    return [...this.#rows.values()].filter((row) => row !== undefined);
  }
  /** Including those of foreign messages. */
  get seqs(): InboxSeq[] {
    return [...this.#rows.keys()];
  }

  get(at: InboxSeq): Row | undefined {
    return this.#rows.get(at);
  }

  set(at: InboxSeq, row: Row | undefined): void {
    if (!this.#rows.has(at)) this.#memory += memoryOf(row);
    this.#rows.set(at, row);
    this.#onChange();
  }

  /** Adds the rows of a read that has just begun, except for those that are removed before it ends. */
  async fill<T>(reading: Promise<T>, rowsIn: (read: T) => readonly Row[]): Promise<T> {
    const overtaking: Removed[] = [];
    this.#overtaking.add(overtaking);
    try {
      const read = await reading;
      for (const row of rowsIn(read)) this.set(row.at, row);
      for (const removed of overtaking) this.#apply(removed);
      return read;
    } finally {
      this.#overtaking.delete(overtaking);
    }
  }

  removed(removed: Removed): void {
    for (const overtaking of this.#overtaking) overtaking.push(removed);
    this.#apply(removed);
  }

  delete(seqs: Iterable<InboxSeq>): void {
    for (const at of seqs) {
      if (this.#rows.has(at)) this.#memory -= memoryOf(this.get(at));
      this.#rows.delete(at);
    }
    this.#onChange();
  }

  #apply({ seqs, upTo = 0, channel }: Removed): void {
    const named = seqs ?? this.seqs.filter((at) => at <= upTo);
    this.delete(named.filter((at) => channel === undefined || this.get(at)?.channel === channel));
  }
}
