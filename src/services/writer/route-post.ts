/** Turns one post into the entries of those who are entitled to it. */
import { createHash } from 'node:crypto';
import { carriedSize, encodeEntry, entryIdentity } from '../../domain/wire/entry.ts';
import { readPost } from '../../domain/wire/message.ts';
import type { RoutingIndex, Target } from '../../domain/writer/routing.ts';
import type { EntryToStore, Journal, StoredPost } from '../ports.ts';
import type { Tally } from '../tally.ts';
import type { OwedCounts } from './owed.ts';
import type { Shortfalls } from './shortfalls.ts';

export interface RoutingPorts {
  readonly space: string;
  readonly index: RoutingIndex;
  readonly owed: OwedCounts;
  readonly shortfalls: Shortfalls;
  readonly journal: Journal;
  readonly tally: Tally;
  readonly quota: number;
  /** How many of the member's entries only wait for their removal. */
  settled(member: string): number;
  /** Largest message that the broker accepts, in bytes. */
  maxPayload(): number;
}

/**
 * Something to count or log about a post. It is reported only when the round is settled, so that a repeated round or a
 * catch-up does not report it again.
 */
export interface Remark {
  /** The member concerned, if it is about a single entry. */
  readonly key?: string;
  say(): void;
}
export interface Routed {
  readonly entries: readonly EntryToStore[];
  readonly remarks: readonly Remark[];
}

/** Undefined if the post mentions somebody, and is above `namedTo`: the index may lack grants that existed before it. */
export function routePost(ports: RoutingPorts, post: StoredPost, namedTo: number): Routed | undefined {
  const { space, index, journal, tally } = ports;
  const read = readPost(space, post.subject, post.data);
  if (read.kind === 'poison') {
    const say = () => {
      if (tally.get('posts.poison', read.why) === 0) journal.tell('post.poison', { why: read.why, seq: post.seq });
      tally.add('posts.poison', read.why);
    };
    return { entries: [], remarks: [{ say }] };
  }
  const { principal: sender, channel, message } = read;
  const route = index.route(message, sender, post.seq);
  if (route.isByName && post.seq > namedTo) return undefined;
  const remarks: Remark[] = route.misses.map(({ why }) => ({ say: () => tally.add('mentions.missed', why) }));
  const size = carriedSize(post.data, channel);
  const limit = ports.maxPayload();
  if (route.targets.length > 0 && size > limit) {
    const say = () => {
      tally.add('posts.oversize');
      journal.tell('post.oversize', { seq: post.seq, channel, bytes: size, limit });
    };
    return { entries: [], remarks: [...remarks, { say }] };
  }
  const bodies = new Map<string, Body>();
  const entries: EntryToStore[] = [];
  for (const target of route.targets) {
    const over = ports.owed.of(target.key) - ports.quota;
    if (over < 0 || over < ports.settled(target.key)) {
      entries.push(toEntry(post, sender, channel, message.id, target, bodies));
      continue;
    }
    const say = () => {
      tally.add('copies.over-quota');
      ports.shortfalls.note({ channel, ...target, seq: post.seq });
    };
    remarks.push({ key: target.key, say });
  }
  return { entries, remarks };
}

type Body = Pick<EntryToStore, 'entry' | 'data' | 'post'>;

/** @param bodies The entries of this post that are encoded already. */
export function toEntry(
  post: StoredPost,
  sender: string,
  channel: string,
  id: string,
  { member, key, generation, reason }: Target,
  bodies: Map<string, Body>,
): EntryToStore {
  const form = `${generation}/${reason}`;
  let body = bodies.get(form);
  if (body === undefined) {
    const entry = { channel, seq: post.seq, reason, generation };
    // Lanes keep the post. Without a copy, they would keep the whole buffer that it was received in.
    body = { entry, data: encodeEntry(post.data, entry), post: new Uint8Array(post.data) };
    bodies.set(form, body);
  }
  const identity = entryIdentity({ sender, channel, id, member, generation });
  const hashed = identity === undefined ? undefined : createHash('sha256').update(identity).digest('base64url');
  return { member, key, channel, id: hashed, ...body };
}
