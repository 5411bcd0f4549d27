/** The copies that one member has and has not confirmed yet. */
import type { HeldCopy } from '../ports.ts';

export type HowSettled = 'confirmed' | 'terminated';

/** The size of a smaller copy is not remembered: it counts as this. */
const SMALL_BYTES = 512;

export class CopyWindow {
  /** DLV sequence → INBOX sequence of the entry. */
  readonly #entries = new Map<number, number>();
  /** What larger copies have beyond `SMALL_BYTES`, by DLV sequence, and the sum of that. */
  readonly #excess = new Map<number, number>();
  #excessBytes = 0;

  get size(): number {
    return this.#entries.size;
  }
  /** At least the size of the copies. */
  get bytes(): number {
    return this.size * SMALL_BYTES + this.#excessBytes;
  }
  get seqs(): number[] {
    return [...this.#entries.keys()];
  }
  get entrySeqs(): number[] {
    return [...this.#entries.values()];
  }

  add({ seq, entrySeq, bytes }: HeldCopy): void {
    this.#entries.set(seq, entrySeq);
    if (bytes <= SMALL_BYTES) return;
    this.#excess.set(seq, bytes - SMALL_BYTES);
    this.#excessBytes += bytes - SMALL_BYTES;
  }

  /** Returns the sequence of the copy's entry; undefined if the copy is not in the window. */
  remove(seq: number): number | undefined {
    const entrySeq = this.#entries.get(seq);
    this.#entries.delete(seq);
    this.#excessBytes -= this.#excess.get(seq) ?? 0;
    this.#excess.delete(seq);
    return entrySeq;
  }
}
