/**
 * The agent's connection. It reconnects forever, until it is closed or the broker permanently refuses the credential.
 * All requests of the agent go through it; while it is down, they fail at once.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { type ActorRefFrom, waitFor } from 'xstate';
import { allows, inboxPrefix } from '../domain/auth/permissions.ts';
import { isCluster } from '../domain/servers.ts';
import { connectionMachine, type SocketFact } from '../machines/client/connection.machine.ts';
import { ask, listen } from '../services/bind-effects.ts';
import type { Credential } from '../services/credential.ts';
import { authenticatorOf, connectLasting, REFUSALS } from '../services/nats/connection/connect.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { dialError } from '../services/nats/connection/dial-error.ts';
import { isRefusedCredential } from '../services/nats/connection/driver-errors.ts';
import { ELECTIONS_MS } from '../services/nats/connection/elections.ts';
import { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import { NO_DRIVER_PINGS, type Traffic, watchTraffic } from '../services/nats/connection/traffic.ts';
import type { Journal, Silent } from '../services/ports.ts';
import { type CredentialSource, Credentials } from './credentials.ts';

export interface AgentConnectionOptions extends CredentialSource {
  readonly url: string;
  /** Undefined in open mode. */
  readonly credential?: Credential;
  readonly name: string;
  readonly isTimeoutFixed: boolean;
  readonly journal?: Journal;
  readonly tls?: { readonly caFile?: string; readonly ca?: string };
}

export const REFUSED =
  'the broker refuses the credential: the agent was retired or rotated, or its grant was narrowed, or a backup was restored';

export type Connection = ActorRefFrom<typeof connectionMachine>;

export class AgentConnection {
  readonly connection: NatsConnection;
  readonly broker: GatedBroker;
  /** The seed of the agent's key. Only this agent knows it, and it never changes while the agent exists. Empty in open mode. */
  readonly secret: string;
  /**
   * How long to keep retrying an unanswered request that is safe to repeat, in case a cluster of brokers is electing a leader.
   * With a single server this is 0.
   */
  readonly patienceMs: number;
  /** Undefined in open mode. */
  readonly credentials: Credentials | undefined;
  /** Whether the caller has set the timeout, so that no progress extends it. */
  readonly isTimeoutFixed: boolean;
  readonly #traffic: Traffic;
  /** The broker's last refusal, and the credential that it has refused. */
  #refusal: { readonly error: Error; readonly jwt: string } | undefined;
  /** The refusal because of which this client has closed the connection. */
  #closedBy: Error | undefined;
  #actor!: Connection;

  private constructor(
    connection: NatsConnection,
    { url, credential, timeoutMs, isTimeoutFixed }: AgentConnectionOptions,
    credentials?: Credentials,
  ) {
    this.credentials = credentials;
    this.connection = connection;
    this.isTimeoutFixed = isTimeoutFixed;
    this.patienceMs = isCluster(url) ? ELECTIONS_MS : 0;
    this.secret = credential?.pair.seed ?? '';
    this.broker = new GatedBroker({
      connection,
      inboxPrefix: credential === undefined ? '_INBOX' : inboxPrefix(credential.publicKey),
      timeoutMs,
      gate: () =>
        this.isUp() ? undefined : this.causeOf(`the connection is ${connection.isClosed() ? 'closed' : 'down'}`),
    });
    // The first call of `watchOf` starts to track the connection's status. It is made here so that `isUp` misses no change.
    watchOf(connection);
    this.#traffic = watchTraffic(connection);
    void this.broker.roundTrip.measure();
  }

  /** @throws Plane3Error `broker.unreachable`, `broker.full`, `credential.refused` or `tls.untrusted`, with the URL and the reason. */
  static async open(options: AgentConnectionOptions): Promise<AgentConnection> {
    const { credential } = options;
    const credentials = credential && new Credentials(credential, options);
    const authenticator = credentials && authenticatorOf(() => credentials.show());
    let link: AgentConnection | undefined;
    const awaitsRenewal = (): boolean => credentials?.mayChange === true && (link === undefined || !link.#isOverdue);
    try {
      const more = { ...NO_DRIVER_PINGS, ...(authenticator && { authenticator }) };
      link = new AgentConnection(await connectLasting(options, more, REFUSALS, awaitsRenewal), options, credentials);
      return link;
    } catch (error) {
      throw dialError(options.url, error);
    }
  }

  /**
   * Returns the state machine that supervises this connection.
   * @param quiet Resolves when no message is in flight that a reconnect would lose.
   */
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
            error: (error) => void this.#hearError(error, tell),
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
        rereadCredential: ask(async () => {
          const newest = await this.credentials?.newest('refusal');
          return { type: newest?.jwt === this.#refusal?.jwt ? 'credential.unchanged' : 'credential.renewed' };
        }),
      },
      actions: { giveUp: () => this.#giveUp(this.#refusal?.error) },
      delays: { timeout: this.broker.timeoutMs },
    });
  }

  /** Reads the credential again after each error. If it is refused and no new one will ever be issued, the connection is closed. */
  async #hearError(error: Error, tell: (fact: SocketFact) => void): Promise<void> {
    const { credentials, connection } = this;
    if (!credentials?.mayChange) return;
    if (isRefusedCredential(error)) {
      this.#refusal = { error, jwt: credentials.shown.jwt };
      tell({ type: 'credential.refused' });
    }
    await credentials.read();
    if (credentials.isLast && watchOf(connection).isRefused()) this.#giveUp(error);
  }

  /** Whether the broker has refused the credential for so long that the agent must not go on working. */
  get isShutOut(): boolean {
    return this.#actor.getSnapshot().hasTag('shutOut');
  }

  get #isOverdue(): boolean {
    return this.#actor?.getSnapshot().hasTag('overdue') === true;
  }

  #giveUp(refusal: Error | undefined): void {
    this.#closedBy ??= refusal;
    void this.connection.close();
  }

  /** @param actor The running actor of the state machine from `machine()`. */
  attach(actor: Connection): void {
    this.#actor = actor;
  }

  /** Whether the credential `by` allows the subject. By default that is the credential last presented to the broker. */
  allows(action: 'pub' | 'sub', subject: string, by = this.credentials?.shown): boolean {
    return allows(by?.claims.nats[action]?.allow ?? [], subject);
  }

  /**
   * If the current credential does not allow the subject but the newest one does, reconnects with the newest (a "renewal").
   * @returns A promise to await before using the subject, or undefined if there is nothing to wait for.
   */
  renewFor(action: 'pub' | 'sub', subject: string): Promise<unknown> | undefined {
    if (!this.credentials?.mayChange) return undefined;
    if (this.allows(action, subject)) return this.renewed();
    return this.credentials.newest(`${action} ${subject}`).then((newest) => {
      const isWider = this.allows(action, subject, newest) && !this.allows(action, subject);
      if (isWider && this.#actor.getSnapshot().status === 'active') this.#actor.send({ type: 'renewal.requested' });
      return this.renewed();
    });
  }

  /**
   * If the agent is reconnecting with a newer credential, returns a promise that resolves when that attempt has ended.
   * Otherwise returns undefined.
   */
  renewed(): Promise<unknown> | undefined {
    const now = this.#actor.getSnapshot();
    if (now.status !== 'active' || !now.hasTag('renewing')) return undefined;
    return waitFor(this.#actor, (later) => !later.hasTag('renewing')).catch(() => {});
  }

  /**
   * Returns the request's result. If the connection goes down first, returns `silent` (no answer) at once, instead of waiting
   * for the request to time out.
   */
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

  /** Explains why the connection is down or closed. Returns `reason` itself unless a more specific cause is known. */
  causeOf(reason: string): string {
    const watch = watchOf(this.connection);
    if (watch.isRefused()) return REFUSED;
    if (watch.isFull()) return `${reason}: this space is at its limit of connections`;
    return this.#closedBy?.message ?? reason;
  }

  isUp(): boolean {
    return watchOf(this.connection).isUp();
  }

  /** Waits until the broker has received all that was sent. Returns false if the connection stalls for the request timeout. */
  async flush(): Promise<boolean> {
    const { timeoutMs } = this.broker;
    return (await this.#traffic.ping(timeoutMs, timeoutMs)) === 'answered';
  }

  /** Like `flush`, but without a timeout, so it outlasts a broker that pauses. Returns false if the connection is or goes down. */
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
