/**
 * Lets agents take turns at reading the store. An agent has at most one read in progress, and its next read goes to the end
 * of the queue, so an agent that sends many requests delays only itself. A large read also keeps the daemon's only thread
 * busy. So while other agents are sending requests too, the daemon pauses between the large reads of one agent.
 */
import type { Clock, Pause } from '../ports.ts';

/** How many agents may have a read in progress at the same time. Each read holds a few pages in memory. */
export const READERS_AT_ONCE = 16;
/** After a large read, the same agent's next read is delayed by this many times the duration of the large one. */
const REST_FACTOR = 2;
/**
 * Bounds on the read duration from which the pause before an agent's next read is computed. A read shorter than `least` has
 * delayed nobody, so no pause follows it. A read longer than `most` counts as `most`, because the rest of its time was mainly
 * spent waiting for the broker.
 */
const RESTS_AFTER_MS = { least: 10, most: 100 };
/**
 * A read counts as small if the daemon received at most this many bytes from the broker while it ran. The agent's next read
 * then follows without a pause: if a small read was slow, that is only because the daemon was busy with other work.
 */
const SMALL_BYTES = 65_536;
/**
 * An agent counts as active for this long after its last request. Pauses between reads are made only while another agent is
 * active.
 */
const ACTIVE_MS = 250;

/**
 * Gives up the agent's turn at reading until `awaited` has settled, and then queues for a new turn. The caller must not hold
 * a lock or anything else that another read may wait for, or the two would deadlock.
 */
export type Aside = (awaited: Promise<unknown>) => Promise<unknown>;

export interface TurnPorts {
  readonly clock: Clock;
  readonly pause: Pause;
  /** The total bytes received from the broker so far. If this is left out, every read is treated as large. */
  readonly receivedBytes?: () => number;
}

export interface TurnOptions {
  /**
   * The read is one page of a series. The agent may ask for the next page as soon as it has this one, so the pause after a large
   * read applies even if no other read of the agent is queued yet.
   */
  readonly isPage?: boolean;
  /** It keeps the broker busy with writes, so it counts as large however little it has received. */
  readonly writes?: boolean;
}

export class ReadTurns {
  readonly #clock: Clock;
  readonly #pause: Pause;
  readonly #receivedBytes: (() => number) | undefined;
  /**
   * For each principal, the promise of its last queued read. It resolves with the read's duration, or with 0 if the read was
   * small.
   */
  readonly #last = new Map<string, Promise<number>>();
  readonly #queue: (() => void)[] = [];
  #free = READERS_AT_ONCE;
  /** The last two principals that sent a request, the latest first. */
  #active: { principal: string; at: number }[] = [];

  constructor({ clock, pause, receivedBytes }: TurnPorts) {
    this.#receivedBytes = receivedBytes;
    this.#clock = clock;
    this.#pause = pause;
  }

  /** Records that the principal is active. Call it for every request, not only for reads. */
  noteRequest(principal: string): void {
    const other = this.#active.find((each) => each.principal !== principal);
    this.#active = [{ principal, at: this.#clock.now().monotonicMs }, ...(other === undefined ? [] : [other])];
  }

  /** Runs `read` in the principal's next turn. */
  run(principal: string, read: (aside: Aside) => Promise<void>, options: TurnOptions = {}): Promise<void> {
    let endTurn = (): void => {};
    const inNextTurn = (begin: () => void): void => {
      void this.#queueUp(principal, options, () => {
        const ended = new Promise<void>((end) => {
          endTurn = end;
        });
        begin();
        return ended;
      });
    };
    const aside: Aside = async (awaited) => {
      endTurn();
      await awaited;
      await new Promise<void>(inNextTurn);
    };
    return new Promise<void>((done) => inNextTurn(() => done(read(aside)))).finally(() => endTurn());
  }

  async #queueUp(principal: string, { isPage, writes = false }: TurnOptions, read: () => Promise<void>): Promise<void> {
    const inTurn = (): Promise<number> => this.#inTurn(read, writes);
    const earlier = this.#last.get(principal);
    const rest = (tookMs: number): Promise<void> => this.#rest(principal, tookMs);
    const ended = earlier?.then(rest).then(inTurn, inTurn) ?? inTurn();
    const done = isPage ? ended.then(rest).then(() => 0) : ended;
    this.#last.set(principal, done);
    try {
      await done;
    } finally {
      if (this.#last.get(principal) === done) this.#last.delete(principal);
    }
  }

  async #rest(principal: string, tookMs: number): Promise<void> {
    const other = this.#active.find((each) => each.principal !== principal);
    if (other === undefined || this.#clock.now().monotonicMs - other.at > ACTIVE_MS) return;
    if (tookMs >= RESTS_AFTER_MS.least) await this.#pause(REST_FACTOR * Math.min(tookMs, RESTS_AFTER_MS.most));
  }

  async #inTurn(read: () => Promise<void>, writes: boolean): Promise<number> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((start) => this.#queue.push(start));
    try {
      const began = this.#clock.now().monotonicMs;
      const bytesBefore = this.#receivedBytes?.() ?? 0;
      await read();
      const isSmall = this.#receivedBytes !== undefined && this.#receivedBytes() - bytesBefore <= SMALL_BYTES;
      return isSmall && !writes ? 0 : this.#clock.now().monotonicMs - began;
    } finally {
      const next = this.#queue.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }
}
