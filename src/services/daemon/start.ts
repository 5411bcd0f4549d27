/**
 * The steps of the daemon's start. Each step keeps its result for the next ones, or throws an error that says what
 * is wrong. Nothing is written to the broker before the lease is held.
 */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { accountsIn } from '../../domain/auth/claims.ts';
import { unfitForLease } from '../../domain/daemon/lease.ts';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { refuseOldServer } from '../../domain/launcher/versions.ts';
import { exactName, storeName } from '../../domain/manager/store-proof.ts';
import { areAmong, refuseLogin, splitServers } from '../../domain/servers.ts';
import { bucketStream, buckets } from '../../domain/wire/subjects.ts';
import { recordFor } from '../local/broker/own-record.ts';
import { brokerUrl, readSettings, trustOf } from '../local/broker/saved-settings.ts';
import { fsStore } from '../local/keys/fs-store.ts';
import { credsPath } from '../local/keys/mint.ts';
import { realFolder } from '../local/processes/processes.ts';
import { readIfThere } from '../local/workspace/files.ts';
import { authFolder, brokerFolder, configPath, workspaceRoot } from '../local/workspace/workspace.ts';
import { connectOnce, type Dial } from '../nats/connection/connect.ts';
import { CurrentConnection } from '../nats/connection/current-connection.ts';
import { parseDriverError, unresolvedName, whyOf } from '../nats/connection/driver-errors.ts';
import { fitServer, greetingOf } from '../nats/connection/greeting.ts';
import { readMaxAge } from '../nats/rows/rows.ts';
import { admit, type SweepSource } from '../nats/system/sweep.ts';
import type { Clock, Journal, SecretStore } from '../ports.ts';
import { CredentialKeeper } from './credential-keeper.ts';
import { guardedStore } from './own-store.ts';

export interface StartRequest {
  readonly space: string;
  /** Workspace root. Default: the nearest `.cotal` at or above the working directory. */
  readonly root?: string;
  /** The broker's URL. The start fails if this computer's registry of meshes records a different URL for the space. */
  readonly server?: string;
  readonly tls?: { readonly caFile?: string };
  /** The broker to connect to, if the caller knows it already. This computer's registry of meshes is then not read. */
  readonly broker?: Pick<Dial, 'url' | 'tls'> | undefined;
  /** The path of a file with the daemon's credential. It is used instead of the credential in the secret store. */
  readonly creds?: string;
  /** A secret store that the caller supplies. With it, the daemon needs no workspace root, and ignores the mesh registry. */
  readonly store?: SecretStore;
  readonly numbers: Numbers;
  readonly clock: Clock;
  readonly journal?: Journal;
}

/**
 * Advice for a missing or expired credential. It is appended to the error's message, because a program that embeds the daemon
 * gets only that message when the daemon ends.
 */
const REMEDY = '; "cotal doctor --fix" issues a new one, and so does openManager({ daemon: true }) at each start';
/** The errors that say what is wrong with a credential. */
const OF_CREDENTIALS = ['start.credential', 'credential.unreadable', 'start.unauthorized', 'start.observer'];
const GREETING_MS = 1_000;
const LOCAL_DEFAULT = 'nats://127.0.0.1:4222';

export class Start {
  readonly #asked: StartRequest;
  readonly keeper: CredentialKeeper;
  readonly connections: CurrentConnection;
  #root: string | undefined;
  #store: SecretStore | undefined;
  #broker: Omit<Dial, 'credential'> | undefined;

  constructor(asked: StartRequest) {
    const { clock, numbers, creds = 'delivery.creds' } = asked;
    this.#asked = asked;
    this.#store = asked.store;
    this.keeper = new CredentialKeeper({ source: { name: creds, read: () => this.store.read('delivery') }, clock });
    this.connections = new CurrentConnection({ clock, ...numbers, presenter: this.keeper });
  }

  /** The workspace root. Undefined if the caller has supplied its own secret store. */
  get root(): string | undefined {
    return this.#root;
  }
  /** The name of the secret store that the caller has supplied, if it has. */
  get ownStore(): string | undefined {
    const { store } = this.#asked;
    return store && storeName(store.identity());
  }
  get store(): SecretStore {
    return known(this.#store);
  }
  /** The options for connecting to the broker, with the newest credential. Call it anew for every connection. */
  dial(): Dial {
    return { ...this.broker, credential: this.keeper.freshest() };
  }
  /** The options for connecting to the broker, without a credential, for callers that have their own. */
  get broker(): Omit<Dial, 'credential'> {
    return known(this.#broker);
  }

  async findRoot(): Promise<void> {
    const { root, store, space, creds } = this.#asked;
    // Errors quote the path, and go into logs and snapshots. A client's option of the same name does take the text.
    if (creds?.includes('-----BEGIN')) {
      throw new Plane3Error('start.credential', { reason: '"creds" takes the path of its file, not its text' });
    }
    if (store === undefined) this.#root = workspaceRoot(root);
    const own = readOnly(store ? guardedStore(store) : fsStore({ root: known(this.#root), space }));
    this.#store = creds === undefined ? own : withCreds(own, creds);
  }

  async readCredential(): Promise<void> {
    const { space, creds } = this.#asked;
    const root = creds === undefined ? this.#root : undefined;
    const mesh = root === undefined || existsSync(credsPath(root, space, 'delivery')) ? undefined : readSettings(root);
    if (mesh?.mode === 'open') throw new Plane3Error('start.open-mesh', { space });
    if (mesh?.spaces[space] !== undefined) {
      throw new Plane3Error('start.credential', {
        reason: `delivery.creds is missing; "cotal down" removes it${REMEDY}`,
      });
    }
    await this.keeper.begin().catch((error: unknown) => {
      const hasKeys = root !== undefined && existsSync(authFolder(root));
      if (!hasKeys || !(error instanceof Plane3Error && error.is('start.credential'))) throw this.#withStore(error);
      throw new Plane3Error('start.credential', { reason: `${error.facts.reason}${REMEDY}` });
    });
  }

  async findBroker(): Promise<void> {
    const { space, server, tls, numbers, broker, journal } = this.#asked;
    const own = { name: 'delivery', timeoutMs: numbers.dialTimeoutMs, journal };
    if (broker !== undefined) {
      this.#broker = { ...broker, ...own };
      return;
    }
    const root = this.#root;
    const record = root === undefined ? undefined : recordFor({ space, root }, server);
    if (record !== undefined && server !== undefined && !areAmong(server, record.url)) {
      throw new Plane3Error('start.server', { input: server, space, recorded: record.url });
    }
    // If this workspace has its own broker, refuse a broker that is registered for another workspace. The other workspace may
    // have been restored from a backup of this one. It would then have the same keys, and its broker would accept our
    // credential.
    if (
      record !== undefined &&
      root !== undefined &&
      server === undefined &&
      existsSync(configPath(root)) &&
      realFolder(record.root) !== realFolder(root)
    ) {
      throw new Plane3Error('place.other-root', { space, recorded: record.root, root });
    }
    const trust = record !== undefined || root === undefined ? record?.tls : trustOf(root, readSettings(root));
    const demanded = tls === undefined ? trust : { ...trust, ...tls };
    this.#broker = {
      url: record?.url ?? server ?? this.#localBroker(),
      ...own,
      ...(demanded === undefined ? {} : { tls: demanded.caFile === undefined ? {} : { caFile: demanded.caFile } }),
    };
  }

  /**
   * The URL to use if none was given or registered. That is the URL of the workspace's own broker. If the workspace has no
   * broker, as when a daemon was given nothing but credentials, it is the specification's default address.
   */
  #localBroker(): string {
    const root = this.#root;
    if (root === undefined || ![brokerFolder(root), authFolder(root)].some(existsSync)) return LOCAL_DEFAULT;
    const saved = readSettings(root);
    if (saved === undefined) throw new Plane3Error('place.no-broker', { root, space: this.#asked.space });
    return brokerUrl(saved);
  }

  /**
   * Checks on a temporary connection that the broker accepts the credential. Also checks that the time after which the lease's
   * bucket expires its rows fits the daemon's settings for the lease.
   */
  async reachBroker(): Promise<void> {
    const { space, numbers } = this.#asked;
    const bucket = bucketStream(buckets(space).delivery);
    const { maxAgeMs, hasJetStream, info } = await this.#dialled(async (dial) => {
      const connection = await connectOnce(dial);
      // Read the server's info now, because the client library clears it if the connection is lost.
      const { info } = connection;
      const age = await readMaxAge({ connection, stream: bucket, timeoutMs: numbers.dialTimeoutMs });
      // A cluster node that has shut its own JetStream down forwards requests to the other nodes. So if the bucket's maximum
      // age could be read, JetStream is available, whatever this node's info says.
      const hasJetStream = info?.jetstream === true || typeof age === 'number';
      await connection.close();
      return { maxAgeMs: age, hasJetStream, info };
    });
    const { url } = this.broker;
    if (!hasJetStream) throw new Plane3Error('server.unfit', { url, reason: 'runs without JetStream' });
    refuseOldServer(url, info);
    if (maxAgeMs === 'missing') throw new Plane3Error('start.no-store', { url, space });
    const unfit = maxAgeMs === undefined ? undefined : unfitForLease(maxAgeMs, numbers);
    if (unfit !== undefined)
      throw new Plane3Error('start.layout', { reason: `the lease cannot be held in ${bucket}: ${unfit}` });
  }

  async admitObserver(): Promise<void> {
    await admit(this.sweepSource).catch((error: unknown) => Promise.reject(this.#withStore(error)));
  }

  /** An error about a credential in the caller's store has to name that store: no command of ours can repair it. */
  #withStore(error: unknown): unknown {
    const store = this.#asked.creds === undefined ? this.ownStore : undefined;
    if (store === undefined || !(error instanceof Plane3Error && OF_CREDENTIALS.includes(error.code))) return error;
    return new Plane3Error('start.store', { reason: error.message, store }, { cause: error });
  }

  /**
   * What the daemon needs to find and close other clients' connections on the broker: the secret store, which has the observer
   * and evictor credentials, and the accounts that the daemon's own credential names. `admitObserver` checks them at the start.
   */
  get sweepSource(): SweepSource {
    const { name: _, ...dial } = this.broker;
    const accounts = accountsIn(this.keeper.current.claims);
    return { store: this.store, ownStore: this.ownStore, accounts, dial, nowMs: () => this.#asked.clock.now().wallMs };
  }

  async openEndpoint(): Promise<void> {
    await this.#dialled((dial) => this.connections.open(dial));
  }

  async #dialled<T>(work: (dial: Dial) => Promise<T>): Promise<T> {
    const dial = this.dial();
    try {
      return await work(dial);
    } catch (error) {
      const nameless = unresolvedName(error);
      if (nameless !== undefined) throw new Plane3Error('start.nameless', nameless, { cause: error });
      const { kind } = parseDriverError(error);
      const reason = whyOf(error);
      if (kind === 'unauthorized' || kind === 'expired') {
        const path = this.#asked.creds ?? 'delivery.creds';
        throw this.#withStore(new Plane3Error('start.unauthorized', { url: dial.url, path, reason }, { cause: error }));
      }
      // A nats-server with default limits closes the connection when it gets a credential as large as ours, and so looks
      // unreachable. So check the INFO line with which each server greets a client, and report an unsuitable server as such.
      for (const url of kind === 'timeout' || /tls|certificate/.test(reason)
        ? []
        : splitServers(refuseLogin(dial.url))) {
        const greeting = await greetingOf(url, GREETING_MS);
        if ('line' in greeting) fitServer(url, greeting.line, 'start.unreachable');
      }
      throw new Plane3Error('start.unreachable', { url: dial.url, reason }, { cause: error });
    }
  }

  async close(): Promise<void> {
    await this.connections.close();
  }
}

/** Strips the secret store of its write methods, because the daemon never writes a credential. */
const readOnly = ({ identity, read }: SecretStore): SecretStore => ({ identity, read });

/**
 * Wraps a secret store so that the delivery credential is read from the file at `path`. The wrapper's identity includes that
 * path, because whoever renews the credential has to know about the file.
 */
const withCreds = (store: SecretStore, path: string): SecretStore => ({
  identity: () => ({ kind: 'injected', coordinate: `${exactName(store.identity())} with ${resolve(path)}` }),
  read: async (name) => (name === 'delivery' ? readIfThere(path) : store.read(name)),
});

/**
 * Returns a value that an earlier step of the start has set. If it is missing, the steps ran in the wrong order, which is a
 * bug.
 */
function known<T>(value: T | undefined): T {
  if (value === undefined) throw new Error('a step of the start was taken out of order');
  return value;
}
