/**
 * The agent's connection. It reconnects forever, until it is closed or the broker permanently refuses the credential.
 * All requests of the agent go through it; while it is down, they fail at once.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { allows, inboxPrefix } from '../domain/auth/permissions.ts';
import { isCluster } from '../domain/servers.ts';
import { connectionMachine, type SocketFact } from '../machines/client/connection.machine.ts';
import { ask, listen } from '../services/bind-effects.ts';
import type { Credential } from '../services/credential.ts';
import { authenticatorOf, connectLasting } from '../services/nats/connection/connect.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { dialError } from '../services/nats/connection/dial-error.ts';
import { ELECTIONS_MS } from '../services/nats/connection/elections.ts';
import { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import { NO_DRIVER_PINGS, trafficOf, watchTraffic } from '../services/nats/connection/traffic.ts';

export interface AgentConnectionOptions {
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

export const REFUSED = 'the broker refuses the credential: the agent was retired or rotated, or its grant was narrowed';

/** A narrowed grant revokes the credential before it writes the next one. So many refusals take at least 15 s. */
const REFUSALS_UNTIL_RENEWED = 60;

interface Credentials {
  /** For the next connection. */
  newest: Credential;
  /** What the broker was last shown. */
  shown: Credential;
}

export class AgentConnection {
  readonly connection: NatsConnection;
  readonly broker: GatedBroker;
  /** Known to this agent alone, and the same for its whole lifecycle. Empty in open mode. */
  readonly secret: string;
  /** How long to repeat what is safe to repeat; 0 unless the agent was given several servers. */
  readonly patienceMs: number;
  readonly #credentials: Credentials | undefined;
  readonly #reread: AgentConnectionOptions['reread'];
  /** Sends a fact to the actor of `machine()`. Undefined while none runs. */
  #tell: ((fact: SocketFact) => void) | undefined;
  /** What calls wait for while the connection is renewed. */
  #renewal: { readonly done: Promise<void>; end(): void } | undefined;
  /** The renewals that are being considered, by action and subject, so that a burst reads the credential once. */
  readonly #checks = new Map<string, Promise<void>>();

  private constructor(
    connection: NatsConnection,
    { url, credential, reread, timeoutMs }: AgentConnectionOptions,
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
        this.isUp() ? undefined : this.causeOf(`the connection is ${connection.isClosed() ? 'closed' : 'down'}`),
    });
    // Starts to follow the connection, so that `isUp` misses nothing.
    watchOf(connection);
    watchTraffic(connection);
  }

  /** @throws Plane3Error `broker.unreachable`, `credential.refused` or `tls.untrusted`, with the URL and the reason. */
  static async open(options: AgentConnectionOptions): Promise<AgentConnection> {
    const { credential, reread } = options;
    const credentials = credential && { newest: credential, shown: credential };
    const authenticator =
      credentials &&
      authenticatorOf(() => {
        credentials.shown = credentials.newest;
        return credentials.shown;
      });
    try {
      const more = { ...NO_DRIVER_PINGS, ...(authenticator && { authenticator }) };
      return new AgentConnection(
        await connectLasting(options, more, reread && REFUSALS_UNTIL_RENEWED),
        options,
        credentials,
      );
    } catch (error) {
      throw dialError(options.url, error);
    }
  }

  /** Waits for a read of the credential, at most for the request timeout. A read that ends later counts for the next call. */
  async newestCredential(): Promise<Credential | undefined> {
    if (this.#reread !== undefined) {
      await new Promise((resolve) => {
        const late = setTimeout(resolve, this.broker.timeoutMs);
        void this.#readCredential().then(() => resolve(clearTimeout(late)));
      });
    }
    return this.#credentials?.newest;
  }

  /** A credential that cannot be read now, or that belongs to another agent, leaves the last one in use. */
  async #readCredential(): Promise<void> {
    const read = await this.#reread?.().catch(() => undefined);
    const credentials = this.#credentials;
    if (read !== undefined && read.publicKey === credentials?.newest.publicKey) credentials.newest = read;
  }

  /** @param quiet Resolves when nothing is on its way that a reconnect would lose. */
  machine(quiet: () => Promise<void>): typeof connectionMachine {
    const { connection } = this;
    return connectionMachine.provide({
      actors: {
        watchSocket: listen((tell) => {
          this.#tell = tell;
          const stopHearing = watchOf(connection).hear({
            lost: () => tell({ type: 'socket.lost' }),
            reconnected: () => tell({ type: 'socket.reconnected' }),
            closed: (reason) => tell({ type: 'socket.closed', reason: this.causeOf(reason) }),
            error: () => void this.#readCredential(),
          });
          return {
            stop: async () => {
              stopHearing();
              this.#tell = undefined;
              this.#renewal?.end();
            },
          };
        }),
        ping: ask(() => connection.flush().then(() => ({ type: 'ping.answered' }))),
        dropSocket: ask(async (_, signal) => {
          await quiet();
          signal.throwIfAborted();
          await connection.reconnect();
          return { type: 'socket.dropped' };
        }),
      },
      actions: { endRenewal: () => this.#renewal?.end() },
    });
  }

  /** Whether the credential that the broker was last shown allows the subject. */
  allows(action: 'pub' | 'sub', subject: string, by = this.#credentials?.shown): boolean {
    return allows(by?.claims.nats[action]?.allow ?? [], subject);
  }

  /**
   * Connects again if only a newer credential allows the subject. Resolves when the connection is back; undefined if there is
   * nothing to wait for. Reading the credential and connecting each get the request timeout.
   */
  renewFor(action: 'pub' | 'sub', subject: string): Promise<void> | undefined {
    if (this.#reread === undefined) return this.#renewal?.done;
    const key = `${action} ${subject}`;
    const begun = this.#checks.get(key);
    if (begun !== undefined) return begun;
    if (this.allows(action, subject)) return this.#renewal?.done;
    const check = this.#renewIfAllowed(action, subject).finally(() => this.#checks.delete(key));
    this.#checks.set(key, check);
    return check;
  }

  async #renewIfAllowed(action: 'pub' | 'sub', subject: string): Promise<void> {
    const newest = await this.newestCredential();
    if (this.allows(action, subject, newest) && !this.allows(action, subject)) this.#renew();
    await this.#renewal?.done;
  }

  #renew(): void {
    if (this.#renewal !== undefined || this.#tell === undefined || this.connection.isClosed()) return;
    let resolve = (): void => {};
    const done = new Promise<void>((resolved) => {
      resolve = resolved;
    });
    const end = (): void => {
      clearTimeout(late);
      this.#renewal = undefined;
      resolve();
    };
    const late = setTimeout(end, this.broker.timeoutMs);
    this.#renewal = { done, end };
    this.#tell({ type: 'renewal.requested' });
  }

  /** Why the connection is down or closed, if more is known than this. */
  causeOf(reason: string): string {
    return watchOf(this.connection).isRefused() ? REFUSED : reason;
  }

  isUp(): boolean {
    return watchOf(this.connection).isUp();
  }

  /** Resolves when the broker has received everything that was sent, or when nothing has moved for the request timeout. */
  async flush(): Promise<void> {
    const { timeoutMs } = this.broker;
    await trafficOf(this.connection)?.ping(timeoutMs, timeoutMs);
  }

  async close(): Promise<void> {
    await this.flush();
    await this.connection.close();
  }
}
