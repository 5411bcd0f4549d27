/**
 * The agent's connection. It reconnects forever, until it is closed or the broker permanently refuses the credential.
 * All requests of the agent go through it; while it is down, they fail at once.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { allows, inboxPrefix } from '../domain/auth/permissions.ts';
import { isCluster } from '../domain/servers.ts';
import type { Credential } from '../services/credential.ts';
import { authenticatorOf, connectLasting } from '../services/nats/connection/connect.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { dialError } from '../services/nats/connection/dial-error.ts';
import { ELECTIONS_MS } from '../services/nats/connection/elections.ts';
import { GatedBroker } from '../services/nats/connection/gated-broker.ts';

export interface LinkOptions {
  readonly url: string;
  /** Undefined in open mode. */
  readonly credential?: Credential;
  /** Reads the credential anew. */
  readonly reread?: () => Promise<Credential | undefined>;
  readonly name: string;
  readonly tls?: { readonly caFile?: string; readonly ca?: string };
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
/** A narrowed grant revokes the credential before it writes the next one. So many refusals take at least 15 s. */
const REFUSALS_UNTIL_RENEWED = 60;

interface Credentials {
  /** For the next connection. */
  newest: Credential;
  /** What the broker was last shown. */
  shown: Credential;
}

export class Link {
  readonly connection: NatsConnection;
  readonly broker: GatedBroker;
  /** Known to this agent alone, and the same for its whole lifecycle. Empty in open mode. */
  readonly secret: string;
  /** How long to repeat what is safe to repeat; 0 unless the agent was given several servers. */
  readonly patienceMs: number;
  readonly #listeners = new Set<LinkListener>();
  readonly #credentials: Credentials | undefined;
  readonly #reread: LinkOptions['reread'];
  #renewing: Promise<void> | undefined;

  private constructor(
    connection: NatsConnection,
    { url, credential, reread, timeoutMs }: LinkOptions,
    credentials?: Credentials,
  ) {
    this.#credentials = credentials;
    this.#reread = reread;
    this.connection = connection;
    this.patienceMs = isCluster(url) ? ELECTIONS_MS : 0;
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
      error: () => void this.newestCredential(),
      reconnected: () => void this.#prove(),
      closed: (why) => {
        for (const listener of this.#listeners) listener.closed?.(why);
      },
    });
  }

  /** @throws Plane3Error `broker.unreachable`, `credential.refused` or `tls.untrusted`, with the URL and the reason. */
  static async open(options: LinkOptions): Promise<Link> {
    const { credential, reread } = options;
    const credentials = credential && { newest: credential, shown: credential };
    const authenticator =
      credentials &&
      authenticatorOf(() => {
        credentials.shown = credentials.newest;
        return credentials.shown;
      });
    try {
      const more = { pingInterval: PING_INTERVAL_MS, ...(authenticator && { authenticator }) };
      return new Link(await connectLasting(options, more, reread && REFUSALS_UNTIL_RENEWED), options, credentials);
    } catch (error) {
      throw dialError(options.url, error);
    }
  }

  /** A credential that cannot be read now, or that belongs to another agent, leaves the last one in use. */
  async newestCredential(): Promise<Credential | undefined> {
    const read = await this.#reread?.().catch(() => undefined);
    const credentials = this.#credentials;
    if (read !== undefined && read.publicKey === credentials?.newest.publicKey) credentials.newest = read;
    return credentials?.newest;
  }

  /** Connects again if only a newer credential allows the subject. Undefined if there is nothing to wait for. */
  renewFor(action: 'pub' | 'sub', subject: string): Promise<void> | undefined {
    const isAllowed = (by?: Credential): boolean => allows(by?.claims.nats[action]?.allow ?? [], subject);
    if (this.#reread === undefined || isAllowed(this.#credentials?.shown)) return this.#renewing;
    return this.newestCredential().then((newest) => {
      if (isAllowed(newest) && !isAllowed(this.#credentials?.shown)) this.#renewing ??= this.#reconnect();
      return this.#renewing;
    });
  }

  /** Resolves when the connection is back, or after the request timeout. */
  #reconnect(): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(late);
        stopHearing();
        this.#renewing = undefined;
        resolve();
      };
      const late = setTimeout(done, this.broker.timeoutMs);
      const stopHearing = this.hear({ restored: done, closed: done });
      this.connection.reconnect().catch(done);
    });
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
