/**
 * The agent's connection. It reconnects forever, until it is closed or the broker permanently refuses the credential.
 * All requests of the agent go through it; while it is down, they fail at once.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { type ActorRefFrom, waitFor } from 'xstate';
import { allows, inboxPrefix } from '../domain/auth/permissions.ts';
import { isCluster } from '../domain/servers.ts';
import { connectionMachine } from '../machines/client/connection.machine.ts';
import { ask, listen } from '../services/bind-effects.ts';
import type { Credential } from '../services/credential.ts';
import { authenticatorOf, connectLasting, REFUSALS } from '../services/nats/connection/connect.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { dialError } from '../services/nats/connection/dial-error.ts';
import { ELECTIONS_MS } from '../services/nats/connection/elections.ts';
import { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import { NO_DRIVER_PINGS, type Traffic, watchTraffic } from '../services/nats/connection/traffic.ts';
import type { Silent } from '../services/ports.ts';
import { type CredentialSource, Credentials } from './credentials.ts';
import { RenewalWait } from './renewal-wait.ts';

export interface AgentConnectionOptions extends CredentialSource {
  readonly url: string;
  /** Undefined in open mode. */
  readonly credential?: Credential;
  readonly name: string;
  readonly tls?: { readonly caFile?: string; readonly ca?: string };
}

export const REFUSED = 'the broker refuses the credential: the agent was retired or rotated, or its grant was narrowed';

export type Connection = ActorRefFrom<typeof connectionMachine>;

export class AgentConnection {
  readonly connection: NatsConnection;
  readonly broker: GatedBroker;
  /** Known to this agent alone, and the same for its whole lifecycle. Empty in open mode. */
  readonly secret: string;
  /** How long to repeat what is safe to repeat; 0 unless the agent was given several servers. */
  readonly patienceMs: number;
  /** Undefined in open mode. */
  readonly credentials: Credentials | undefined;
  readonly #traffic: Traffic;
  /** Undefined if the credential cannot change. */
  readonly #renewalWait: RenewalWait | undefined;
  #actor!: Connection;

  private constructor(
    connection: NatsConnection,
    { url, credential, timeoutMs }: AgentConnectionOptions,
    credentials?: Credentials,
    renewalWait?: RenewalWait,
  ) {
    this.#renewalWait = renewalWait;
    this.credentials = credentials;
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
    this.#traffic = watchTraffic(connection);
    renewalWait?.follow(connection);
  }

  /** @throws Plane3Error `broker.unreachable`, `broker.full`, `credential.refused` or `tls.untrusted`, with the URL and the reason. */
  static async open(options: AgentConnectionOptions): Promise<AgentConnection> {
    const { credential } = options;
    const credentials = credential && new Credentials(credential, options);
    const authenticator = credentials && authenticatorOf(() => credentials.show());
    const renewalWait = credentials?.mayChange ? new RenewalWait(credentials) : undefined;
    try {
      const more = { ...NO_DRIVER_PINGS, ...(authenticator && { authenticator }) };
      const connection = await connectLasting(options, more, REFUSALS, () => renewalWait?.isPatient === true);
      return new AgentConnection(connection, options, credentials, renewalWait);
    } catch (error) {
      throw dialError(options.url, error);
    }
  }

  /** @param quiet Resolves when nothing is on its way that a reconnect would lose. */
  machine(quiet: () => Promise<void>): typeof connectionMachine {
    const { connection } = this;
    return connectionMachine.provide({
      actors: {
        watchSocket: listen((tell) => {
          const stopDoubting = this.#traffic.onDoubt(() => tell({ type: 'line.doubted' }));
          const stopHearing = watchOf(connection).hear({
            lost: () => tell({ type: 'socket.lost' }),
            reconnected: () => tell({ type: 'socket.reconnected' }),
            closed: (reason) => tell({ type: 'socket.closed', reason: this.causeOf(reason) }),
          });
          return {
            stop: async () => {
              stopHearing();
              stopDoubting();
            },
          };
        }),
        ping: ask(async ({ stillMs }) => ({ type: `ping.${await this.#traffic.ping(stillMs, stillMs)}` as const })),
        settleLine: ask(async () => {
          await quiet();
          await this.flush();
          return { type: 'line.settled' };
        }),
        dropSocket: ask(async () => {
          await connection.reconnect();
          return { type: 'socket.dropped' };
        }),
      },
      delays: { timeout: this.broker.timeoutMs },
    });
  }

  /** @param actor The actor of `machine()`. */
  attach(actor: Connection): void {
    this.#actor = actor;
  }

  /** Whether the credential that the broker was last shown allows the subject. */
  allows(action: 'pub' | 'sub', subject: string, by = this.credentials?.shown): boolean {
    return allows(by?.claims.nats[action]?.allow ?? [], subject);
  }

  /** Asks for a renewal if only a newer credential allows the subject. Undefined if there is nothing to wait for. */
  renewFor(action: 'pub' | 'sub', subject: string): Promise<unknown> | undefined {
    if (!this.credentials?.mayChange) return undefined;
    if (this.allows(action, subject)) return this.renewed();
    return this.credentials.newest(`${action} ${subject}`).then((newest) => {
      const isWider = this.allows(action, subject, newest) && !this.allows(action, subject);
      if (isWider && this.#actor.getSnapshot().status === 'active') this.#actor.send({ type: 'renewal.requested' });
      return this.renewed();
    });
  }

  /** During a renewal: resolves when it has ended, in whatever way. */
  renewed(): Promise<unknown> | undefined {
    const now = this.#actor.getSnapshot();
    if (now.status !== 'active' || !now.hasTag('renewing')) return undefined;
    return waitFor(this.#actor, (later) => !later.hasTag('renewing')).catch(() => {});
  }

  /** The outcome of a request, or silence as soon as the connection is down. The request itself would wait out its timeout. */
  whileUp<T>(request: Promise<T>): Promise<T | Silent> {
    return new Promise((resolve, reject) => {
      const look = (): void => {
        const shut = this.broker.shut();
        if (shut !== undefined) resolve(shut);
      };
      const subscription = this.#actor.subscribe({ next: look, error: look });
      request.finally(() => subscription.unsubscribe()).then(resolve, reject);
    });
  }

  /** Why the connection is down or closed, if more is known than this. */
  causeOf(reason: string): string {
    const watch = watchOf(this.connection);
    if (watch.isRefused()) return REFUSED;
    if (watch.isFull()) return `${reason}: this space is at its limit of connections`;
    return this.#renewalWait?.refusal?.message ?? reason;
  }

  isUp(): boolean {
    return watchOf(this.connection).isUp();
  }

  /** True when the broker has received everything that was sent; false if nothing has moved for the request timeout. */
  async flush(): Promise<boolean> {
    const { timeoutMs } = this.broker;
    return (await this.#traffic.ping(timeoutMs, timeoutMs)) === 'answered';
  }

  /** As `flush`, but it waits for a broker that pauses. False once the connection is down, or was dropped as dead. */
  async flushWhileUp(): Promise<boolean> {
    if (!this.isUp()) return false;
    return this.connection.flush().then(
      () => true,
      () => false,
    );
  }

  async close(): Promise<void> {
    this.credentials?.close();
    await this.flush();
    await this.connection.close();
  }
}
