/**
 * Rebuilds what decides which posts are pending: cursors, memberships, entries and marks. No daemon may run meanwhile.
 * Each step can be repeated. In doubt a post is delivered again.
 */

import { z } from 'zod';
import { directChannel } from '../../domain/client/direct.ts';
import { type Member, memberKey, principalOf } from '../../domain/names.ts';
import { BATCH_BYTES } from '../../domain/wire/batches.ts';
import { postOfCopy, readCopy } from '../../domain/wire/copy.ts';
import { ANY_GENERATION, carriedSize, isMention, readEntry } from '../../domain/wire/entry.ts';
import { readJson, readPost, shaped } from '../../domain/wire/message.ts';
import { readParked } from '../../domain/wire/parked.ts';
import { aclRowSchema, type MemberRow } from '../../domain/wire/rows.ts';
import { buckets, FANOUT_CONSUMER, memberRowKey, partSubject, streams } from '../../domain/wire/subjects.ts';
import { endingAt } from '../../domain/writer/classes.ts';
import { RoutingIndex } from '../../domain/writer/routing.ts';
import { JoinedChannels } from '../../services/local/workspace/joined-channels.ts';
import { writeRow } from '../../services/nats/rows/rows.ts';
import { StreamStore } from '../../services/nats/streams/stream-store.ts';
import type { EntryToStore } from '../../services/ports.ts';
import { entriesOf } from '../../services/writer/route-post.ts';
import { storeEntries } from '../../services/writer/store-entries.ts';
import { grantedMembers } from './agents.ts';
import { must, PRINCIPAL, type Store } from './store.ts';

const BATCH = 256;

/**
 * CHAT assigns sequences again. Moves the cursors back to the last post that is left, or later posts would count as
 * older than the join, the agent, or a change of class.
 * @param noticedAt Posts from this time on are new: agents may post as soon as the stream exists.
 * @param keptTo The last sequence of a CHAT that has kept its whole records; Infinity for one that was lost. Posts above it are new.
 */
export async function lowerCursors(store: Store, noticedAt: number, keptTo: number): Promise<void> {
  const { chat } = streams(store.space);
  const { last_seq } = await store.state(chat);
  const first = await store.messages(chat).next();
  const { ts } = must(await new StreamStore(store.daemon, chat).info(), 'reply').value;
  // Each age is by the clock of its own machine.
  const isNew = !first.done && ts - first.value.storedAt <= Date.now() - noticedAt;
  const end = isNew ? first.value.seq - 1 : Math.min(last_seq, keptTo);
  for (const { row, ...address } of await store.memberships()) {
    if (Math.max(row.joinCursor, row.leaveCursor ?? 0) <= end) continue;
    const lowered = {
      ...row,
      joinCursor: Math.min(row.joinCursor, end),
      ...(row.leaveCursor === undefined ? {} : { leaveCursor: end }),
    };
    must(await store.rows.writeMembership({ ...address, row: lowered }), 'stored');
  }
  const [bucket, provisioner] = [buckets(store.space), await store.provisioner()];
  for (const { key, row, revision: expect } of await store.channels()) {
    if (!row.earlier?.some(({ upTo }) => upTo > end)) continue;
    const value = endingAt(row, end);
    must(await writeRow({ connection: provisioner.connection, bucket: bucket.channels, key, value, expect }), 'stored');
  }
  const grants = await store.read('acl', (key, { data, seq }) => {
    const row = shaped(aclRowSchema, readJson(data));
    const beyond = ['addedAfter', 'directAfter'].flatMap((field) => (Number(row?.[field]) > end ? [[field, end]] : []));
    return beyond.length > 0 ? { key, value: { ...row, ...Object.fromEntries(beyond) }, expect: seq } : undefined;
  });
  for (const grant of grants)
    must(await writeRow({ connection: store.manager.connection, bucket: bucket.acl, ...grant }), 'stored');
  for (const { member, mark } of await store.marks()) {
    if ((mark.post ?? 0) > end) must(await store.rows.writeMark({ member, mark: { ...mark, post: end } }), 'stored');
  }
  const { row } = must(await store.rows.floor(), 'read');
  must(await store.rows.writeFloor({ ...row, floor: Math.min(row?.floor ?? 0, end) }), 'stored');
}

/** Starts the writer's consumer at the stored floor. One that starts at the beginning would copy all of CHAT again. */
export async function resumeWriter(store: Store): Promise<void> {
  const { row } = must(await store.rows.floor(), 'read');
  must(
    await store.daemon.api(`CONSUMER.DELETE.${streams(store.space).chat}.${FANOUT_CONSUMER}`, {}, z.object({})),
    'reply',
  );
  must(await store.posts.open({ floor: row?.floor ?? 0 }), 'opened');
}

/** Whether the writer's consumer has got no post beyond the end of CHAT, or above the sequence `keptTo`. */
export async function isWriterWithin(store: Store, keptTo: number): Promise<boolean> {
  const { last_seq } = await store.state(streams(store.space).chat);
  return must(await store.posts.consumerInfo(), 'info').position <= Math.min(last_seq, keptTo);
}

interface Joined {
  readonly member: Member;
  readonly channel: string;
  readonly generation: number;
  readonly joinCursor: number;
}

/** The memberships that pending and parked posts prove: a leave removes these. */
export async function* provenMemberships(store: Store): AsyncGenerator<Joined> {
  const { inbox, dlv } = streams(store.space);
  for (const [stream, reader] of [
    [inbox, readEntry],
    [dlv, readCopy],
  ] as const) {
    for await (const message of store.messages(stream)) {
      const read =
        readParked(store.space, message) ?? reader(store.space, message.subject, message.header, message.data);
      if (!('member' in read)) continue;
      const { channel, seq, generation } = 'entry' in read ? read.entry : read.copy;
      if (isMention({ generation })) continue;
      yield {
        member: read.member,
        channel,
        joinCursor: seq - 1,
        generation: generation === ANY_GENERATION ? 1 : generation,
      };
    }
  }
}

/** Restores the memberships that have pending posts, those for direct posts, and those that `cotal join` has recorded. */
export async function restoreMemberships(store: Store): Promise<void> {
  const { floor } = must(await store.posts.consumerInfo(), 'info');
  const found = new Map<string, Joined>();
  const note = (joined: Joined): void => {
    const key = memberRowKey(joined.channel, joined.member);
    const { generation, joinCursor } = found.get(key) ?? joined;
    found.set(key, {
      ...joined,
      generation: Math.max(generation, joined.generation),
      joinCursor: Math.min(joinCursor, joined.joinCursor, floor),
    });
  };
  for await (const joined of provenMemberships(store)) note(joined);
  for (const member of await grantedMembers(store)) {
    for (const channel of new JoinedChannels(store, member).read().keys())
      note({ member, channel, generation: 1, joinCursor: floor });
  }
  for (const { member, acl } of await store.acls()) {
    if (acl.kind !== 'grant' || !acl.direct) continue;
    const channel = directChannel(member.actor);
    note({ member, channel, generation: 1, joinCursor: floor });
    const joined = found.get(memberRowKey(channel, member));
    // What the writer has not passed yet may be for an earlier agent of this name.
    if (joined)
      Object.assign(joined, { joinCursor: Math.max(joined.joinCursor, acl.directAfter ?? acl.addedAfter ?? 0) });
  }
  for (const { member, ...joined } of found.values()) {
    const row: MemberRow = {
      ...joined,
      owner: principalOf(member),
      lifecycleUid: member.uid,
      state: 'active',
      writerIdentity: PRINCIPAL,
      updatedAt: Date.now(),
    };
    must(await store.rows.writeMembership({ channel: row.channel, member, row, revision: 0 }), 'stored', 'conflict');
  }
}

/**
 * Has the reader hand off every entry that has no copy. Below a mark, such an entry would count as confirmed.
 * @param copies If they were lost, a post that was handed off may still be pending.
 */
export async function resetMarks(store: Store, copies: 'lost' | 'kept'): Promise<void> {
  for (const { member, mark } of await store.marks()) {
    const kept = copies === 'kept' && mark.post !== undefined ? { post: mark.post } : {};
    must(await store.rows.writeMark({ member, mark: { handedTo: 0, ...kept } }), 'stored');
  }
}

/**
 * Fills INBOX with the posts that were handed off and not confirmed, then with those that were not handed off yet. The
 * entries have the writer's ids, so none is stored twice. The old copies name entries that are gone, and are removed.
 */
export async function restoreEntries(store: Store): Promise<void> {
  const entries: EntryToStore[] = [];
  let bytes = 0;
  const flush = async (): Promise<void> => {
    bytes = 0;
    if (entries.length > 0) must(await storeEntries(store.entries, entries.splice(0)), 'stored');
  };
  // The broker forgets ids sooner than a rebuild may end, or be repeated.
  const { known, withoutBody } = await storedIds(store);
  for (const source of [entriesOfCopies, entriesOfPosts]) {
    for await (const found of source(store)) {
      // If an entry has lost its body, only its copy may still have the post. So the copy becomes a new entry, without an id:
      // with the old one, the broker would drop the entry as a duplicate.
      const entry = source === entriesOfCopies && withoutBody.has(found.id) ? { ...found, id: undefined } : found;
      if (entry.id !== undefined && known.has(entry.id)) continue;
      if (entry.id !== undefined && source === entriesOfCopies) known.add(entry.id);
      bytes += entry.data.length;
      if (entries.push(entry) >= BATCH || bytes >= BATCH_BYTES) await flush();
    }
  }
  await flush();
  must(await store.daemon.api(`STREAM.PURGE.${streams(store.space).dlv}`, {}, z.object({})), 'reply');
  await resetMarks(store, 'kept');
}

/** The ids of the messages in INBOX, and among them those of the entries whose body is gone (`domain/wire/body.ts`). */
async function storedIds(store: Store): Promise<{ known: Set<string>; withoutBody: Set<string | undefined> }> {
  const known = new Set<string>();
  const withoutBody = new Set<string | undefined>();
  let lastBody = 0;
  for await (const { seq, subject, header, data } of store.messages(streams(store.space).inbox)) {
    const id = header('Nats-Msg-Id');
    known.add(id);
    if (subject === partSubject(store.space, 'body')) lastBody = seq;
    const read = readEntry(store.space, subject, header, data);
    if (read.kind === 'entry' && read.body !== undefined && seq - read.body.back !== lastBody) withoutBody.add(id);
  }
  return { known, withoutBody };
}

async function* entriesOfCopies(store: Store): AsyncGenerator<EntryToStore> {
  for await (const { subject, header, data } of store.messages(streams(store.space).dlv)) {
    const read = readCopy(store.space, subject, header, data);
    if (read.kind === 'foreign') continue;
    const { member, copy } = read;
    const { seq, generation, msg: message } = copy;
    const reason = isMention(copy) ? 'live-mention' : 'durable-channel';
    yield entriesOf({ seq, message, data: postOfCopy(data, copy) })({
      member,
      key: memberKey(member),
      generation,
      reason,
    });
  }
}

/** Routes the posts again that the writer has passed. */
async function* entriesOfPosts(store: Store): AsyncGenerator<EntryToStore> {
  const index = new RoutingIndex();
  for (const { key, row, revision } of await store.channels()) index.applyChannel(key, row, revision);
  for (const { member, acl } of await store.acls()) index.applyAcl(member, acl, 0);
  for (const { channel, member, row } of await store.memberships())
    if (row.state !== 'left') index.applyMember(channel, member, row, 0);
  const { position } = must(await store.posts.consumerInfo(), 'info');
  // A mark beyond the writer's position is of a CHAT that was lost.
  const handed = new Map(
    (await store.marks()).map(({ member, mark: { post = 0 } }) => [memberKey(member), post > position ? 0 : post]),
  );
  for await (const post of store.messages(streams(store.space).chat)) {
    if (post.seq > position) return;
    const read = readPost(store.space, post.subject, post.data);
    if (read.kind === 'poison' || carriedSize(read.data, read.channel) > store.daemon.maxPayload) continue;
    const { principal, message, data } = read;
    const entryFor = entriesOf({ seq: post.seq, message, data });
    for (const target of index.route(message, principal, post.seq).targets) {
      if (post.seq > (handed.get(target.key) ?? 0)) yield entryFor(target);
    }
  }
}
