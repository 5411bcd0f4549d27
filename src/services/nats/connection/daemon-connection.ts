/**
 * A connection of the daemon that reconnects, and the only source of events about the broker. Connections are
 * numbered, so that events of a replaced one can be recognized. At every reconnect it presents the newest
 * credential of its key. It never presents an expired one; instead it reports `credential.expired` and closes for
 * good.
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

/** Decides which credential may be presented. */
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
  /** Without it, the credential of the dial is always presented. */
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
  /** Events from the time when nobody listened. */
  #unreported: ConnectionEvent[] = [];

  private constructor(dial: Dial, { clock, presenter }: DaemonConnectionOptions, number: number) {
    this.number = number;
    this.inboxPrefix = dial.credential === undefined ? '_INBOX' : inboxPrefix(dial.credential.publicKey);
    this.#clock = clock;
    this.#credentials = presenter;
  }

  /** Opens a connection that reconnects until it is closed. Rejects with the client's error. */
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

  /** Reports all events from now on, after those that nobody has heard yet. */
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
