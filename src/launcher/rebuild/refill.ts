/** Refills a lost or damaged INBOX from DLV and CHAT. No daemon may run meanwhile. It can be repeated. */
import { z } from 'zod';
import { DIRECT_CHANNELS, isDirectChannelOf, markOf } from '../../domain/client/direct.ts';
import { type Member, memberKey } from '../../domain/names.ts';
import { BATCH_BYTES } from '../../domain/wire/batches.ts';
import { postOfCopy, readCopy } from '../../domain/wire/copy.ts';
import { carriedSize, type Entry, isMention, isRetried, readEntry } from '../../domain/wire/entry.ts';
import { type Message, messageSchema, readJson, readPost, shaped } from '../../domain/wire/message.ts';
import { readParked } from '../../domain/wire/parked.ts';
import { chatOfChannel, partSubject, streams } from '../../domain/wire/subjects.ts';
import { RoutingIndex } from '../../domain/writer/routing.ts';
import type { EntryToStore } from '../../services/ports.ts';
import { entriesOf } from '../../services/writer/route-post.ts';
import { storeEntries } from '../../services/writer/store-entries.ts';
import { handedPosts } from './handed-posts.ts';
import { resetMarks, restoreMarks } from './marks.ts';
import { must, type Store } from './store.ts';

const BATCH = 256;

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
  const isCancelled = await readCancels(store);
  for (const source of [entriesOfCopies, entriesOfPosts]) {
    for await (const found of source(store, isCancelled)) {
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
  // The marks come first. Otherwise, after an `up` that is killed here, a daemon would take the purged copies for confirmed.
  await resetMarks(store, 'keep');
  must(await store.daemon.api(`STREAM.PURGE.${streams(store.space).dlv}`, {}, z.object({})), 'reply');
  await restoreMarks(store, { isRefilled: true });
}

/** The ids of the messages in INBOX, and among them those of the entries whose body is gone (`domain/wire/body.ts`). */
async function storedIds(store: Store): Promise<{ known: Set<string>; withoutBody: Set<string | undefined> }> {
  const known = new Set<string>();
  const withoutBody = new Set<string | undefined>();
  let lastBody = 0;
  for await (const stored of store.messages(streams(store.space).inbox)) {
    const { seq, subject, header, data } = stored;
    const id = header('Nats-Msg-Id');
    known.add(id);
    if (subject === partSubject(store.space, 'body')) lastBody = seq;
    const read = readEntry(store.space, subject, header, data);
    if (read.kind === 'entry' && read.body !== undefined && seq - read.body.back !== lastBody) withoutBody.add(id);
    const moved = read.kind === 'entry' && isRetried(id) ? read : readParked(store.space, stored);
    if (moved !== undefined) known.add(firstIdOf(moved) ?? id);
  }
  return { known, withoutBody };
}

/** The id that a parked or retried post had as the writer's entry. The refill would store it under that id once more. */
function firstIdOf({ member, entry, post }: { member: Member; entry: Entry; post: Uint8Array }): string | undefined {
  const message = shaped(messageSchema, readJson(post));
  return message && entriesOf({ seq: entry.seq, message, data: post })({ ...entry, member, key: memberKey(member) }).id;
}

async function* entriesOfCopies(store: Store, isCancelled: IsCancelled): AsyncGenerator<EntryToStore> {
  for await (const { subject, header, data } of store.messages(streams(store.space).dlv)) {
    const read = readCopy(store.space, subject, header, data);
    if (read.kind === 'foreign') continue;
    const { member, copy } = read;
    const { seq, generation, msg: message } = copy;
    if (isCancelled(member, seq, message)) continue;
    const reason = isMention(copy) ? 'live-mention' : 'durable-channel';
    yield entriesOf({ seq, message, data: postOfCopy(data, copy) })({
      member,
      key: memberKey(member),
      generation,
      reason,
    });
  }
}

type IsCancelled = (member: Member, seq: number, message: Message) => boolean;

/** Reads the cancels that are recorded in the history. A cancel takes a direct post back only from its recipient. */
async function readCancels(store: Store): Promise<IsCancelled> {
  const cancelled = new Set<string>();
  const direct = { filter: chatOfChannel(store.space, DIRECT_CHANNELS), endsAtDamage: true };
  for await (const { subject, data } of store.messages(streams(store.space).chat, direct)) {
    const read = readPost(store.space, subject, data);
    if (read.kind === 'poison') continue;
    const seq = markOf(read.message)?.cancelled;
    if (seq !== undefined) cancelled.add(`${read.principal} ${seq} ${read.message.replyTo}`);
  }
  return ({ actor }, seq, { channel, from, id }) =>
    isDirectChannelOf(channel, actor) && cancelled.has(`${from.id} ${seq} ${id}`);
}

/** Routes the posts again that the writer has passed. */
async function* entriesOfPosts(store: Store, isCancelled: IsCancelled): AsyncGenerator<EntryToStore> {
  const index = new RoutingIndex();
  for (const { key, row, revision } of await store.channels()) index.applyChannel(key, row, revision);
  for (const { member, acl } of await store.acls()) index.applyAcl(member, acl, 0);
  for (const { channel, member, row } of await store.memberships())
    if (row.state !== 'left') index.applyMember(channel, member, row, 0);
  const { position } = must(await store.posts.consumerInfo(), 'info');
  const handed = await handedPosts(store, position);
  for await (const post of store.messages(streams(store.space).chat)) {
    if (post.seq > position) return;
    const read = readPost(store.space, post.subject, post.data);
    if (read.kind === 'poison' || carriedSize(read.data, read.channel) > store.daemon.maxPayload) continue;
    const { principal, message, data } = read;
    const entryFor = entriesOf({ seq: post.seq, message, data });
    for (const target of index.route(message, principal, post.seq).targets) {
      if (isCancelled(target.member, post.seq, message)) continue;
      if (post.seq > (handed.get(target.key) ?? 0)) yield entryFor(target);
    }
  }
}
