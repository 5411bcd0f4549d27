/** Some of one member's summaries, from which the feed of removals takes those that have left INBOX. */

import type { InboxSeq } from '../ports.ts';
import type { Removed } from './removal-feed.ts';
import { memoryOf, type Summary } from './summary.ts';

export class SummaryList {
  /** Of a list that is filled in order: everything up to this sequence was read. */
  readTo: InboxSeq = 0;
  /** A foreign message has no summary. */
  readonly #summaries = new Map<InboxSeq, Summary | undefined>();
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
  get summaries(): Summary[] {
    return [...this.#summaries.values()].filter((summary) => summary !== undefined);
  }
  /** Including those of foreign messages. */
  get seqs(): InboxSeq[] {
    return [...this.#summaries.keys()];
  }

  get(at: InboxSeq): Summary | undefined {
    return this.#summaries.get(at);
  }

  set(at: InboxSeq, summary: Summary | undefined): void {
    if (!this.#summaries.has(at)) this.#memory += memoryOf(summary);
    this.#summaries.set(at, summary);
    this.#onChange();
  }

  /** Adds the summaries of a read that has just begun, except for those that are removed before it ends. */
  async fill<T>(reading: Promise<T>, summariesIn: (read: T) => readonly Summary[]): Promise<T> {
    const overtaking: Removed[] = [];
    this.#overtaking.add(overtaking);
    try {
      const read = await reading;
      for (const summary of summariesIn(read)) this.set(summary.at, summary);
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
      if (this.#summaries.has(at)) this.#memory -= memoryOf(this.get(at));
      this.#summaries.delete(at);
    }
    this.#onChange();
  }

  #apply({ seqs, upTo = 0, channel }: Removed): void {
    const named = seqs ?? this.seqs.filter((at) => at <= upTo);
    this.delete(named.filter((at) => channel === undefined || this.get(at)?.channel === channel));
  }
}
