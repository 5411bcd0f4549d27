/** Follows the events of a connection, once for all who need them: whether it is up, and which publishes were denied. */
import type { NatsConnection } from '@nats-io/nats-core';
import { isAccountFull } from '../internals/refused-dials.ts';
import { parseDriverError } from './driver-errors.ts';

export interface ConnectionListener {
  /** The connection is down, and the client is reconnecting. */
  lost?(): void;
  /** The connection is back, possibly to another server. */
  reconnected?(): void;
  /** The connection was closed for good. */
  closed?(why: string): void;
  error?(error: Error): void;
}

const DENIALS_KEPT = 64;
const watches = new WeakMap<NatsConnection, ConnectionWatch>();

/** The watch of a connection. It knows what has happened since the first call. */
export function watchOf(connection: NatsConnection): ConnectionWatch {
  const watch = watches.get(connection) ?? new ConnectionWatch(connection);
  watches.set(connection, watch);
  return watch;
}

export class ConnectionWatch {
  readonly #connection: NatsConnection;
  readonly #listeners = new Set<ConnectionListener>();
  readonly #denied: string[] = [];
  #isLost = false;
  #isRefused = false;
  #isFull = false;

  constructor(connection: NatsConnection) {
    this.#connection = connection;
    void this.#follow();
  }

  isUp(): boolean {
    return !this.#isLost && !this.#connection.isClosed();
  }

  /** Whether the broker has refused the credential since the connection was last up. */
  isRefused(): boolean {
    return this.#isRefused;
  }

  /** Whether the broker has refused a reconnect at its limit of connections since the connection was last up. */
  isFull(): boolean {
    return this.#isFull;
  }

  /** @returns A function that removes the listener. */
  hear(listener: ConnectionListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Removes and returns the first of the latest denied publishes that went to one of these subjects. The broker drops a
   * publish without permission, and reports that only as an error of the connection.
   */
  takeDenial(subjects: ReadonlySet<string>): string | undefined {
    const at = this.#denied.findIndex((subject) => subjects.has(subject));
    return at < 0 ? undefined : this.#denied.splice(at, 1)[0];
  }

  async #follow(): Promise<void> {
    const tell = (news: (listener: ConnectionListener) => void): void => [...this.#listeners].forEach(news);
    void this.#connection.closed().then((error) => {
      tell(({ closed }) => closed?.(error instanceof Error ? error.message : 'the connection was closed'));
    });
    for await (const status of this.#connection.status()) {
      if (status.type === 'disconnect' || status.type === 'reconnect') {
        this.#isLost = status.type === 'disconnect';
        this.#isRefused &&= this.#isLost;
        this.#isFull &&= this.#isLost;
        tell(({ lost, reconnected }) => (this.#isLost ? lost : reconnected)?.());
      } else if (status.type === 'error') {
        const { error } = status;
        const failure = parseDriverError(error);
        this.#isRefused ||= failure.kind === 'unauthorized' || /authentication revoked/i.test(error.message);
        this.#isFull ||= isAccountFull(error);
        if (failure.kind === 'denied' && failure.operation === 'publish') this.#denied.push(failure.subject);
        if (this.#denied.length > DENIALS_KEPT) this.#denied.shift();
        tell((listener) => listener.error?.(error));
      }
    }
  }
}
