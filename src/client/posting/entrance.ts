/**
 * Tracks the client's calls that may still send a post. Each call takes a ticket before its first `await`. The ticket reserves
 * the post's place in the sending order, and the client's `close()` waits until all tickets have ended.
 */
import { Lines, type Place } from './lines.ts';

export interface Ticket {
  /** After this `performance.now()` time, the call's post is no longer retried, and no longer waits for a connection. */
  readonly deadline: number;
  /** Whether the connection was down when the call was made. */
  readonly wasOffline: boolean;
  /** Reserves a place at the end of this channel's queue. Does nothing if the call already has a place, or has ended. */
  lineUp(channel: string): void;
  /**
   * Returns the place in the queue that was reserved for the call's post. If the call has none, for example because an earlier
   * attempt has used it, this takes a new place at the end of the queue.
   */
  usePlace(channel: string): Place;
  /** Releases the ticket and its place, because the call will post nothing more. */
  end(): void;
}

export interface Entry {
  /** The channel in whose queue the call reserves a place. Undefined if it is not known yet; see `Ticket.lineUp`. */
  readonly channel: string | undefined;
  /** The caller's time limit in milliseconds, if it has set one. */
  readonly waitMs?: number;
}

export interface EntrancePorts {
  mustBeOpen(): void;
  isOffline(): boolean;
}

export class Entrance {
  readonly #setting: EntrancePorts;
  readonly #lines = new Lines();
  readonly #tickets = new Set<Ticket>();
  #emptied: (() => void) | undefined;

  constructor(setting: EntrancePorts) {
    this.#setting = setting;
  }

  /**
   * Runs `call` at once with a new ticket. The ticket ends when the call settles, unless the call ends it earlier.
   * @throws Plane3Error `client.closed` once the client has begun to close.
   */
  async enter<T>({ channel, waitMs }: Entry, call: (ticket: Ticket) => Promise<T>): Promise<T> {
    this.#setting.mustBeOpen();
    const ticket = this.#issue(waitMs);
    if (channel !== undefined) ticket.lineUp(channel);
    try {
      return await call(ticket);
    } finally {
      ticket.end();
    }
  }

  /** Resolves when all tickets have ended. */
  async emptied(): Promise<void> {
    if (this.#tickets.size === 0) return;
    await new Promise<void>((resolve) => {
      this.#emptied = resolve;
    });
  }

  #issue(waitMs: number = Number.POSITIVE_INFINITY): Ticket {
    let place: Place | undefined;
    const ticket: Ticket = {
      deadline: performance.now() + waitMs,
      wasOffline: this.#setting.isOffline(),
      lineUp: (channel) => {
        if (this.#tickets.has(ticket)) place ??= this.#lines.join(channel);
      },
      usePlace: (channel) => {
        const used = place ?? this.#lines.join(channel);
        place = undefined;
        return used;
      },
      end: () => {
        place?.leave();
        place = undefined;
        this.#tickets.delete(ticket);
        if (this.#tickets.size === 0) this.#emptied?.();
      },
    };
    this.#tickets.add(ticket);
    return ticket;
  }
}
