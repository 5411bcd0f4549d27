/**
 * The entries of one member that its lane has not looked at yet, as far as this daemon knows them: from its own writes
 * or from an inventory. Without this list, the broker would have to scan the entries of all other members to find the
 * next one of this member, and repeat that for every member (docs/decisions/inventory.md).
 */
import { inBatches } from '../../domain/wire/batches.ts';
import type { HeldEntry } from '../ports.ts';

/** Entries that are remembered for a lane, in windows. */
const MAX_WINDOWS = 16;

export class Upcoming {
  /** Ascending. Either the entry with its post, or only its sequence; it is then read when it is needed. */
  #entries: (HeldEntry | number)[];
  #knownTo: number;
  /** The lane has looked at everything up to this sequence. */
  #scannedTo = 0;

  /** @param knownTo The list is complete up to this sequence. `Infinity`: it is complete, and new entries are added. */
  constructor(entries: readonly (HeldEntry | number)[] = [], knownTo = 0) {
    this.#entries = [...entries];
    this.#knownTo = knownTo;
  }

  get size(): number {
    return this.#entries.length;
  }
  get seqs(): number[] {
    return this.#entries.map(seqOf);
  }
  /** The size of the posts that it holds. */
  get bytes(): number {
    return this.#entries.reduce<number>((sum, entry) => sum + (typeof entry === 'number' ? 0 : entry.post.length), 0);
  }
  get knownTo(): number {
    return this.#knownTo;
  }
  /** Whether the list has every entry of the member that the lane has not looked at. */
  get isComplete(): boolean {
    return this.#knownTo === Number.POSITIVE_INFINITY;
  }

  /** Whether the lane can hand off all of them without reading the store. */
  get isInMemory(): boolean {
    return this.isComplete && this.#entries.every((entry) => typeof entry !== 'number');
  }

  /**
   * Adds an entry that was stored, unless the lane has looked at it already. If there is no room, the lane has to read
   * this and all later entries from the store.
   */
  add(entry: HeldEntry | number, window: number): void {
    if (!this.isComplete || seqOf(entry) <= this.#scannedTo) return;
    if (this.size < MAX_WINDOWS * window) this.#entries.push(entry);
    else this.close();
  }

  /** Stops adding new entries. The lane has to read them from the store. */
  close(): void {
    this.#knownTo = 0;
  }

  /**
   * The first entries, as far as they are known in the same way: either by sequence, or with their posts and small enough
   * to be handed off in one batch.
   */
  first(limit: number): { posts: HeldEntry[] } | { seqs: number[] } {
    const head = this.#entries.slice(0, limit);
    const other = head.findIndex((entry) => typeof entry !== typeof head[0]);
    const alike = other < 0 ? head : head.slice(0, other);
    const seqs = alike.filter((entry) => typeof entry === 'number');
    if (seqs.length > 0) return { seqs };
    const known = alike.filter((entry) => typeof entry !== 'number');
    const [posts = []] = inBatches(known, limit, ({ post }) => post.length);
    return { posts };
  }

  /** The lane has looked at everything up to this sequence. */
  dropTo(seq: number): void {
    this.#scannedTo = Math.max(this.#scannedTo, seq);
    const beyond = this.#entries.findIndex((entry) => seqOf(entry) > seq);
    this.#entries.splice(0, beyond < 0 ? this.size : beyond);
  }

  /** Keeps the sequences, but not the posts. */
  dropPosts(): void {
    this.#entries = this.seqs;
  }
}

const seqOf = (entry: HeldEntry | number): number => (typeof entry === 'number' ? entry : entry.seq);
