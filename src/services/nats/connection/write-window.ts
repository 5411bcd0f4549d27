/**
 * How many writes of one kind may be in flight. A strict broker syncs them one after the other, so those beyond what the line
 * holds only wait there, in front of everybody else's. Like TCP's congestion window, this one doubles in a round trip of
 * quick answers, and halves in one of late answers.
 */
import type { RoundTrip } from './round-trip.ts';

/** `first` is for a broker nearby. */
export const WRITES = { least: 2, first: 4, most: 128 } as const;
/**
 * The first window doubles with each such part of the distance. Nearby, growing takes no time worth saving, and the figure is
 * mostly noise. From 60 ms on, the window begins at its largest.
 */
const DOUBLING_MS = 12;
/** An answer is late if it takes this much longer than a round trip. A far line may also vary by its distance. */
const QUEUED_MS = 50;

export type Line = Pick<RoundTrip, 'ms' | 'distanceMs' | 'answered' | 'measure'>;

export class WriteWindow {
  readonly #line: Line;
  /** Undefined until an answer has changed it. */
  #size: number | undefined;
  /** The calls of `sendAll` that have not ended. */
  #senders = 0;

  constructor(line: Line) {
    this.#line = line;
  }

  /** The window outlasts a pause. Starting small again would split each burst, and every part costs its readers requests. */
  get size(): number {
    const first = WRITES.first * 2 ** (this.#line.distanceMs / DOUBLING_MS);
    return Math.floor(this.#size ?? Math.min(WRITES.most, first));
  }

  get #lateMs(): number {
    return this.#line.ms + this.#line.distanceMs + QUEUED_MS;
  }

  /** @param wasFull Whether the window had no room for a further write. */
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
