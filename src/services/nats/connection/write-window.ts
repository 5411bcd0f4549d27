/**
 * Limits how many writes of one kind are in flight; that limit is the *window*. With strict durability, the broker
 * syncs writes to disk one after the other. Any more writes than are needed to cover the network's latency only queue
 * in the broker, where they delay everybody else's. Like TCP's congestion window, this one doubles after a round trip
 * of quick answers, and halves after a round trip of late ones.
 */
import type { RoundTrip } from './round-trip.ts';

/**
 * The smallest, initial and largest limit on the number of writes in flight. The initial limit is `first` if the
 * network has no noticeable latency, and higher otherwise.
 */
export const WRITES = { least: 2, first: 4, most: 128 } as const;
/**
 * The initial limit on writes in flight doubles for every 12 ms of network latency, so from 60 ms on it begins at its
 * maximum. At a low latency, a small initial limit is enough: it grows with every round trip, and those are short.
 * Besides, a low measured latency is mostly noise.
 */
const DOUBLING_MS = 12;
/**
 * How long a write may queue in the broker before its answer counts as late, which lowers the limit on writes in
 * flight. An answer is late if it takes longer than the sum of this time, a round trip, and the network's latency. The
 * latency is added because the round trip to a distant broker may vary by that much.
 */
const QUEUED_MS = 50;

export type Line = Pick<RoundTrip, 'ms' | 'distanceMs' | 'answered' | 'measure'>;

export class WriteWindow {
  readonly #line: Line;
  /**
   * The limit on writes in flight. It is undefined while the initial limit applies, until the broker's answers change
   * it.
   */
  #size: number | undefined;
  /** How many calls of `sendAll` are running. */
  #senders = 0;

  constructor(line: Line) {
    this.#line = line;
  }

  /**
   * How many writes may be in flight now. This limit is deliberately not reset while nothing is written. If it were,
   * each burst of writes would begin with a low limit and be stored in several parts, and whoever reads those messages
   * would need extra requests for each part.
   */
  get size(): number {
    const first = WRITES.first * 2 ** (this.#line.distanceMs / DOUBLING_MS);
    return Math.floor(this.#size ?? Math.min(WRITES.most, first));
  }

  get #lateMs(): number {
    return this.#line.ms + this.#line.distanceMs + QUEUED_MS;
  }

  /**
   * Adjusts the limit on writes in flight, after the broker has answered a write. A late answer lowers the limit, and a
   * timely one raises it if `wasFull` is true.
   * @param wasFull Whether the limit was reached, so that no further write could be sent.
   */
  answered(sentAt: number, wasFull: boolean): void {
    const [tookMs, size] = [performance.now() - sentAt, this.#size ?? this.size];
    this.#line.answered(tookMs);
    if (wasFull && tookMs > 2 * this.#line.distanceMs + QUEUED_MS) void this.#line.measure();
    if (tookMs > this.#lateMs) this.#size = Math.max(WRITES.least, size - 1 / 2);
    else if (wasFull) this.#size = Math.min(WRITES.most, size + 1);
  }

  /**
   * Sends the items in order, and resolves when none is in flight. Concurrent calls share the limit on writes in flight
   * equally. Each call may always have one write in flight, so no call waits behind another.
   * @param send Resolves with false if the write has failed. No further item is sent then.
   */
  async sendAll<T>(items: readonly T[], send: (item: T, index: number) => Promise<boolean>): Promise<void> {
    let [next, inFlight] = [0, 0];
    const isFull = (): boolean => inFlight >= this.size / this.#senders;
    this.#senders++;
    try {
      await new Promise<void>((resolve, reject) => {
        const sendOne = async (index: number): Promise<void> => {
          const sentAt = performance.now();
          inFlight++;
          if (await send(items[index] as T, index)) this.answered(sentAt, isFull());
          else next = items.length;
          inFlight--;
          fill();
        };
        const fill = (): void => {
          while (next < items.length && !isFull()) sendOne(next++).catch(reject);
          if (inFlight === 0) resolve();
        };
        fill();
      });
    } finally {
      next = items.length;
      this.#senders--;
    }
  }
}
