/**
 * Holds the daemon's current connection, and replaces it on request. The old connection stays in use until the new one
 * is open, so a failed attempt to connect interrupts nothing.
 */
import type { Stoppable } from '../../ports.ts';
import type { Dial } from './connect.ts';
import { type ConnectionEvent, DaemonConnection, type DaemonConnectionOptions } from './daemon-connection.ts';
import { whyOf } from './driver-errors.ts';

export type NextOutcome =
  | { kind: 'opened'; connection: number; at: number }
  | { kind: 'unreachable'; connection: number; at: number; why: string };

/** How long a replaced connection may take to flush its buffer before it is closed. */
const FLUSH_TIMEOUT_MS = 1_000;

export class CurrentConnection {
  readonly #setting: DaemonConnectionOptions;
  #current: DaemonConnection | undefined;
  #next: DaemonConnection | undefined;
  #count = 0;
  #closed = false;
  #listener: ((news: ConnectionEvent) => void) | undefined;
  #unsubscribe: () => void = () => {};
  readonly #companions = new Map<(resident: DaemonConnection) => Stoppable, Stoppable>();

  constructor(setting: DaemonConnectionOptions) {
    this.#setting = setting;
  }

  get current(): DaemonConnection {
    if (this.#current === undefined) throw new Error('there is no resident connection yet');
    return this.#current;
  }

  isUp(): boolean {
    return this.#current?.isUp() === true;
  }

  /** Opens the first connection. Rejects with the NATS client's error. */
  async open(dial: Dial): Promise<void> {
    this.#current = await DaemonConnection.open(dial, this.#setting, ++this.#count);
    // If `close()` was called while connecting, it had no connection to close yet.
    if (this.#closed) await this.#current.close();
  }

  /**
   * Opens the connection that `moveToNext` will switch to. Connections are numbered, so that their events can be told
   * apart. Each call takes the next number, even if it fails to connect.
   */
  async dialNext(dial: () => Dial): Promise<NextOutcome> {
    this.#leaveNext();
    const connection = ++this.#count;
    const at = () => this.#setting.clock.now().monotonicMs;
    try {
      const next = await DaemonConnection.open(dial(), this.#setting, connection);
      if (this.#closed || connection !== this.#count) {
        void next.close();
        return { kind: 'unreachable', connection, at: at(), why: 'it came too late' };
      }
      this.#next = next;
      return { kind: 'opened', connection, at: at() };
    } catch (error) {
      return { kind: 'unreachable', connection, at: at(), why: whyOf(error) };
    }
  }

  /** Switches to the connection that `dialNext` has opened. The old one is flushed and closed. */
  moveToNext(): void {
    const [old, next] = [this.#current, this.#next];
    if (next === undefined) return;
    this.#current = next;
    this.#next = undefined;
    this.#unsubscribe();
    if (this.#listener !== undefined) this.#unsubscribe = next.hear(this.#listener);
    for (const [guest, stay] of this.#companions) {
      void stay.stop();
      this.#companions.set(guest, settled(guest, next));
    }
    if (old !== undefined) void flushBeforeClose(old).finally(() => old.close());
  }

  #leaveNext(): void {
    void this.#next?.close();
    this.#next = undefined;
  }

  /** Passes the current connection's events to the listener, and goes on doing so when the connection is replaced. */
  hear(listener: (news: ConnectionEvent) => void): Stoppable {
    this.#listener = listener;
    this.#unsubscribe = this.current.hear(listener);
    return {
      stop: async () => {
        this.#listener = undefined;
        this.#unsubscribe();
      },
    };
  }

  /**
   * Runs the setup function `guest` on the current connection. Whenever the connection is replaced, it stops what
   * `guest` has started, and runs it again on the new one.
   */
  accompany(guest: (resident: DaemonConnection) => Stoppable): Stoppable {
    this.#companions.set(guest, guest(this.current));
    return {
      stop: async () => {
        void this.#companions.get(guest)?.stop();
        this.#companions.delete(guest);
      },
    };
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#leaveNext();
    await this.#current?.close();
  }
}

/**
 * Runs the setup function `guest` on a new connection, and ignores any error that it throws. `guest` may throw if the
 * connection is already lost. That needs no handling here, because the connection reports its own loss.
 */
function settled(guest: (resident: DaemonConnection) => Stoppable, resident: DaemonConnection): Stoppable {
  try {
    return guest(resident);
  } catch {
    return { stop: async () => {} };
  }
}

/** Sends what the old connection still has in its buffer, if it is up. */
async function flushBeforeClose(old: DaemonConnection): Promise<void> {
  if (!old.isUp()) return;
  await Promise.race([
    old.connection.flush().catch(() => {}),
    new Promise((resolve) => setTimeout(resolve, FLUSH_TIMEOUT_MS).unref()),
  ]);
}
