/** The copies that one member has and has not confirmed yet. */
import type { HeldCopy } from '../../ports.ts';

export type HowSettled = 'confirmed' | 'terminated';

/** A smaller copy counts as this. */
const SMALL_BYTES = 512;
/** The most ranges that a mark stores, to keep it small. */
const MAX_RANGES = 64;

export class CopyWindow {
  /** By DLV sequence. `nth` is the order of adding: a gap in it means that a copy in between was removed. */
  readonly #copies = new Map<number, HeldCopy & { readonly nth: number }>();
  #added = 0;
  #bytes = 0;
  /** Copies of one channel share this string: in V8, a substring keeps the whole text that it was cut from in memory. */
  #lastChannel = '';

  get size(): number {
    return this.#copies.size;
  }
  /** At least the size of the copies. */
  get bytes(): number {
    return this.#bytes;
  }
  get all(): HeldCopy[] {
    return [...this.#copies.values()];
  }
  get seqs(): number[] {
    return [...this.#copies.keys()];
  }
  get entrySeqs(): number[] {
    return this.all.map(({ entrySeq }) => entrySeq);
  }
  /**
   * The INBOX sequences of these copies, as ranges. A range ends where a copy was removed. It can still cover confirmed
   * entries: a recovery forgets the removals, and the oldest ranges may be merged.
   */
  get entryRanges(): [number, number][] {
    const ranges: [number, number][] = [];
    let next = 0;
    for (const { entrySeq, nth } of this.#copies.values()) {
      const last = ranges.at(-1);
      if (last !== undefined && nth === next && entrySeq > last[1]) last[1] = entrySeq;
      else ranges.push([entrySeq, entrySeq]);
      next = nth + 1;
    }
    if (ranges.length <= MAX_RANGES) return ranges;
    const oldest = ranges.splice(0, ranges.length - MAX_RANGES + 1).flat();
    return [[Math.min(...oldest), Math.max(...oldest)], ...ranges];
  }

  get(seq: number): HeldCopy | undefined {
    return this.#copies.get(seq);
  }

  add(copy: HeldCopy): void {
    this.remove(copy.seq);
    if (copy.channel !== this.#lastChannel) this.#lastChannel = copy.channel;
    this.#copies.set(copy.seq, { ...copy, channel: this.#lastChannel, nth: this.#added++ });
    this.#bytes += Math.max(copy.bytes, SMALL_BYTES);
  }

  /** Returns the copy; undefined if it is not in the window. */
  remove(seq: number): HeldCopy | undefined {
    const copy = this.#copies.get(seq);
    if (copy === undefined) return undefined;
    this.#copies.delete(seq);
    this.#bytes -= Math.max(copy.bytes, SMALL_BYTES);
    return copy;
  }
}
