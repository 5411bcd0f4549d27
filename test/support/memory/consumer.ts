/** One member's durable consumer, with nats-server's order of redelivery (`test/contract/own-copies.contract.ts`). */
import type { Clock, MemberConsumerInfo } from '../../../src/services/ports.ts';
import type { Kept, MemoryStream } from './stream.ts';

export const ACK_WAIT_MS = 60_000;

export interface Delivered extends Kept {
  readonly deliveries: number;
  /** How many copies have never been delivered. */
  readonly behind: number;
}

export class MemoryConsumer {
  readonly #clock: Clock;
  readonly #stream: MemoryStream;
  readonly #filter: string;
  #deliveredTo = 0;
  /** The copies that were delivered and not acknowledged, oldest first. */
  readonly #unconfirmed = new Map<number, { deliveries: number; dueAt: number }>();
  /** Those of them that wait for a pull, in the order in which they come again. */
  readonly #again = new Set<number>();
  readonly #waiting = new Set<() => void>();

  constructor(of: { clock: Clock; stream: MemoryStream; filter: string }) {
    this.#clock = of.clock;
    this.#stream = of.stream;
    this.#filter = of.filter;
  }

  get unconfirmed(): number[] {
    return [...this.#unconfirmed.keys()];
  }

  /** The unconfirmed copies that no pull would get now. */
  get reserved(): number[] {
    return this.unconfirmed.filter((seq) => !this.#again.has(seq) && this.#unconfirmed.get(seq).dueAt > this.#now());
  }

  info(): MemberConsumerInfo {
    const [oldest = this.#deliveredTo + 1] = this.#unconfirmed.keys();
    const { kept, pending } = this.#undelivered(1);
    const unconfirmed = this.#unconfirmed.size;
    return { floor: oldest - 1, deliveredTo: this.#deliveredTo, pending: kept.length + pending, unconfirmed };
  }

  /** Delivers at most `limit` copies: first those that come again, then new ones. */
  take(limit: number): Delivered[] {
    this.#queueDue();
    const again = [...this.#again].slice(0, limit).map((seq) => this.#stream.get(seq));
    const { kept, pending } = this.#undelivered(limit - again.length);
    let behind = kept.length + pending;
    return [...again, ...kept].map((copy) => {
      const deliveries = (this.#unconfirmed.get(copy.seq)?.deliveries ?? 0) + 1;
      if (deliveries === 1) behind--;
      this.#again.delete(copy.seq);
      this.#unconfirmed.set(copy.seq, { deliveries, dueAt: this.#now() + ACK_WAIT_MS });
      this.#deliveredTo = Math.max(this.#deliveredTo, copy.seq);
      return { ...copy, deliveries, behind };
    });
  }

  /** A pull that waits, and has room for no copy: it ends when there is one. Returns how to cancel it. */
  wait(ended: () => void): () => void {
    this.#waiting.add(ended);
    this.tick();
    return () => this.#waiting.delete(ended);
  }

  giveBack(seq: number, delayMs: number): void {
    const copy = this.#unconfirmed.get(seq);
    if (copy === undefined) return;
    if (delayMs === 0) this.#again.add(seq);
    else {
      this.#again.delete(seq);
      copy.dueAt = this.#now() + delayMs;
    }
    this.tick();
  }

  extend(seq: number): void {
    const copy = this.#unconfirmed.get(seq);
    if (copy !== undefined) copy.dueAt = this.#now() + ACK_WAIT_MS;
  }

  /** Returns whether the copy was unconfirmed. */
  forget(seq: number): boolean {
    this.#again.delete(seq);
    return this.#unconfirmed.delete(seq);
  }

  /** Ends the waiting pulls if there is a copy. One that comes again has not fitted into them, and goes to the end of the queue. */
  tick(): void {
    if (this.#waiting.size === 0) return;
    this.#queueDue();
    const [next] = this.#again;
    if (next === undefined && this.#undelivered(1).kept.length === 0) return;
    if (this.#again.delete(next)) this.#again.add(next);
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const ended of waiting) ended();
  }

  #queueDue(): void {
    for (const [seq, { dueAt }] of this.#unconfirmed) if (dueAt <= this.#now()) this.#again.add(seq);
    for (const seq of this.#again) if (this.#stream.get(seq) === undefined) this.forget(seq);
  }

  #undelivered(limit: number) {
    return this.#stream.page({ filter: this.#filter, after: this.#deliveredTo, limit });
  }

  #now(): number {
    return this.#clock.now().monotonicMs;
  }
}
