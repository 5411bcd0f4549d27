/** Turns one post into the entries of those who are entitled to it. */
import { createHash } from 'node:crypto';
import { directChannel } from '../../domain/client/direct.ts';
import { INLINE_BYTES } from '../../domain/wire/body.ts';
import { carriedSize, encodeEntry, entryIdentity } from '../../domain/wire/entry.ts';
import { type Message, readPost } from '../../domain/wire/message.ts';
import type { RoutingIndex, Target } from '../../domain/writer/routing.ts';
import type { EntryToStore, Journal, StoredPost } from '../ports.ts';
import type { Tally } from '../tally.ts';
import type { Excess, SentEntry } from './admission.ts';
import type { CancelledPosts } from './cancelled-posts.ts';
import type { InvalidPosts } from './invalid-posts.ts';
import type { Shortfalls } from './shortfalls.ts';

export interface RoutingPorts {
  readonly space: string;
  readonly index: RoutingIndex;
  readonly shortfalls: Shortfalls;
  readonly invalid: InvalidPosts;
  readonly cancelled: CancelledPosts;
  readonly journal: Journal;
  readonly tally: Tally;
  /** Of the store (`src/domain/wire/format.ts`). */
  format(): number;
  /** Largest message that the broker accepts, in bytes. */
  maxPayload(): number;
}

/**
 * Something to count or log about a post. It is reported only when the round is settled, so that a repeated round or a
 * catch-up does not report it again.
 */
export interface DeferredReport {
  /** The member concerned, if it is about a single entry. */
  readonly key?: string;
  emit(): void;
}
export interface Routed {
  readonly entries: readonly SentEntry[];
  readonly reports: readonly DeferredReport[];
}

/**
 * Undefined if the post mentions somebody, and is above `grantsKnownTo`: the index may lack grants that existed before it.
 * @param check Why the member's quota has no room for the entry, if so.
 */
export function routePost(
  ports: RoutingPorts,
  post: StoredPost,
  grantsKnownTo: number,
  check: (entry: SentEntry) => Excess | undefined,
): Routed | undefined {
  const { space, index, journal, tally } = ports;
  const read = readPost(space, post.subject, post.data);
  if (read.kind === 'poison') {
    const emit = () => {
      ports.invalid.note(read, post.seq);
      tally.add('posts.poison', read.why);
    };
    return { entries: [], reports: [{ emit }] };
  }
  const { principal: sender, channel, message, data } = read;
  const route = index.route(message, sender, post.seq);
  if (route.isByName && post.seq > grantsKnownTo) return undefined;
  const reports: DeferredReport[] = route.misses.map(({ why }) => ({ emit: () => tally.add('mentions.missed', why) }));
  const size = carriedSize(data, channel);
  const limit = ports.maxPayload();
  if (route.targets.length > 0 && size > limit) {
    const emit = () => {
      tally.add('posts.oversize');
      ports.invalid.count(
        { sender, reason: `larger than the ${limit - size + data.length} bytes that can be fanned out` },
        post.seq,
      );
      journal.tell('post.oversize', { seq: post.seq, sender, channel, bytes: size, limit });
    };
    return { entries: [], reports: [...reports, { emit }] };
  }
  const entryFor = entriesOf({ seq: post.seq, data, message, isInline: ports.format() < 2 });
  const entries: SentEntry[] = [];
  const isCancelled = ports.cancelled.isSkipped(post);
  for (const target of route.targets) {
    // Other members of the recipient's channel keep the post, as they do after a later cancel.
    if (isCancelled && channel === directChannel(target.member.actor)) continue;
    const entry = entryFor(target);
    const excess = check(entry);
    if (excess === undefined) {
      entries.push(entry);
      continue;
    }
    const emit = () => {
      tally.add('copies.over-quota');
      ports.shortfalls.note({ channel, ...target, seq: post.seq }, excess);
    };
    reports.push({ key: target.key, emit });
  }
  return { entries, reports };
}

type Body = Pick<EntryToStore, 'entry' | 'data' | 'post'>;

export const sha256 = (data: string | Uint8Array): string => createHash('sha256').update(data).digest('base64url');

/** Makes the entries of one post. They share what is the same for several members. */
export function entriesOf({
  seq,
  data,
  message,
  isInline = false,
}: {
  seq: number;
  data: Uint8Array;
  message: Message;
  /** Every entry carries the post, however large it is. */
  isInline?: boolean;
}): (target: Target) => SentEntry {
  const { channel, id, from } = message;
  const bodies = new Map<string, Body>();
  let digest: string | undefined;
  let large: EntryToStore['large'];
  return ({ member, key, generation, reason }) => {
    const form = `${generation}/${reason}`;
    let body = bodies.get(form);
    if (body === undefined) {
      const entry = { channel, seq, reason, generation };
      // The reader keeps the post. Without a copy, it would keep the whole buffer that it was received in.
      body = { entry, data: encodeEntry(data, entry), post: new Uint8Array(data) };
      bodies.set(form, body);
    }
    digest ??= sha256(data);
    if (!isInline && data.length > INLINE_BYTES) large ??= { sender: from.id, sha256: digest };
    const identity = entryIdentity({ sender: from.id, channel, id, digest, member, generation });
    return {
      member,
      key,
      channel,
      sender: from.id,
      id: identity && sha256(identity),
      ...body,
      ...(large && { large }),
    };
  };
}
