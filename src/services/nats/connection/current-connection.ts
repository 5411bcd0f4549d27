/**
 * Holds the daemon's current connection and replaces it. The new one is opened first and the old one is used until
 * then, so a failed dial costs nothing.
 */
import type { Stoppable } from '../../ports.ts';
import type { Dial } from './connect.ts';
import { type ConnectionEvent, DaemonConnection, type DaemonConnectionOptions } from './daemon-connection.ts';
import { whyOf } from './driver-errors.ts';

export type NextOutcome =
  | { kind: 'opened'; connection: number; at: number }
  | { kind: 'unreachable'; connection: number; at: number; why: string };

/** How long a replaced connection may take to send what it still has. */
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

  /** Opens the first connection. Rejects with the client's error. */
  async open(dial: Dial): Promise<void> {
    this.#current = await DaemonConnection.open(dial, this.#setting, ++this.#count);
    // A stop during the dial found nothing to close.
    if (this.#closed) await this.#current.close();
  }

  /** Opens the next connection, which is used after `moveToNext`. It takes a new number even if the dial fails. */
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

  /** Switches to the next connection. The old one sends what it still has and is closed. */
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

  /** Reports events of the current connection, whichever that is. */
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

  /** Sets something up on the current connection, and again on each one that replaces it. */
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

/** If the connection was lost before the setup, setting up may throw. The connection itself reports the loss. */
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
