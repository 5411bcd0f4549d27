/**
 * The agent's connection. It reconnects forever, until it is closed or the broker permanently refuses the credential.
 * All requests of the agent go through it; while it is down, they fail at once.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../domain/auth/permissions.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { Credential } from '../services/credential.ts';
import { connectLasting } from '../services/nats/connection/connect.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { whyOf } from '../services/nats/connection/driver-errors.ts';
import { GatedBroker } from '../services/nats/connection/gated-broker.ts';

export interface LinkOptions {
  readonly url: string;
  /** Undefined in open mode. */
  readonly credential?: Credential;
  readonly name: string;
  readonly tls?: { readonly caFile?: string };
  /** Timeout of a request, in milliseconds. */
  readonly timeoutMs: number;
}

export interface LinkListener {
  /** The connection is down, and the client is reconnecting. */
  lost?(): void;
  /** The connection is back, possibly to another server, and that server has processed all subscriptions. */
  restored?(): void;
  /** The connection was closed for good. */
  closed?(why: string): void;
}

const PING_INTERVAL_MS = 5_000;

export class Link {
  readonly connection: NatsConnection;
  readonly broker: GatedBroker;
  /** Known to this agent alone, and the same for its whole lifecycle. Empty in open mode. */
  readonly secret: string;
  readonly #listeners = new Set<LinkListener>();

  private constructor(connection: NatsConnection, { credential, timeoutMs }: LinkOptions) {
    this.connection = connection;
    this.secret = credential?.pair.seed ?? '';
    this.broker = new GatedBroker({
      connection,
      inboxPrefix: credential === undefined ? '_INBOX' : inboxPrefix(credential.publicKey),
      timeoutMs,
      gate: () =>
        connection.isClosed() ? 'the connection is closed' : this.isUp() ? undefined : 'the connection is down',
    });
    watchOf(connection).hear({
      lost: () => {
        for (const listener of this.#listeners) listener.lost?.();
      },
      reconnected: () => void this.#prove(),
      closed: (why) => {
        for (const listener of this.#listeners) listener.closed?.(why);
      },
    });
  }

  /** @throws Plane3Error `broker.unreachable` with the URL and the reason. */
  static async open(options: LinkOptions): Promise<Link> {
    try {
      const connection = await connectLasting(options, {
        pingInterval: PING_INTERVAL_MS,
      });
      return new Link(connection, options);
    } catch (error) {
      throw unreachable(options.url, error);
    }
  }

  isUp(): boolean {
    return watchOf(this.connection).isUp();
  }

  hear(listener: LinkListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Waits until the broker has processed the subscriptions that the driver sends again after reconnecting. The broker
   * refuses a subscription before it answers a later ping. If the connection is lost first, the ping is rejected, and
   * the next reconnect checks again.
   */
  async #prove(): Promise<void> {
    try {
      await this.connection.flush();
    } catch {
      return;
    }
    for (const listener of this.#listeners) listener.restored?.();
  }

  /** Resolves when the broker has received everything that was sent, or after the request timeout. */
  async flush(): Promise<void> {
    if (!this.isUp()) return;
    let timer: NodeJS.Timeout | undefined;
    const late = new Promise<void>((resolve) => {
      timer = setTimeout(resolve, this.broker.timeoutMs);
    });
    await Promise.race([this.connection.flush().catch(() => undefined), late]);
    clearTimeout(timer);
  }

  async close(): Promise<void> {
    this.#listeners.clear();
    await this.flush();
    await this.connection.close();
  }
}

/** The error for a connection attempt that failed. */
export function unreachable(url: string, error: unknown): Plane3Error<'broker.unreachable'> {
  return new Plane3Error('broker.unreachable', { url, reason: whyOf(error) }, { cause: error });
}
