/** Sets up what a fault run needs: a temporary workspace with keys, a broker, and a provisioned space. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { encodeUser } from '@nats-io/jwt';
import type { NatsConnection } from '@nats-io/nats-core';
import { permissionsOf } from '../domain/auth/permissions.ts';
import type { Profile } from '../domain/auth/profiles.ts';
import { messageOf } from '../domain/errors/catalogue.ts';
import { headKey, headSchema } from '../domain/manager/auth-rows.ts';
import { memberKey } from '../domain/names.ts';
import { memberConsumer } from '../domain/wire/layout.ts';
import { readJson } from '../domain/wire/message.ts';
import { bucketStream, buckets, streams } from '../domain/wire/subjects.ts';
import { type AddedAgent, addAgent } from '../manager/lifecycle.ts';
import { type Credential, credsText, newPair, readCreds } from '../services/credential.ts';
import type { Durability } from '../services/local/broker/broker-config.ts';
import { findNatsServer } from '../services/local/broker/nats-binary.ts';
import {
  accountsOf,
  type OperatorKeys,
  operatorKeys,
  planeOf,
  type SpaceKeys,
  spaceKeys,
} from '../services/local/keys/auth-store.ts';
import { credsPath, keepCreds, mint } from '../services/local/keys/mint.ts';
import { connectLasting, connectOnce } from '../services/nats/connection/connect.ts';
import { patiently } from '../services/nats/connection/retry.ts';
import { readGuardedRow, writeRow } from '../services/nats/rows/rows.ts';
import { provision } from '../services/nats/streams/provision.ts';
import { Brokers } from './brokers.ts';
import type { StepOf } from './schedule.ts';

export const SPACE = 'torture';
export const MANAGER = 'local.manager';
/** Subject prefix under which the broker republishes everything that it stores. */
export const AUDIT = 'audit';
/** Time limit for each step of the setup, on a busy machine. */
const TIMEOUT_MS = 60_000;
/** Time limit for a request. Requests sent during a leader election are never answered and must be sent again. */
const ANSWER_MS = 10_000;

export interface TortureMeshOptions {
  readonly folder: string;
  readonly servers: number;
  readonly durability: Durability;
  readonly leaseTtlMs: number;
  /** How long a member may take to confirm a copy before the broker redelivers it. */
  readonly ackWaitMs: number;
  readonly diskMiB?: number;
  /** Whether daemons and agents may move to another server. */
  readonly clientsMove?: boolean;
}

export class TortureMesh {
  readonly root: string;
  readonly replicas: number;
  readonly version: string;
  readonly brokers: Brokers;
  readonly #keys: { operator: OperatorKeys; space: SpaceKeys };
  readonly #ackWaitMs: number;
  readonly #open = new Map<string, Promise<NatsConnection>>();
  /** Public key of the manager's connection. Its replies arrive under this key. */
  managerKey = '';

  private constructor(of: {
    root: string;
    brokers: Brokers;
    version: string;
    keys: { operator: OperatorKeys; space: SpaceKeys };
    options: TortureMeshOptions;
  }) {
    this.root = of.root;
    this.brokers = of.brokers;
    this.version = of.version;
    this.#keys = of.keys;
    this.replicas = of.options.servers === 1 ? 1 : 3;
    this.#ackWaitMs = of.options.ackWaitMs;
  }

  static async make(options: TortureMeshOptions): Promise<TortureMesh> {
    const { folder, servers, durability, leaseTtlMs, diskMiB, clientsMove } = options;
    const root = join(folder, 'root');
    mkdirSync(root, { recursive: true, mode: 0o700 });
    const [binary, operator] = await Promise.all([findNatsServer(), operatorKeys({ root, create: true })]);
    const space = await spaceKeys({ root, space: SPACE, create: true });
    const keys = { operator, space };
    const provisioner = await mint(keys, {
      profile: { profile: 'provisioner', space: SPACE },
      name: 'provisioner',
      lifeS: null,
    });
    const brokers = await Brokers.start({
      folder,
      workspace: { root, space: SPACE },
      servers,
      durability,
      binary,
      auth: { operator, spaces: [space] },
      dial: (url) => connectOnce({ url, name: 'torture', credential: provisioner }),
      ...(diskMiB === undefined ? {} : { diskMiB }),
      ...(clientsMove === undefined ? {} : { clientsMove }),
    });
    const mesh = new TortureMesh({ root, brokers, version: binary.version, keys, options });
    try {
      const connection = await dial(brokers.url(), provisioner);
      await provisioned(connection, { leaseTtlMs, replicas: mesh.replicas });
      await connection.close();
      await mesh.#audit();
      for (const name of ['observer', 'evictor'] as const) {
        const profile: Profile =
          name === 'observer' ? { profile: name, accounts: accountsOf(space) } : { profile: name };
        keepCreds(credsPath(root, SPACE, name), await mint(keys, { profile, name: `local.${name}` }));
      }
    } catch (error) {
      await mesh.dispose();
      throw error;
    }
    return mesh;
  }

  /** Makes the broker republish everything that it stores of the daemon's work. */
  async #audit(): Promise<void> {
    const manager = await jetstreamManager(await this.connect('everything'), { checkAPI: false, timeout: ANSWER_MS });
    for (const stream of audited(SPACE)) {
      await untilTaken(`the audit of ${stream}`, async () => {
        const { config } = await manager.streams.info(stream);
        await manager.streams.update(stream, { ...config, republish: { src: '>', dest: `${AUDIT}.${stream}.>` } });
      });
    }
  }

  /** Opens a connection straight to the broker, not through a proxy. It reconnects by itself. */
  connect(who: 'manager' | 'everything'): Promise<NatsConnection> {
    const known = this.#open.getOrInsertComputed(who, () => this.#dial(who));
    return known;
  }
  async #dial(who: 'manager' | 'everything'): Promise<NatsConnection> {
    const profile: Profile = { profile: 'manager', space: SPACE, principal: MANAGER };
    const credential =
      who === 'manager' ? await mint(this.#keys, { profile, name: MANAGER }) : await this.#everything();
    if (who === 'manager') this.managerKey = credential.publicKey;
    return dial(this.brokers.servers.map(({ url }) => url).join(), credential);
  }
  async #everything(): Promise<Credential> {
    const pair = newPair('user');
    const rights = { pub: { allow: ['>'], deny: [] }, sub: { allow: ['>'], deny: [] } };
    const { account, signing } = planeOf(this.#keys.space);
    const jwt = await encodeUser('recorder', pair, account, rights, { signer: signing });
    return readCreds(credsText({ jwt, pair }), '(torture)');
  }

  /** Writes a delivery credential to the daemon's own file, optionally without one right or with a short life. */
  async deliveryCreds(of: { daemon: string; without?: StepOf<'deny'>['right']; lifeS?: number }): Promise<string> {
    const path = join(this.root, `${of.daemon}.creds`);
    const { account, signing } = planeOf(this.#keys.space);
    const pair = newPair('user');
    const rights = permissionsOf({ profile: 'delivery', space: SPACE }, pair.publicKey);
    const publish = rights.publish.filter((line) => of.without === undefined || !DENIED[of.without].includes(line));
    const jwt = await encodeUser(
      'local.delivery',
      pair,
      account,
      { pub: { allow: publish, deny: [] }, sub: { allow: [...rights.subscribe], deny: [] } },
      { signer: signing, exp: Math.floor(Date.now() / 1000) + (of.lifeS ?? 86_400) },
    );
    keepCreds(path, readCreds(credsText({ jwt, pair }), path));
    return path;
  }

  /** Adds an agent, writes its credential to a file, and shortens the ack wait of its durable consumer. */
  async addAgent(
    name: string,
    grants: { read: readonly string[]; post: readonly string[]; direct?: boolean },
  ): Promise<AddedAgent & { creds: string }> {
    const connection = await this.connect('manager');
    const by = { managerInstance: 'torture', processEpoch: 1 };
    const added = await untilTaken(`agent ${name}`, async () => {
      try {
        return await addAgent({ connection, keys: this.#keys, name, ...grants, by });
      } catch (error) {
        await freeName(connection, `local.${name}`);
        throw error;
      }
    });
    const creds = credsPath(this.root, SPACE, `agents/${added.principal}`);
    keepCreds(creds, added.credential);
    const manager = await jetstreamManager(await this.connect('everything'), { checkAPI: false, timeout: TIMEOUT_MS });
    const { stream, config } = memberConsumer(SPACE, added.member);
    await manager.consumers.update(stream, config.durable_name, { ack_wait: this.#ackWaitMs * 1_000_000 });
    return { ...added, creds };
  }

  async dispose(): Promise<void> {
    for (const open of this.#open.values()) await open.then((connection) => connection.close()).catch(() => {});
    await this.brokers.dispose();
  }
}

const { inbox, dlv } = streams(SPACE);
const DENIED: Readonly<Record<StepOf<'deny'>['right'], readonly string[]>> = {
  entries: [`cotal.${SPACE}.dinbox.>`],
  copies: [`cotal.${SPACE}.dlv.>`],
  removal: [inbox, dlv].flatMap((stream) => [`$JS.API.STREAM.PURGE.${stream}`, `$JS.API.STREAM.MSG.DELETE.${stream}`]),
  memberships: [`$KV.${buckets(SPACE).members}.>`],
};

/** The streams whose messages are all recorded in the broker's history. */
export const audited = (space: string): string[] => [
  streams(space).inbox,
  streams(space).dlv,
  bucketStream(buckets(space).members),
  bucketStream(buckets(space).acl),
  bucketStream(buckets(space).delivery),
];

/** A connection that comes back by itself, as those of daemons and agents do. */
const dial = (url: string, credential: Credential): Promise<NatsConnection> =>
  connectLasting(
    { url, name: 'torture', credential },
    { reconnectTimeWait: 100, reconnectJitter: 0, pingInterval: 2_000 },
  );

/**
 * Frees the name of an agent after an addition that failed or was not answered, so that it can be added again. The grant
 * may have been written already, and two grants would make mentions of the name ambiguous.
 */
async function freeName(connection: NatsConnection, principal: string): Promise<void> {
  const row = { connection, bucket: buckets(SPACE).auth, key: headKey(principal) };
  const found = await readGuardedRow(row);
  if (found.kind !== 'found') return;
  const head = headSchema.parse(readJson(found.data));
  const grant = { connection, bucket: buckets(SPACE).acl, key: memberKey({ ...head, uid: head.lifecycleUid }) };
  const buried = await writeRow({ ...grant, value: { retired: true, retiredAt: Date.now(), revision: 1 } });
  if (buried.kind === 'stored')
    await writeRow({ ...row, value: { ...head, state: 'retired' }, expect: found.revision });
}

const provisioned = (connection: NatsConnection, of: { leaseTtlMs: number; replicas: number }): Promise<void> =>
  untilTaken('the space', async () => {
    // A cluster drops requests until it has a leader, and provisioning would wait half a minute for the first.
    await connection.request(`$JS.API.STREAM.INFO.${streams(SPACE).chat}`, '', { timeout: 1_000 });
    const outcome = await provision({ connection, space: SPACE, ...of });
    if (outcome.kind !== 'ready') throw new Error(JSON.stringify(outcome));
  });

/** Repeats work until it succeeds. A new cluster needs a moment until it has a leader and all its servers know it. */
export const untilTaken = <T>(what: string, work: () => Promise<T>): Promise<T> =>
  patiently(TIMEOUT_MS, work, () => true).catch((error: unknown) => {
    throw new Error(`${what}: ${messageOf(error)}`);
  });
