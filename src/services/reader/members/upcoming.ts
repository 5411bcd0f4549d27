/**
 * The entries of one member that no step has looked at yet, as far as this daemon knows them: from its own writes, from
 * the scan, or from a page. Without this list, the broker would have to search the entries of all other members to find
 * the next one of this member, and repeat that for every member (docs/decisions/scan.md).
 */
import type { HeldEntry } from '../../ports.ts';

/** `isHandled`: it has a copy or is settled, so a step only passes it. */
export type LoadedEntry = HeldEntry & { readonly isHandled?: boolean };
/** An entry with its post, or only its sequence; a lane then loads it when it is needed. */
type Listed = LoadedEntry | number;

const seqOf = (entry: Listed): number => (typeof entry === 'number' ? entry : entry.seq);
const bytesOf = (entries: readonly Listed[]): number =>
  entries.reduce<number>((sum, entry) => sum + (typeof entry === 'number' ? 0 : entry.post.length), 0);

export class Upcoming {
  /** Ascending. */
  #entries: Listed[];
  #bytes = 0;
  #last: number;
  #beyond: 'none' | 'some' | 'unknown';

  /**
   * @param last The list covers everything up to this sequence.
   * @param beyond Whether the store has entries above it. Only while it has none are new ones added.
   */
  constructor(beyond: 'none' | 'some' | 'unknown', last = 0, seqs: readonly number[] = []) {
    this.#beyond = beyond;
    this.#last = last;
    this.#entries = [...seqs];
  }

  get size(): number {
    return this.#entries.length;
  }
  /** The size of the posts that it holds. */
  get bytes(): number {
    return this.#bytes;
  }
  get last(): number {
    return this.#last;
  }
  get seqs(): number[] {
    return this.#entries.map(seqOf);
  }
  get isComplete(): boolean {
    return this.#beyond === 'none';
  }
  get hasNext(): boolean {
    return this.size > 0 || this.#beyond === 'some';
  }
  get isNextLoaded(): boolean {
    return typeof this.#entries[0] === 'object';
  }

  /** The writer may tell of an entry that a page has shown already. */
  add(entry: Listed): void {
    if (this.isComplete && seqOf(entry) <= this.#last) return;
    if (!this.isComplete) return this.close();
    this.#last = seqOf(entry);
    this.#entries.push(entry);
    if (typeof entry !== 'number') this.#bytes += entry.post.length;
  }

  /** There are further entries, which have to be searched for. */
  close(): void {
    this.#beyond = 'some';
  }

  /** The first entries, as far as they are loaded. */
  loaded(limit: number): LoadedEntry[] {
    const head = this.#entries.slice(0, limit);
    const end = head.findIndex((entry) => typeof entry === 'number');
    return (end < 0 ? head : head.slice(0, end)) as LoadedEntry[];
  }

  /** The sequences of the first entries, up to the last of them that is not loaded. */
  unloaded(limit: number): number[] {
    const head = this.#entries.slice(0, limit);
    return head.slice(0, head.findLastIndex((entry) => typeof entry === 'number') + 1).map(seqOf);
  }

  /** Puts these entries in place of all up to this sequence. */
  replaceUpTo(seq: number, entries: readonly Listed[] = []): void {
    const beyond = this.#entries.findIndex((entry) => seqOf(entry) > seq);
    const replaced = this.#entries.splice(0, beyond < 0 ? this.size : beyond, ...entries);
    this.#bytes += bytesOf(entries) - bytesOf(replaced);
    this.#last = Math.max(this.#last, seq);
  }

  /** Keeps the sequences, but not the posts. */
  unload(): void {
    if (this.#bytes === 0 && !this.isNextLoaded) return;
    this.#entries = this.seqs;
    this.#bytes = 0;
  }
}
