/** A space's store, opened with the permissions of a daemon and of a manager. Parts of it may be missing. */
import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../domain/auth/permissions.ts';
import type { Profile } from '../../domain/auth/profiles.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Member, readMember } from '../../domain/names.ts';
import { readJson, shaped } from '../../domain/wire/message.ts';
import {
  type AclState,
  aclIn,
  type ChannelRow,
  channelRowSchema,
  type LaneMark,
  laneMarkSchema,
  type MemberRow,
  membershipIn,
} from '../../domain/wire/rows.ts';
import type { StoredMessage } from '../../domain/wire/stored.ts';
import { bucketStream, buckets, keySubject, readMemberRowKey, streams } from '../../domain/wire/subjects.ts';
import type { Credential } from '../../services/credential.ts';
import type { MeshKeys } from '../../services/local/keys/auth-store.ts';
import { mint } from '../../services/local/keys/mint.ts';
import { describeFailure, STREAM_NOT_FOUND } from '../../services/nats/connection/driver-errors.ts';
import { GatedBroker } from '../../services/nats/connection/gated-broker.ts';
import { natsRows } from '../../services/nats/rows/stored-rows.ts';
import { natsCopies } from '../../services/nats/streams/copies.ts';
import { natsEntries } from '../../services/nats/streams/entries.ts';
import { natsPosts } from '../../services/nats/streams/posts.ts';
import { StreamStore } from '../../services/nats/streams/stream-store.ts';
import type { Copies, Entries, Posts, Rows } from '../../services/ports.ts';

export const PRINCIPAL = 'local.up';
const PAGE = 256;

export interface StoreAccess {
  readonly root: string;
  readonly keys: MeshKeys;
  readonly timeoutMs: number;
  dial(credential: Credential): Promise<NatsConnection>;
}

/** @throws Plane3Error `up.store-unread` for any other outcome than `kinds`: nothing is concluded from silence. */
export function must<T extends { kind: string }, K extends T['kind']>(outcome: T, ...kinds: K[]): T & { kind: K } {
  if (kinds.includes(outcome.kind as K)) return outcome as T & { kind: K };
  throw new Plane3Error('up.store-unread', { reason: describeFailure(outcome) });
}

export async function withStore<T>(access: StoreAccess, work: (store: Store) => Promise<T>): Promise<T> {
  const { keys, timeoutMs } = access;
  const { space } = keys.space;
  const connections: NatsConnection[] = [];
  const open = async (profile: Profile): Promise<GatedBroker> => {
    const credential = await mint(keys, { profile, name: PRINCIPAL });
    const connection = await access.dial(credential);
    connections.push(connection);
    return new GatedBroker({
      connection,
      timeoutMs,
      gate: () => undefined,
      inboxPrefix: inboxPrefix(credential.publicKey),
    });
  };
  try {
    const daemon = await open({ profile: 'delivery', space });
    const manager = await open({ profile: 'manager', space, principal: PRINCIPAL });
    return await work(new Store(access, daemon, manager, () => open({ profile: 'provisioner', space })));
  } finally {
    await Promise.all(connections.map((connection) => connection.close()));
  }
}

/** The rows that name members. Checks that follow each other can share one read of them. */
export interface MemberRows {
  readonly memberships: Awaited<ReturnType<Store['memberships']>>;
  readonly marks: Awaited<ReturnType<Store['marks']>>;
}

export class Store {
  readonly root: string;
  readonly space: string;
  readonly keys: MeshKeys;
  readonly daemon: GatedBroker;
  readonly manager: GatedBroker;
  /** Opens the connection that may write the rows of channels. */
  readonly provisioner: () => Promise<GatedBroker>;
  readonly posts: Posts;
  readonly entries: Entries;
  readonly copies: Copies;
  readonly rows: Rows;

  constructor(
    { root, keys }: StoreAccess,
    daemon: GatedBroker,
    manager: GatedBroker,
    provisioner: () => Promise<GatedBroker>,
  ) {
    this.provisioner = provisioner;
    this.root = root;
    this.keys = keys;
    this.space = keys.space.space;
    this.daemon = daemon;
    this.manager = manager;
    const of = { broker: daemon, space: this.space, incarnation: PRINCIPAL };
    this.posts = natsPosts(of);
    this.entries = natsEntries(of);
    this.copies = natsCopies(of);
    this.rows = natsRows(of);
  }

  /** On a cluster, two streams cannot be compared reliably: a node may answer with an older state, and each has its own clock. */
  get isOnCluster(): boolean {
    return this.daemon.connection.info?.cluster !== undefined;
  }

  /** A missing stream has the state of a new one. */
  async state(stream: string): Promise<{ messages: number; last_seq: number }> {
    const info = await this.#info(stream);
    if (info.kind === 'refused' && info.code === String(STREAM_NOT_FOUND)) return { messages: 0, last_seq: 0 };
    return must(info, 'reply').value.state;
  }

  /** Whether the stream has had messages before it was created, or before `lostAt`. False if that cannot be read. */
  async predatesCreation(stream: string, lostAt?: number): Promise<boolean> {
    const info = await this.#info(stream);
    if (info.kind !== 'reply') return false;
    const { created = '', state } = info.value;
    // Agents may post as soon as the stream exists, but nothing removes a message during a rebuild.
    if (state.messages === 0) return state.last_seq > 0 && lostAt === undefined;
    return Date.parse(state.first_ts ?? '') < (lostAt ?? Date.parse(created));
  }

  #info(stream: string): ReturnType<StreamStore['info']> {
    const isAuth = stream === bucketStream(buckets(this.space).auth);
    return new StreamStore(isAuth ? this.manager : this.daemon, stream).info();
  }

  /** @param endsAtDamage Ends without an error if the broker can read none of the remaining messages. */
  async *messages(
    stream: string,
    { from = 0, filter = '>', limit = PAGE, endsAtDamage = false } = {},
  ): AsyncGenerator<StoredMessage> {
    const reader = new StreamStore(this.daemon, stream);
    let { messages: pending } = await this.state(stream);
    for (let after = from; pending > 0;) {
      const read = await reader.page({ filter, after, limit });
      if (endsAtDamage && 'damaged' in read) return;
      const page = must(read, 'read');
      yield* page.messages;
      after = page.messages.at(-1)?.seq ?? after;
      pending = page.pending;
    }
  }

  /** The first readable post of CHAT above this sequence. */
  async postAfter(seq: number): Promise<StoredMessage | undefined> {
    const next = await this.messages(streams(this.space).chat, { from: seq, limit: 1, endsAtDamage: true }).next();
    return next.done ? undefined : next.value;
  }

  /** The rows of a bucket for which `read` has a result. */
  async read<T>(
    name: 'members' | 'acl' | 'lanes' | 'channels',
    read: (key: string, message: StoredMessage) => T | undefined,
  ): Promise<T[]> {
    const bucket = buckets(this.space)[name];
    const rows: T[] = [];
    for await (const message of this.messages(bucketStream(bucket))) {
      const row = read(message.subject.slice(keySubject(bucket, '').length), message);
      if (row !== undefined) rows.push(row);
    }
    return rows;
  }

  channels(): Promise<{ key: string; row: ChannelRow; revision: number; storedAt: number }[]> {
    return this.read('channels', (key, { data, seq, storedAt }) => {
      const row = shaped(channelRowSchema, readJson(data));
      return row && { key, row, revision: seq, storedAt };
    });
  }

  memberships(): Promise<{ channel: string; member: Member; row: MemberRow; revision: number; storedAt: number }[]> {
    return this.read('members', (key, message) => {
      const [address, read] = [readMemberRowKey(key), membershipIn(message)];
      const { seq: revision, storedAt } = message;
      return address && read.kind === 'row' ? { ...address, row: read.row, revision, storedAt } : undefined;
    });
  }

  acls(): Promise<{ member: Member; acl: AclState; storedAt: number }[]> {
    return this.read('acl', (key, message) => {
      const member = readMember(key);
      return member && { member, acl: aclIn(message), storedAt: message.storedAt };
    });
  }

  async memberRows(): Promise<MemberRows> {
    const [memberships, marks] = await Promise.all([this.memberships(), this.marks()]);
    return { memberships, marks };
  }

  marks(): Promise<{ member: Member; mark: LaneMark }[]> {
    return this.read('lanes', (key, { data }) => {
      const [member, mark] = [readMember(key), shaped(laneMarkSchema, readJson(data))];
      return member && mark && { member, mark };
    });
  }
}
