/** Reads pages of a member's pending or parked posts, and keeps of each post only what the record finds it by. */
import { linkOf } from '../../domain/client/child.ts';
import { markOf } from '../../domain/client/direct.ts';
import type { Member } from '../../domain/names.ts';
import { BATCH_BYTES } from '../../domain/wire/batches.ts';
import type { Entry } from '../../domain/wire/entry.ts';
import type { JobKey } from '../../domain/wire/link.ts';
import { type Message, readJson } from '../../domain/wire/message.ts';
import type { Note } from '../../domain/wire/parked.ts';
import type { Entries, HeldEntry, Parked } from '../ports.ts';
import { type BodyPorts, postBytes, withPosts } from '../reader/hand-off/bodies.ts';
import { shortId } from '../short-id.ts';
import { answered } from '../silence.ts';
import type { Hint } from './post-list.ts';

export interface ListingPorts extends BodyPorts {
  readonly entries: Entries;
  readonly parked: Parked;
}

/** What one list covers. Without a channel, it covers all of the member's channels. */
export interface Scope {
  readonly member: Member;
  readonly state: 'pending' | 'parked';
  readonly channel?: string | undefined;
}

/** `id` and `replyTo` are as `shortId` makes them. */
export interface Listed extends Entry, Hint {
  readonly storedAt: number;
  readonly from: string;
  /** The sender's lifecycle, if it is a direct post. */
  readonly uid: string | undefined;
  readonly id: string;
  readonly replyTo: string | undefined;
  /** Of a child job. */
  readonly parent: JobKey | undefined;
  /** Of the run that has parked the post. */
  readonly exitCode?: number | undefined;
  readonly whyParked?: string | undefined;
  readonly silentChildren?: Note['silentChildren'];
}

/** The page covers everything up to the sequence `upTo` of INBOX. */
export type ListedPage = { readonly posts: Listed[]; readonly upTo: number; readonly more: boolean };

export async function readListed(
  ports: ListingPorts,
  { member, state, channel }: Scope,
  range: { after: number; limit: number },
): Promise<ListedPage> {
  if (state === 'parked') {
    const page = answered(await ports.parked.page({ member, ...range }));
    const posts = page.posts.flatMap(({ key, parkedAt, entry, post, note }) =>
      listed({ seq: key, storedAt: parkedAt, entry, post }, note),
    );
    return { posts, upTo: page.upTo, more: page.more && page.upTo > range.after };
  }
  const page = answered(await ports.entries.page({ member, channel, ...range }));
  const whole = answered(await withPosts(ports, fitting(page.entries)));
  const upTo = whole.entries.at(-1)?.seq ?? range.after;
  const more = page.more || whole.entries.length < page.entries.length;
  return { posts: whole.entries.flatMap((held) => listed(held)), upTo, more: more && upTo > range.after };
}

/** The first entries, as far as their posts fit into memory together. */
export function fitting(entries: readonly HeldEntry[]): HeldEntry[] {
  let bytes = 0;
  return entries.filter((held) => {
    bytes += postBytes(held);
    return bytes - postBytes(held) < BATCH_BYTES;
  });
}

/** Nothing if the message is foreign. */
export function listed({ seq: at, storedAt, entry, post }: HeldEntry, note?: Note): Listed[] {
  const message: Message = Object(readJson(post));
  const { from, id, replyTo } = message;
  if (entry === undefined || from === undefined) return [];
  const uid = markOf(message)?.uid;
  const ids = { uid: uid && shortId(uid), id: shortId(id), replyTo: replyTo ? shortId(replyTo) : undefined };
  const link = linkOf(message);
  const parent = link && { channel: link.channel, seq: link.seq, id: link.id };
  const park = { exitCode: note?.exitCode, whyParked: note?.reason, silentChildren: note?.silentChildren };
  return [{ ...entry, ...ids, ...park, at, storedAt, bytes: post.length, from: from.id, parent }];
}
