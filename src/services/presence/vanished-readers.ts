/** Counts, for each post of one agent, the readers that have *vanished* while running it: their report expired without `ended`. */
import { type Activity, REPORTED_MAX } from '../../domain/wire/reports.ts';

/** Fewer may be chance, such as a deploy and a reboot. */
const SUSPECT_FROM = 3;

type Counter = { count: number };

export class VanishedReaders {
  /** By the sequence of the post. The one that was raised last is at the end. */
  readonly #posts = new Map<number, Counter>();
  /** The counters that each reader has raised. */
  readonly #readers = new Map<string, Counter[]>();
  readonly #mostReaders: number;

  /** @param mostReaders For so many of the latest readers, `undo` works. */
  constructor(mostReaders: number) {
    this.#mostReaders = mostReaders;
  }

  add(reader: string, seqs: readonly number[]): void {
    const raised = seqs.map((seq) => {
      const counter = this.#posts.get(seq) ?? { count: 0 };
      counter.count++;
      this.#posts.delete(seq);
      this.#posts.set(seq, counter);
      return counter;
    });
    this.#readers.set(reader, raised);
    keepLast(this.#posts, REPORTED_MAX);
    keepLast(this.#readers, this.#mostReaders);
  }

  /** The reader was only silent. */
  undo(reader: string): void {
    for (const counter of this.#readers.get(reader) ?? []) counter.count--;
    this.#readers.delete(reader);
  }

  settled(seq: number): void {
    this.#posts.delete(seq);
    if (this.#posts.size === 0) this.#readers.clear();
  }

  /** Concurrent runs die together, so only the pending posts with the highest count are suspects. */
  suspects(isPending: (seq: number) => boolean): Activity['suspects'] {
    const posts = [...this.#posts].filter(([seq, { count }]) => count >= SUSPECT_FROM && isPending(seq));
    if (posts.length === 0) return undefined;
    const vanished = Math.max(...posts.map(([, { count }]) => count));
    const seqs = posts.flatMap(([seq, { count }]) => (count === vanished ? seq : []));
    return { seqs: seqs.sort((a, b) => a - b), vanished };
  }
}

function keepLast(map: Map<unknown, unknown>, most: number): void {
  for (const key of map.keys()) if (map.size > most) map.delete(key);
}
