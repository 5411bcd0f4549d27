/** The copies that one member has and has not confirmed yet. */
import type { HeldCopy } from '../../ports.ts';

export type HowSettled = 'confirmed' | 'terminated';

/** A smaller copy counts as this. */
const SMALL_BYTES = 512;

export class CopyWindow {
  /** By DLV sequence. */
  readonly #copies = new Map<number, HeldCopy>();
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

  get(seq: number): HeldCopy | undefined {
    return this.#copies.get(seq);
  }

  add(copy: HeldCopy): void {
    this.remove(copy.seq);
    if (copy.channel !== this.#lastChannel) this.#lastChannel = copy.channel;
    this.#copies.set(copy.seq, { ...copy, channel: this.#lastChannel });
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
