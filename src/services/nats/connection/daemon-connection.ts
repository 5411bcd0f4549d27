/**
 * The daemon's connection to the broker. It reconnects by itself, and is the daemon's only source of events about the
 * broker. The daemon numbers the connections that it opens, and each event carries that number, so that events of a
 * replaced connection can be recognized.
 *
 * At every reconnect it logs in with the newest credential for its public key. If that has expired, it does not log in:
 * it reports `credential.expired` and closes for good.
 */
import type { Authenticator, NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../../domain/auth/permissions.ts';
import type { Credential } from '../../credential.ts';
import type { Clock } from '../../ports.ts';
import { measureBandwidth } from './bandwidth.ts';
import { authenticatorOf, connectLasting, type Dial } from './connect.ts';
import { watchOf } from './connection-watch.ts';
import { parseDriverError } from './driver-errors.ts';

export type ConnectionEvent =
  | { type: 'broker.disconnected'; connection: number; at: number }
  | { type: 'broker.reconnected'; connection: number }
  | { type: 'broker.closed'; connection: number; at: number }
  | { type: 'credential.expired'; connection: number; at: number };

/** Supplies the credential with which the connection logs in. */
export interface CredentialProvider {
  /** @throws if the newest credential of this key has expired. */
  freshestOf(publicKey: string): Credential;
  /** Called when the broker rejected this credential as expired. */
  expired(credential: Credential): void;
}

export interface DaemonConnectionOptions {
  readonly clock: Clock;
  readonly pingIntervalMs: number;
  readonly maxPingOut: number;
  /**
   * Supplies the credential for each login. Without it, every login uses the credential with which the connection was
   * opened.
   */
  readonly presenter?: CredentialProvider;
}

export class DaemonConnection {
  readonly number: number;
  readonly inboxPrefix: string;
  readonly #clock: Clock;
  readonly #credentials: CredentialProvider | undefined;
  #connection: NatsConnection | undefined;
  #presented: Credential | undefined;
  #listener: ((news: ConnectionEvent) => void) | undefined;
  /** Events that occurred while there was no listener. */
  #unreported: ConnectionEvent[] = [];

  private constructor(dial: Dial, { clock, presenter }: DaemonConnectionOptions, number: number) {
    this.number = number;
    this.inboxPrefix = dial.credential === undefined ? '_INBOX' : inboxPrefix(dial.credential.publicKey);
    this.#clock = clock;
    this.#credentials = presenter;
  }

  /** Opens a connection that reconnects until it is closed. Rejects with the NATS client's error. */
  static async open(dial: Dial, setting: DaemonConnectionOptions, number: number): Promise<DaemonConnection> {
    const opened = new DaemonConnection(dial, setting, number);
    const { credential } = dial;
    opened.#connection = await connectLasting(dial, {
      ...(credential === undefined ? {} : { authenticator: opened.#authenticator(credential) }),
      reconnectJitter: 100,
      reconnectJitterTLS: 100,
      pingInterval: setting.pingIntervalMs,
      maxPingOut: setting.maxPingOut,
    });
    measureBandwidth(opened.#connection);
    opened.#follow();
    return opened;
  }

  get connection(): NatsConnection {
    if (this.#connection === undefined) throw new Error('the connection is not open yet');
    return this.#connection;
  }

  #authenticator(dialled: Credential): Authenticator {
    return authenticatorOf(() => {
      try {
        this.#presented = this.#credentials?.freshestOf(dialled.publicKey) ?? dialled;
        return this.#presented;
      } catch (error) {
        this.#tellNow('credential.expired');
        throw error;
      }
    });
  }

  isUp(): boolean {
    return watchOf(this.connection).isUp();
  }

  /**
   * Sets the listener, which first gets the events that occurred while there was none. Returns a function that removes
   * it.
   */
  hear(listener: (news: ConnectionEvent) => void): () => void {
    this.#listener = listener;
    for (const news of this.#unreported.splice(0)) listener(news);
    return () => {
      if (this.#listener === listener) this.#listener = undefined;
    };
  }

  #tell(news: ConnectionEvent): void {
    if (this.#listener === undefined) this.#unreported.push(news);
    else this.#listener(news);
  }

  #tellNow(type: 'broker.disconnected' | 'broker.closed' | 'credential.expired'): void {
    this.#tell({ type, connection: this.number, at: this.#clock.now().monotonicMs });
  }

  #follow(): void {
    watchOf(this.connection).hear({
      lost: () => this.#tellNow('broker.disconnected'),
      closed: () => this.#tellNow('broker.closed'),
      reconnected: () => this.#tell({ type: 'broker.reconnected', connection: this.number }),
      error: (error) => {
        if (parseDriverError(error).kind !== 'expired') return;
        if (this.#presented !== undefined) this.#credentials?.expired(this.#presented);
        this.#tellNow('credential.expired');
      },
    });
  }

  close(): Promise<void> {
    return this.connection.close();
  }
}
