/**
 * One member's *settled* entries, whose copies were confirmed, refused or withdrawn. Each is in the member's window, waits
 * for a purge, or is being removed from INBOX. `schedule.ts` decides when it moves on.
 */
import { isHostedChannel } from '../../../domain/client/addressed.ts';

/** Only the member's state moves entries, because that may change its phase. */
export type SettledView = Omit<SettledEntries, 'add' | 'replace' | 'defer' | 'beginRemoval' | 'endRemoval'>;

const NO_REMOVAL = { seqs: [], slots: 0 };

export class SettledEntries {
  /** The entries that take up slots of the member's window. */
  #seqs: number[] = [];
  /** The entries that wait outside of the window for a purge. They precede all others. */
  #waiting: number[] = [];
  #waitingTo = 0;
  /** The entries of the removal in flight, and how many of them take up slots. */
  #removing: { readonly seqs: readonly number[]; readonly slots: number } = NO_REMOVAL;
  /** The entries that are, or may be, of hosted messages. */
  readonly #hosted = new Set<number>();
  /** The entries that a flush wants removed (`flush.ts`). */
  #flushed = new Set<number>();

  /** The sequences of the settled entries, except those of the removal in flight. */
  get seqs(): readonly number[] {
    return this.#waiting.length === 0 ? this.#seqs : this.#waiting.concat(this.#seqs);
  }
  /** The same with those of the removal in flight. */
  get all(): readonly number[] {
    return this.#removing.seqs.concat(this.seqs);
  }
  get count(): number {
    return this.#waiting.length + this.#seqs.length + this.#removing.seqs.length;
  }
  /** How many slots of the window the entries take up. */
  get slots(): number {
    return this.#seqs.length + this.#removing.slots;
  }
  /** The same without those of the removal in flight. */
  get inWindow(): number {
    return this.#seqs.length;
  }
  /** How many entries wait for a purge that has not begun. */
  get waiting(): number {
    return this.#waiting.length;
  }
  /** The sequence of the last entry that waits for a purge, or 0. The member has no pending entry up to there. */
  get waitingTo(): number {
    return this.#waitingTo;
  }
  get isRemoving(): boolean {
    return this.#removing.seqs.length > 0;
  }
  get isFlushing(): boolean {
    return this.#flushed.size > 0;
  }
  get mayHaveHosted(): boolean {
    return this.#hosted.size > 0;
  }

  inWindowUpTo(upTo: number): number {
    return this.#seqs.filter((seq) => seq <= upTo).length;
  }

  add(seq: number, channel?: string): void {
    this.#seqs.push(seq);
    if (channel === undefined || isHostedChannel(channel)) this.#hosted.add(seq);
  }

  flush(): void {
    this.#flushed = new Set(this.all);
  }

  replace(seqs: readonly number[]): void {
    this.#seqs = [...seqs];
    this.#waiting = [];
    this.#waitingTo = 0;
    this.#forgetRemoved();
  }

  /** Lets the entries up to this sequence wait for a purge. */
  defer(upTo: number): void {
    const front = this.#seqs.filter((seq) => seq <= upTo);
    this.#seqs = this.#seqs.filter((seq) => seq > upTo);
    for (const seq of front) {
      this.#waiting.push(seq);
      this.#waitingTo = Math.max(this.#waitingTo, seq);
    }
  }

  beginRemoval(isTaken: (seq: number) => boolean): number[] {
    const taken = this.seqs.filter(isTaken);
    this.#removing = { seqs: taken, slots: this.#seqs.filter(isTaken).length };
    this.#seqs = this.#seqs.filter((seq) => !isTaken(seq));
    this.#waiting = this.#waiting.filter((seq) => !isTaken(seq));
    return taken;
  }

  /**
   * Ends the removal in flight.
   * @param left The entries that may still be in INBOX. They are removed again later.
   */
  endRemoval(left: readonly number[]): void {
    this.#seqs = [...left.filter((seq) => seq > this.#waitingTo), ...this.#seqs];
    this.#waiting = [...left.filter((seq) => seq <= this.#waitingTo), ...this.#waiting];
    if (this.#waiting.length === 0) this.#waitingTo = 0;
    this.#removing = NO_REMOVAL;
    this.#forgetRemoved();
  }

  #forgetRemoved(): void {
    if (this.#hosted.size + this.#flushed.size === 0) return;
    const left = new Set(this.all);
    for (const seqs of [this.#hosted, this.#flushed]) {
      for (const seq of seqs) if (!left.has(seq)) seqs.delete(seq);
    }
  }
}
