/**
 * Reads a connection's status events in one place and passes them to listeners. It tracks whether the connection is up,
 * and which publishes the broker has denied.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { isAccountFull } from '../internals/refused-dials.ts';
import { parseDriverError } from './driver-errors.ts';

export interface ConnectionListener {
  /** The connection is down, and the NATS client is reconnecting. */
  lost?(): void;
  /** The connection is back, possibly to another server. */
  reconnected?(): void;
  /** The connection was closed for good. */
  closed?(why: string): void;
  error?(error: Error): void;
}

const DENIALS_KEPT = 64;
const watches = new WeakMap<NatsConnection, ConnectionWatch>();

/** Returns the connection's `ConnectionWatch`. The first call creates it, so it knows nothing of earlier events. */
export function watchOf(connection: NatsConnection): ConnectionWatch {
  const watch = watches.getOrInsertComputed(connection, () => new ConnectionWatch(connection));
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

  /**
   * Whether, since the connection was last up, the broker has refused a reconnect because the account has too many
   * connections.
   */
  isFull(): boolean {
    return this.#isFull;
  }

  /** Adds a listener for the connection's events. Returns a function that removes it. */
  hear(listener: ConnectionListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Checks whether the broker has recently denied a publish to one of these subjects. If so, it returns the subject and
   * forgets that denial (the oldest, if there are several). A publisher has to ask, because the publish itself does not
   * fail: the broker drops the message, and reports the missing permission as an error of the whole connection.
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
