/** Reads pending and parked posts page by page, and reduces each to the fields that the operator's job searches need. */
import { linkOf } from '../../domain/client/child.ts';
import { markOf } from '../../domain/client/direct.ts';
import { isJob } from '../../domain/client/job-tree.ts';
import { type Member, memberKey, memberOf } from '../../domain/names.ts';
import { REQUEST_CHARS } from '../../domain/wire/link.ts';
import { type Message, readJson } from '../../domain/wire/message.ts';
import type { HeldEntry } from '../ports.ts';
import { withPosts } from '../reader/hand-off/bodies.ts';
import { shortId } from '../short-id.ts';
import { answered } from '../silence.ts';
import { fitting, type ListingPorts } from './listed-posts.ts';

export type Place = 'pending' | 'parked';

/** What the operator's job searches need to know of a pending or parked post. A long `id` or `replyTo` is hashed (`shortId`). */
export interface OpenPost {
  /** The sequence of the post's entry in INBOX. */
  readonly at: number;
  readonly storedAt: number;
  readonly channel: string;
  readonly seq: number;
  readonly ts: number;
  readonly from: string;
  readonly id: string;
  /** The post's original id, for display, cut to `REQUEST_CHARS` characters. */
  readonly shownId: string;
  readonly replyTo: string | undefined;
  readonly isJob: boolean;
  /**
   * If the post is a child job, this identifies its parent job. `uid` is the lifecycle id of the agent that runs the parent and
   * has sent the child. That id tells the agent from earlier agents with the same name.
   */
  readonly parent: { readonly uid: string; readonly seq: number; readonly id: string } | undefined;
  readonly exitCode: number | undefined;
}

/** A message in INBOX, with the key of the member that it belongs to. */
export type Stored = { readonly key: string; readonly held: HeldEntry; readonly exitCode?: number | undefined };
/** One page of a read of INBOX. The read has got as far as the sequence `upTo`, and `more` says whether another page follows. */
type Page = { readonly stored: readonly Stored[]; readonly upTo: number; readonly more: boolean };

export const PAGE = 1_000;

/** Reads a page of pending or parked posts: those of `member`, or by default those of all members. */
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

/**
 * Parses one member's messages from INBOX, and returns their posts by sequence in INBOX. A message that is not a valid entry
 * maps to undefined.
 */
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
    // The truncated id is cloned, because V8 keeps the whole string in memory for as long as a slice of it exists.
    shownId: id.length > REQUEST_CHARS ? structuredClone(id.slice(0, REQUEST_CHARS)) : id,
    replyTo: replyTo ? shortId(replyTo) : undefined,
    isJob: isJob({ to, msg }),
    parent: link && { uid: shortId(markOf(msg)?.uid ?? ''), seq: link.seq, id: link.id },
    exitCode,
  };
}
