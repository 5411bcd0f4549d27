/**
 * The steps of `cotal up` that bring up the mesh: settings, broker, store, credentials, and the mesh registry of this
 * machine. Each step succeeds or throws an error that says what is wrong. Nothing that exists is changed silently.
 */

import type { ChildProcess } from 'node:child_process';
import type { NatsConnection } from '@nats-io/nats-core';
import { COMMAND_LIFE_S } from '../domain/auth/profiles.ts';
import type { Numbers } from '../domain/daemon/numbers.ts';
import { messageOf, Plane3Error } from '../domain/errors/catalogue.ts';
import {
  type AskedSettings,
  FREE_PORT,
  type MeshSettings,
  planSettings,
  reachableHost,
  refuseUnfitOptions,
} from '../domain/launcher/mesh-settings.ts';
import { isSame, type RecordedIdentity } from '../domain/launcher/process-record.ts';
import { NATS_SERVER_LEAK_FIXED, refuseOldServer } from '../domain/launcher/versions.ts';
import type { StartFact } from '../machines/launcher/launcher.machine.ts';
import type { Credential } from '../services/credential.ts';
import { keepCertificateValid } from '../services/keys/bind-certificate.ts';
import { advertisedAddresses, saveAdvertised } from '../services/local/broker/advertised.ts';
import { brokerLog, portsOf, startBroker, startError } from '../services/local/broker/broker.ts';
import type { BrokerTls } from '../services/local/broker/broker-config.ts';
import { refuseDeniedStore } from '../services/local/broker/broker-owner.ts';
import { findMesh, recordMeshLocked } from '../services/local/broker/mesh-registry.ts';
import { cotalHome, findNatsServer, type NatsServer } from '../services/local/broker/nats-binary.ts';
import { readSettings, saveSettings, trustOf } from '../services/local/broker/saved-settings.ts';
import {
  accountsOf,
  type MeshKeys,
  meshKeys,
  type OperatorKeys,
  type SpaceKeys,
  spacesOf,
} from '../services/local/keys/auth-store.ts';
import { keepCertificates } from '../services/local/keys/certificates.ts';
import { mint } from '../services/local/keys/mint.ts';
import { checkOwnCertificate } from '../services/local/keys/own-certificate.ts';
import type { StdioMask } from '../services/local/processes/inherited-descriptors.ts';
import { clearStopped, hostOf, recordOther } from '../services/local/processes/process-record.ts';
import { inspectProcess, startOf } from '../services/local/processes/processes.ts';
import { isDenied } from '../services/local/workspace/files.ts';
import { connectOnce } from '../services/nats/connection/connect.ts';
import { dialError } from '../services/nats/connection/dial-error.ts';
import { greetingOf, infoOf } from '../services/nats/connection/greeting.ts';
import { repeated } from '../services/nats/connection/retry.ts';
import { askStoreHealth } from '../services/nats/system/store-health.ts';
import type { Journal } from '../services/ports.ts';
import { refuseOccupied } from './backup/load.ts';
import { endLoadingBroker, preloadBackup } from './backup/preload.ts';
import { StreamLoader } from './backup/stream-loader.ts';
import { brokerOfRoot, refuseStrayBroker } from './broker-of-root.ts';
import { admitServers } from './cluster/admit.ts';
import { forCommand } from './cluster/command-connection.ts';
import { keepCredentials } from './credentials.ts';
import { describeStopped } from './doctor/store-facts.ts';
import { checkClock, keysForBroker, limitOnRunning, shareKeys } from './keys.ts';
import { describeLeaky, isLeakyBroker, type LeakyAgent, leakyByFiles, leakyByGrants } from './leaky-agents.ts';
import { limitStore } from './limit-store.ts';
import { prepareStore } from './prepare-store.ts';
import type { StoreAccess } from './rebuild/store.ts';
import { checkStore, isHidden, othersAwaitingRebuild, type StoreCheck } from './rebuild/store-check.ts';
import { dependantsOf } from './stopper.ts';
import { moveToTwoAccounts, oneAccount } from './two-accounts.ts';

export interface MeshOptions {
  readonly root: string;
  /** The folder of the mesh registry. Default: COTAL_HOME. */
  readonly home?: string | undefined;
  readonly asked: AskedSettings;
  readonly numbers: Numbers;
  readonly journal: Journal;
  /** Receives one short line for each step that takes time. */
  readonly progress: (line: string, done?: number) => void;
  readonly mask?: StdioMask | undefined;
  /** Whether to look for damage in the broker's files before the broker starts. */
  readonly checksStore: boolean;
}

export class Mesh {
  readonly #options: MeshOptions;
  #settings: MeshSettings | undefined;
  /** Undefined in open mode. */
  #keys: MeshKeys | undefined;
  #running: RecordedIdentity | undefined;
  /** The nats-server that COTAL_NATS_SERVER names, once it has been checked. */
  #binary: NatsServer | undefined;
  #url = '';
  #process: ChildProcess | undefined;
  #loader: StreamLoader | undefined;
  #checked: StoreCheck | undefined;

  constructor(options: MeshOptions) {
    this.#options = options;
  }

  get settings(): MeshSettings {
    if (this.#settings === undefined) throw new Error('a step of up was taken out of order');
    return this.#settings;
  }
  /** Undefined if the broker was already running. */
  get brokerProcess(): ChildProcess | undefined {
    return this.#process;
  }
  get url(): string {
    return this.#url;
  }
  /** Whether the check of the files has stopped this space's daemon. Without a broker, that daemon could not release its lease. */
  get hasStoppedDaemon(): boolean {
    return this.#checked?.stoppedDaemons.includes(this.#space) === true;
  }
  get #space(): string {
    return this.#options.asked.space;
  }
  get #tls(): { caFile?: string } | undefined {
    return trustOf(this.#options.root, this.settings);
  }

  /**
   * Combines the options of this command, the saved settings and those of a running broker. Throws if they contradict
   * each other.
   */
  async plan(): Promise<void> {
    const { root, asked } = this.#options;
    await endLoadingBroker({ ...this.#options, space: this.#space });
    refuseStrayBroker(root);
    const kept = readSettings(root);
    this.#running = brokerOfRoot(root);
    const planned = planSettings(asked, kept, this.#running !== undefined);
    if (planned.kind === 'mode') {
      throw new Plane3Error('up.mode', { root, have: planned.have, wanted: planned.wanted });
    }
    if (planned.kind === 'otherwise') {
      const { setting, have, wanted } = planned;
      throw new Plane3Error('up.running-otherwise', { setting, have, wanted });
    }
    const { settings } = planned;
    refuseUnfitOptions(asked, settings);
    await checkClock({ ...this.#options, space: this.#space });
    checkOwnCertificate(settings);
    if (settings.servers !== undefined) this.#options.progress('asking the servers');
    this.#settings = settings.servers ? await admitServers({ root, space: this.#space, settings }) : settings;
    // Remove old stop marks. A mark that appears from now on means that somebody wants to stop this mesh.
    for (const what of ['delivery', 'manager', 'broker'] as const) clearStopped({ root, what, space: this.#space });
    if (settings.servers === undefined) await this.#refuseOldBroker();
    if (planned.settings.mode === 'auth') this.#keys = await meshKeys({ root, space: this.#space, create: true });
  }

  /**
   * Finds the running broker and checks that it answers. If the broker does not know the space yet, adds it. Servers
   * that somebody else runs have pid 0.
   */
  async findBroker(): Promise<{ pid: number } | undefined> {
    if (this.settings.servers !== undefined) {
      this.#url = this.settings.servers.join();
      if (this.#keys !== undefined) await refuseOccupied(this.#access(this.#keys));
      // Their configuration may be older than a space or a revocation.
      await this.#introduce();
      await this.#answered();
      return { pid: 0 };
    }
    const running = this.#running;
    if (running === undefined) return undefined;
    const { root, journal, numbers } = this.#options;
    const log = brokerLog(root, this.#space);
    // An `up` that was killed may have left it while it was still starting.
    const isAlive = (): boolean => isSame(running, inspectProcess(running.pid));
    const look = async (): Promise<string | undefined> => portsOf(root, running.pid);
    const url = await repeated(numbers.launchPatienceMs, look, (found) => found === undefined && isAlive());
    if (!isAlive()) return undefined;
    if (url === undefined) throw new Plane3Error('up.broker-silent', { why: 'its port is not known yet', log });
    const asked = this.settings;
    this.#url = this.#reachable(url);
    this.#settings = { ...asked, port: Number(new URL(url).port) };
    const hasNewNames = this.#options.asked.advertise !== undefined && asked.tls && asked.certificate === undefined;
    if (hasNewNames) await this.#keepCertificates();
    // Without a manager, its certificate may have expired. The broker also loads a new one here.
    (await keepCertificateValid({ root, url: this.#url, journal }))?.stop();
    try {
      await this.#introduce(running.pid);
      await this.#answered();
    } catch (error) {
      // A killed broker closes its port a moment before it is gone.
      if (!(await repeated(EXIT_MS, async () => isAlive(), Boolean))) {
        this.#settings = asked;
        return undefined;
      }
      const isSilent = error instanceof Plane3Error && error.is('keys.unsent');
      throw isSilent ? new Plane3Error('up.broker-silent', { why: error.facts.reason, log }, { cause: error }) : error;
    }
    await this.#takesWrites(running.pid);
    recordOther({ root, what: 'broker', space: this.#space }, running);
    journal.tell('up.adopted', { what: 'nats-server', pid: running.pid });
    return { pid: running.pid };
  }

  async startBroker(signal: AbortSignal, port = this.#firstPort()): Promise<StartFact> {
    const { root, progress } = this.#options;
    refuseDeniedStore(root);
    progress('looking for nats-server');
    const binary = this.#binary ?? (await this.#findBinary());
    const { host, durability, tls, certificate } = this.settings;
    const files: BrokerTls | undefined = tls ? (certificate ?? (await this.#keepCertificates())) : undefined;
    const log = brokerLog(root, this.#space);
    const auth = this.#keys === undefined ? {} : { auth: await this.#accounts(this.#keys) };
    const onSpawn = (pid: number): void =>
      recordOther({ root, what: 'broker', space: this.#space }, { pid, start: startOf(pid) });
    const start = { binary, log, onSpawn, signal, mask: this.#options.mask };
    const loader = this.#openBackup();
    if (loader !== undefined && this.#keys !== undefined)
      await preloadBackup(
        { ...this.#options, space: this.#space, keys: this.#keys, timeoutMs: STORE_MS, start },
        loader,
      );
    if (this.#options.checksStore && 'auth' in auth) {
      this.#checked ??= await checkStore({
        ...this.#options,
        spaces: auth.auth.spaces,
        version: binary.version,
        signal,
      });
    }
    if (signal.aborted) throw new Error('asked to stop');
    progress(`starting nats-server ${binary.version}`);
    const outcome = await startBroker({
      root,
      host,
      port: port === FREE_PORT ? -1 : port,
      durability,
      ...start,
      ...auth,
      ...(files === undefined ? {} : { tls: files }),
      dial: async (url) =>
        this.#dial(this.#reachable(url), await this.#provisioner()).catch((error: unknown) => {
          throw dialError(url, error);
        }),
    });
    switch (outcome.kind) {
      case 'started': {
        this.#url = this.#reachable(outcome.url);
        this.#process = outcome.child;
        this.#settings = { ...this.settings, port: Number(new URL(outcome.url).port) };
        return { type: 'broker.started', pid: outcome.pid };
      }
      case 'port-in-use': {
        this.#running = brokerOfRoot(root);
        const running = await this.findBroker();
        if (running !== undefined) return { type: 'broker.running', ...running };
        if (port !== this.settings.port) return this.startBroker(signal, this.settings.port);
      }
    }
    throw startError(outcome, { host, log });
  }

  /** If a credential file of any space has a pattern that leaks on an older nats-server, that one is too old for this mesh. */
  async #findBinary(): Promise<NatsServer> {
    const { root, progress } = this.#options;
    const findFixed = () => findNatsServer({ progress, need: NATS_SERVER_LEAK_FIXED });
    let leaky: LeakyAgent[];
    try {
      leaky = leakyByFiles(root, spacesOf(root));
    } catch (unreadable) {
      // A file that cannot be read may have such a pattern.
      return findFixed().catch(() => Promise.reject(unreadable));
    }
    if (leaky.length === 0) return findNatsServer({ progress });
    return findFixed().catch((error: unknown) => {
      if (!(error instanceof Plane3Error && error.is('broker.no-binary'))) throw error;
      throw new Plane3Error('up.leaky-grants', { ...error.facts, agents: describeLeaky(leaky, this.#space) });
    });
  }

  /** Undefined if no restore is unfinished. Opening reads the whole backup, so it is done once. */
  #openBackup(): StreamLoader | undefined {
    this.#loader ??= StreamLoader.open({ root: this.#options.root, space: this.#space }, this.#options.progress);
    return this.#loader;
  }

  #keepCertificates(): Promise<BrokerTls> {
    const { root, asked } = this.#options;
    const advertised = (asked.advertise ?? advertisedAddresses(root)).map(({ host }) => host);
    return keepCertificates({ root, host: this.settings.host, advertised });
  }

  /** Of all free ports, the best is the one that surviving daemons and managers still dial. */
  #firstPort(): number {
    const { root } = this.#options;
    const { port } = this.settings;
    if (port !== FREE_PORT) return port;
    const isDialled = dependantsOf(root).length > 0 || this.#isEmbedded('delivery') || this.#isEmbedded('manager');
    return isDialled ? (readSettings(root)?.port ?? port) : port;
  }

  #isEmbedded(what: 'delivery' | 'manager'): boolean {
    return hostOf({ root: this.#options.root, what, space: this.#space }) !== undefined;
  }

  /**
   * Creates the streams and buckets of the space, and rebuilds lost ones. If existing ones differ, this throws and
   * changes nothing. The settings are saved only once they are in effect.
   */
  async provision(): Promise<void> {
    const { root, journal } = this.#options;
    const [space, keys] = [this.#space, this.#keys];
    if (keys !== undefined) {
      if (keys.space.plane === undefined) await this.#refuseOneAccount();
      for (const other of othersAwaitingRebuild({ root, space, journal })) await this.#rebuildOther(other);
      await prepareStore({
        ...this.#options,
        ...this.#access(keys),
        settings: this.settings,
        asked: this.#options.asked.layout,
        openBackup: () => this.#openBackup(),
      });
      await this.#warnOfLeaks(keys).catch((error) => journal.tell('up.unchecked', { reason: messageOf(error) }));
    }
    saveSettings(root, this.settings);
    const { advertise } = this.#options.asked;
    if (advertise !== undefined) saveAdvertised(root, advertise);
    const hasManager = this.#isEmbedded('manager') || this.settings.managers?.[space];
    if (keys !== undefined) await limitStore({ ...this.#access(keys), hasManager }, journal);
  }

  /** Other spaces are judged by their credential files, because their stores may not be loaded yet. */
  async #warnOfLeaks(keys: MeshKeys): Promise<void> {
    const { root, journal, numbers } = this.#options;
    const info = await this.#over(await this.#provisioner(), async ({ info }) => info);
    if (!(await isLeakyBroker(info, numbers.effectTimeoutMs, this.settings.servers))) return;
    const others = spacesOf(root).filter((space) => space !== this.#space);
    const agents = describeLeaky(
      [...(await leakyByGrants(this.#access(keys))), ...leakyByFiles(root, others)],
      this.#space,
    );
    if (agents !== '') journal.tell('up.leaky-grants', { agents, need: NATS_SERVER_LEAK_FIXED });
  }

  /** Only a backup and a restore convert a space on the user's servers, and `backup` needs their address. */
  async #refuseOneAccount(): Promise<never> {
    if (this.settings.servers === undefined) throw oneAccount(this.#space, this.#process ? 'elsewhere' : 'in use');
    saveSettings(this.#options.root, this.settings);
    await this.record();
    throw oneAccount(this.#space, 'own servers');
  }

  /** Rebuilds another space whose files the check has changed. That space keeps its saved settings, whatever this command asks for. */
  async #rebuildOther(space: string): Promise<void> {
    const { root, journal, progress } = this.#options;
    const { chosenLeaseTtlMs: _chosen, ...numbers } = this.#options.numbers;
    const access = this.#access(await meshKeys({ root, space, create: false }));
    await prepareStore({ ...access, settings: this.settings, asked: {}, numbers, journal, progress });
    journal.tell('up.rebuilt-other', { other: space });
  }

  #access(keys: MeshKeys): StoreAccess {
    return { root: this.#options.root, keys, timeoutMs: STORE_MS, dial: (each) => this.#open(each, keys.space.space) };
  }

  /** Issues delivery, observer and evictor credentials as needed. Called again before every start of a daemon. */
  async prepareCredentials(): Promise<void> {
    const { root, journal } = this.#options;
    if (this.#keys !== undefined) await keepCredentials({ root, keys: this.#keys, journal });
  }

  /** Records the mesh on this machine, so that other commands find it. */
  async record(): Promise<void> {
    const { root, journal, home = cotalHome() } = this.#options;
    const space = this.#space;
    const before = findMesh({ space, root, home });
    if (before !== undefined && before.root !== root) {
      journal.tell('up.record-replaced', { space, recorded: before.root, root });
    }
    await recordMeshLocked({
      home,
      record: {
        space,
        root,
        url: this.#url,
        durability: this.settings.durability,
        updatedAt: Date.now(),
        ...(this.#tls === undefined ? {} : { tls: this.#tls }),
        ...(this.#keys === undefined ? {} : { accountKey: this.#keys.space.account.publicKey }),
      },
    }).catch((error: unknown) => {
      if (!isDenied(error)) throw error;
      journal.tell('up.unrecorded', { home, reason: messageOf(error) });
    });
  }

  /** Connects with the permissions of a manager. */
  async connectAs(principal: string): Promise<{ connection: NatsConnection; publicKey: string }> {
    const keys = this.#keys;
    if (keys === undefined) throw new Error('an open mesh has no credentials');
    const credential = await mint(keys, {
      profile: { profile: 'manager', space: this.#space, principal },
      name: principal,
      lifeS: COMMAND_LIFE_S,
    });
    return { connection: await this.#dial(this.#url, credential), publicKey: credential.publicKey };
  }

  async #answered(): Promise<void> {
    await this.#over(await this.#provisioner(), async ({ info }) => refuseOldServer(this.#url, info));
  }

  /** Checks the workspace's running broker, or else the one that COTAL_NATS_SERVER names, before anything is changed. */
  async #refuseOldBroker(): Promise<void> {
    const { root, numbers } = this.#options;
    if (this.#running === undefined && process.env.COTAL_NATS_SERVER) this.#binary = await findNatsServer();
    const listed = this.#running && portsOf(root, this.#running.pid);
    if (listed === undefined) return;
    const url = this.#reachable(listed);
    const greeting = await greetingOf(url, numbers.effectTimeoutMs);
    if ('line' in greeting) refuseOldServer(url, infoOf(greeting.line));
  }

  /** Runs `work` on a temporary connection. */
  async #over<T>(credential: Credential | undefined, work: (connection: NatsConnection) => Promise<T>): Promise<T> {
    const connection = await this.#open(credential);
    try {
      return await work(connection);
    } finally {
      await connection.close();
    }
  }

  /**
   * Throws if an already running broker has stopped a stream: only a restart helps, and `up` does not restart a broker
   * that it did not start. If the state is unknown, `up` continues, because the children have to prove that they serve.
   */
  async #takesWrites(pid: number): Promise<void> {
    const keys = this.#keys;
    if (keys === undefined) return;
    const credential = await mint(keys, { profile: { profile: 'health' }, name: 'local.health' });
    const asked = { account: accountsOf(keys.space).plane, timeoutMs: this.#options.numbers.effectTimeoutMs };
    const health = await this.#over(credential, (connection) => askStoreHealth({ connection, ...asked }));
    if (health.kind === 'unknown') return;
    const stopped = health.stopped.filter((each) => !isHidden({ root: this.#options.root, space: this.#space }, each));
    if (stopped.length > 0) throw new Plane3Error('up.store-stopped', { pid, stopped: describeStopped(stopped) });
  }

  /** Gives a running broker the accounts of the space, merged with those that it has. @param pid If it is the workspace's own. */
  async #introduce(pid?: number): Promise<void> {
    const { root, journal, numbers } = this.#options;
    if (this.#keys === undefined) return;
    const dial = { url: this.#url, timeoutMs: numbers.effectTimeoutMs, ...(this.#tls && { tls: this.#tls }) };
    const limit = limitOnRunning(root, this.#keys.space, pid);
    this.#keys = { ...this.#keys, space: await shareKeys({ root, space: this.#space, journal, dial }, limit) };
  }

  /** The accounts for a broker that is about to start. This is the moment to move spaces that have only one. */
  async #accounts({ operator }: MeshKeys): Promise<{ operator: OperatorKeys; spaces: SpaceKeys[] }> {
    const { root, journal } = this.#options;
    const last = readSettings(root);
    const moved = await Promise.all(spacesOf(root).map((space) => moveToTwoAccounts({ root, space, last, journal })));
    const spaces = await Promise.all(moved.map((keys) => keysForBroker({ root, journal }, keys)));
    this.#keys = await meshKeys({ root, space: this.#space, create: false });
    return { operator, spaces };
  }

  async #provisioner(): Promise<Credential | undefined> {
    const keys = this.#keys;
    if (keys === undefined) return undefined;
    return mint(keys, { profile: { profile: 'provisioner', space: this.#space }, name: 'local.up' });
  }

  async #open(credential: Credential | undefined, space = this.#space): Promise<NatsConnection> {
    return forCommand({ root: this.#options.root, space }, await this.#dial(this.#url, credential));
  }

  #dial(url: string, credential: Credential | undefined): Promise<NatsConnection> {
    return connectOnce({
      url,
      name: 'up',
      timeoutMs: this.#options.numbers.effectTimeoutMs,
      ...(credential === undefined ? {} : { credential }),
      ...(this.#tls === undefined ? {} : { tls: this.#tls }),
    });
  }

  /** The URL from the ports file, with a host that is reachable from this machine. */
  #reachable(url: string): string {
    return `nats://${reachableHost(this.settings.host)}:${new URL(url).port}`;
  }
}

/** How long a broker that did not answer gets to finish exiting. */
const EXIT_MS = 1_000;
/** Time limit of a request to a store that may have just been opened. */
const STORE_MS = 30_000;
