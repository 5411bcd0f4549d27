/** Reads pages of pending and parked posts, and keeps of each post what the operator's searches need. */
import { linkOf } from '../../../domain/client/child.ts';
import { markOf } from '../../../domain/client/direct.ts';
import { isJob } from '../../../domain/client/job-tree.ts';
import { type Member, memberKey, memberOf } from '../../../domain/names.ts';
import { REQUEST_CHARS } from '../../../domain/wire/link.ts';
import { type Message, readJson } from '../../../domain/wire/message.ts';
import type { HeldEntry } from '../../ports.ts';
import { withPosts } from '../../reader/hand-off/bodies.ts';
import { fitting, type ListingPorts } from '../../reader/queries/listed-posts.ts';
import { shortId } from '../../short-id.ts';
import { answered } from '../../silence.ts';

export type Place = 'pending' | 'parked';

/** `id` and `replyTo` are as `shortId` makes them. */
export interface OpenPost {
  /** Its sequence in INBOX. */
  readonly at: number;
  readonly storedAt: number;
  readonly channel: string;
  readonly seq: number;
  readonly ts: number;
  readonly from: string;
  readonly id: string;
  /** The id itself, cut to `REQUEST_CHARS`. */
  readonly shownId: string;
  readonly replyTo: string | undefined;
  readonly isJob: boolean;
  /** Of a child job. `uid`: the lifecycle of the child's sender, whose job it is. */
  readonly parent: { readonly uid: string; readonly seq: number; readonly id: string } | undefined;
  readonly exitCode: number | undefined;
}

/** A message of the member with this key. */
export type Stored = { readonly key: string; readonly held: HeldEntry; readonly exitCode?: number | undefined };
/** It covers everything up to the sequence `upTo` of INBOX. */
type Page = { readonly stored: readonly Stored[]; readonly upTo: number; readonly more: boolean };

export const PAGE = 1_000;

/** @param member Default: all. */
export async function readPage(
  { entries, parked }: ListingPorts,
  place: Place,
  after: number,
  member?: Member,
): Promise<Page> {
  const range = { after, limit: PAGE };
  if (place === 'parked') {
    const page = answered(await parked.page({ ...range, ...(member && { member }) }));
    const stored = page.posts.map(({ member, key: seq, parkedAt: storedAt, entry, post, note }) => ({
      key: memberKey(member),
      held: { seq, storedAt, entry, post },
      exitCode: note.exitCode,
    }));
    return { stored, upTo: page.upTo, more: page.more };
  }
  if (member === undefined) {
    const page = answered(await entries.pageOfAll(range));
    return { stored: page.held, upTo: page.upTo, more: page.more };
  }
  const page = answered(await entries.page({ ...range, member }));
  const key = memberKey(member);
  return {
    stored: page.entries.map((held) => ({ key, held })),
    upTo: page.entries.at(-1)?.seq ?? after,
    more: page.more,
  };
}

/** The posts of one member's messages, by their sequences in INBOX. A foreign message has none. */
export async function openPostsOf(
  ports: ListingPorts,
  key: string,
  stored: readonly Stored[],
): Promise<Map<number, OpenPost | undefined>> {
  const { actor } = memberOf(key);
  const posts = new Map<number, OpenPost | undefined>();
  while (posts.size < stored.length) {
    const rest = stored.slice(posts.size);
    const whole = answered(await withPosts(ports, fitting(rest.map(({ held }) => held))));
    for (const [n, held] of whole.entries.entries()) posts.set(held.seq, openPostOf(actor, held, rest[n]?.exitCode));
  }
  return posts;
}

function openPostOf(
  to: string,
  { seq: at, storedAt, entry, post }: HeldEntry,
  exitCode?: number,
): OpenPost | undefined {
  const msg: Message = Object(readJson(post));
  const { id, ts, from, channel, replyTo } = msg;
  if (entry === undefined || from === undefined) return undefined;
  const link = linkOf(msg);
  return {
    at,
    storedAt,
    channel,
    seq: entry.seq,
    ts,
    from: from.id,
    id: shortId(id),
    // A slice would keep the whole string in memory.
    shownId: id.length > REQUEST_CHARS ? structuredClone(id.slice(0, REQUEST_CHARS)) : id,
    replyTo: replyTo ? shortId(replyTo) : undefined,
    isJob: isJob({ to, msg }),
    parent: link && { uid: shortId(markOf(msg)?.uid ?? ''), seq: link.seq, id: link.id },
    exitCode,
  };
}
