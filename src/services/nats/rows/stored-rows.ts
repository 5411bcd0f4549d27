/**
 * The port `Rows`: the rows by which the daemon authorizes, and those that it writes. The broker is asked for every
 * read: for the rows, or whether their bucket is unchanged (`../streams/kept-lasts.ts`).
 */

import { type Member, memberKey, readMember } from '../../../domain/names.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import {
  type AclState,
  aclIn,
  floorRowSchema,
  type Grant,
  isMarker,
  laneMarkSchema,
  membershipIn,
  readAcl,
} from '../../../domain/wire/rows.ts';
import type { StoredMessage } from '../../../domain/wire/stored.ts';
import { bucketStream, buckets, keySubject, memberRowKey } from '../../../domain/wire/subjects.ts';
import type { Denied, Refused, Rows, Silent } from '../../ports.ts';
import { type GatedBroker, silence } from '../connection/gated-broker.ts';
import { isDamaged } from '../streams/last-messages.ts';
import { StreamStore } from '../streams/stream-store.ts';
import { WriteBatcher } from '../streams/write-batcher.ts';

/** Key of the writer's floor in the lanes bucket. */
const FLOOR_KEY = '=fanout';
const encoder = new TextEncoder();

/** Parses a message that the store has kept only once. */
function onceEach<T>(parse: (message: StoredMessage) => T): (message: StoredMessage) => T {
  const parsed = new WeakMap<StoredMessage, T>();
  return (message) => {
    const row = parsed.getOrInsertComputed(message, () => parse(message));
    return row;
  };
}

export function natsRows({ broker, space }: { broker: GatedBroker; space: string }): Rows {
  const bucket = buckets(space);
  const acls = new StreamStore(broker, bucketStream(bucket.acl), { keepsLasts: true });
  const members = new StreamStore(broker, bucketStream(bucket.members), { keepsLasts: true });
  const lanes = new StreamStore(broker, bucketStream(bucket.lanes));
  const [aclOnce, membershipOnce] = [onceEach(aclIn), onceEach(membershipIn)];
  /** The live lifecycles that were read since the bucket was first seen at this version. */
  let granted = { version: '', byPrincipal: new Map<string, { member: Member; acl: Grant }[]>() };
  const lanePress = new WriteBatcher(broker);
  const laneKey = (key: string) => keySubject(bucket.lanes, key);

  const readRow = async (from: StreamStore, subject: string) => {
    const found = await from.last(subject);
    if (found.kind === 'found')
      return { kind: 'row', marker: isMarker(found.message.header), message: found.message } as const;
    // Marks and the floor only save work: without them, posts are handed off again. Waiting for them would stop delivery.
    if (from === lanes && isDamaged(found)) return { kind: 'absent' } as const;
    return found.kind === 'absent' ? found : silence(found);
  };
  const aclOf = async (member: Member): Promise<{ kind: 'read'; acl: AclState; revision: number } | Silent> => {
    const read = await readRow(acls, keySubject(bucket.acl, memberKey(member)));
    if (read.kind === 'silent') return read;
    if (read.kind === 'absent') return { kind: 'read', acl: readAcl(undefined), revision: 0 };
    return { kind: 'read', acl: aclOnce(read.message), revision: read.message.seq };
  };
  const write = async (key: string, row: object): Promise<{ kind: 'stored' } | Refused | Denied | Silent> => {
    const outcome = await lanePress.store([{ subject: laneKey(key), data: encoder.encode(JSON.stringify(row)) }]);
    if (outcome.kind === 'stored') return { kind: 'stored' };
    return outcome.kind === 'duplicate' ? { kind: 'stored' } : outcome;
  };

  return {
    acl: ({ member }) => aclOf(member),

    async lifecycles({ principal }) {
      const head = keySubject(bucket.acl, '');
      const listed = await acls.subjects(`${head}${principal}.*`);
      if (listed.kind !== 'read') return silence(listed);
      if (granted.version !== listed.version) granted = { version: listed.version, byPrincipal: new Map() };
      const { byPrincipal } = granted;
      const known = byPrincipal.get(principal);
      if (known !== undefined) return { kind: 'read', members: known };
      const found: { member: Member; acl: Grant }[] = [];
      const named = [...listed.subjects.keys()].flatMap((subject) => readMember(subject.slice(head.length)) ?? []);
      // Together, so that the retired lifecycles of a name take no requests of their own.
      const reads = await Promise.all(named.map(async (member) => ({ member, read: await aclOf(member) })));
      for (const { member, read } of reads) {
        if (read.kind === 'silent') return read;
        if (read.acl.kind === 'grant') found.push({ member, acl: read.acl });
      }
      if (found.length > 0) byPrincipal.set(principal, found);
      return { kind: 'read', members: found };
    },

    async membership({ channel, member }) {
      const read = await readRow(members, keySubject(bucket.members, memberRowKey(channel, member)));
      if (read.kind === 'silent') return read;
      if (read.kind === 'absent') return { kind: 'absent', revision: 0 };
      return { ...membershipOnce(read.message), revision: read.message.seq };
    },

    async writeMembership({ channel, member, row, revision }) {
      return broker.guarded({
        subject: keySubject(bucket.members, memberRowKey(channel, member)),
        data: encoder.encode(JSON.stringify(row)),
        expectLastSubjectSeq: revision,
      });
    },

    async mark({ member }) {
      const read = await readRow(lanes, laneKey(memberKey(member)));
      if (read.kind === 'silent') return read;
      if (read.kind === 'absent' || read.marker) return { kind: 'read', mark: { handedTo: 0 }, storedAt: 0 };
      const mark = shaped(laneMarkSchema, readJson(read.message.data));
      return { kind: 'read', mark: mark ?? { handedTo: 0 }, storedAt: read.message.storedAt };
    },
    writeMark: ({ member, mark }) => write(memberKey(member), mark),
    async removeMark({ member }) {
      const marker = {
        subject: laneKey(memberKey(member)),
        data: new Uint8Array(),
        headers: { 'KV-Operation': 'DEL' },
      };
      const outcome = await lanePress.store([marker]);
      if (outcome.kind === 'denied' || outcome.kind === 'silent') return outcome;
      return outcome.kind === 'stored' ? { kind: 'removed' } : { kind: 'silent', why: outcome.kind };
    },

    async floor() {
      const read = await readRow(lanes, laneKey(FLOOR_KEY));
      if (read.kind === 'silent') return read;
      const row = read.kind === 'row' && !read.marker ? shaped(floorRowSchema, readJson(read.message.data)) : undefined;
      return { kind: 'read', row };
    },
    writeFloor: (row) => write(FLOOR_KEY, row),
  };
}
