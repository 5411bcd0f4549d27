/**
 * Limits how many writes of one kind are in flight; that limit is the *window*. With strict durability, the broker
 * syncs writes to disk one after the other. Any more writes than are needed to cover the network's latency only queue
 * in the broker, where they delay everybody else's. Like TCP's congestion window, this one doubles after a round trip
 * of quick answers, and halves after a round trip of late ones.
 */
import type { RoundTrip } from './round-trip.ts';

/** The smallest, initial and largest size of the window. `first` applies if the network has no noticeable latency. */
export const WRITES = { least: 2, first: 4, most: 128 } as const;
/**
 * The initial window doubles for every 12 ms of network latency, so from 60 ms on it begins at its largest. At a low
 * latency it begins small, because it then grows quickly anyway, and the measured latency is mostly noise.
 */
const DOUBLING_MS = 12;
/**
 * An answer is late if it takes this much longer than a round trip. The network's latency is allowed once more on top,
 * because the round trip to a distant broker may vary by that much.
 */
const QUEUED_MS = 50;

export type Line = Pick<RoundTrip, 'ms' | 'distanceMs' | 'answered' | 'measure'>;

export class WriteWindow {
  readonly #line: Line;
  /** The window's size. It is undefined until an answer has changed the initial size. */
  #size: number | undefined;
  /** How many calls of `sendAll` are running. */
  #senders = 0;

  constructor(line: Line) {
    this.#line = line;
  }

  /**
   * How many writes may be in flight now. The window keeps its size while nothing is written. Starting small again
   * would split each burst of writes into parts, and every part costs the readers of those messages extra requests.
   */
  get size(): number {
    const first = WRITES.first * 2 ** (this.#line.distanceMs / DOUBLING_MS);
    return Math.floor(this.#size ?? Math.min(WRITES.most, first));
  }

  get #lateMs(): number {
    return this.#line.ms + this.#line.distanceMs + QUEUED_MS;
  }

  /**
   * Adjusts the window after the broker has answered a write.
   * @param wasFull Whether the window had no room for a further write.
   */
  answered(sentAt: number, wasFull: boolean): void {
    const [tookMs, size] = [performance.now() - sentAt, this.#size ?? this.size];
    this.#line.answered(tookMs);
    if (wasFull && tookMs > 2 * this.#line.distanceMs + QUEUED_MS) void this.#line.measure();
    if (tookMs > this.#lateMs) this.#size = Math.max(WRITES.least, size - 1 / 2);
    else if (wasFull) this.#size = Math.min(WRITES.most, size + 1);
  }

  /**
   * Sends the items in order, and resolves when none is in flight. Concurrent calls divide the window among themselves, and
   * each may have at least one write in flight, so none waits behind another.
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
