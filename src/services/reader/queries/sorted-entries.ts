/** Reads a member's entries: a page that says which posts are addressed to the member, and later those that were chosen. */
import { isAddressed } from '../../../domain/client/addressed.ts';
import { hopsOf } from '../../../domain/client/reply.ts';
import type { Member } from '../../../domain/names.ts';
import { type Entry, isMention } from '../../../domain/wire/entry.ts';
import { type Message, messageSchema, readJson, shaped } from '../../../domain/wire/message.ts';
import type { HeldEntry } from '../../ports.ts';
import { printOf } from '../../post-print.ts';
import { shortId } from '../../short-id.ts';
import { answered } from '../../silence.ts';
import { withPosts } from '../hand-off/bodies.ts';
import { fitting, type ListingPorts } from './listed-posts.ts';
import { pageOf, readAt } from './read-at.ts';

/** An entry without its post. `seq`: its sequence in INBOX. `bytes`: the size of the post. */
export interface SortedEntry {
  readonly seq: number;
  readonly storedAt: number;
  readonly entry: Entry;
  readonly bytes: number;
  readonly isAddressed: boolean;
  readonly hops: number;
  /** The `printOf` an addressed post; empty for any other. */
  readonly print: string;
  /** The `shortId` of the id that the post replies to. */
  readonly replyTo: string | undefined;
}

/** The page covers everything up to the sequence `upTo` of INBOX. Foreign messages are left out; `isWhole`: there was none. */
export async function readSorted(
  ports: Omit<ListingPorts, 'parked'>,
  of: { member: Member; channel?: string; after: number; limit: number },
): Promise<{ entries: SortedEntry[]; upTo: number; more: boolean; isWhole: boolean }> {
  const page = answered(await ports.entries.page(of));
  const whole = answered(await withPosts(ports, fitting(page.entries)));
  const entries = whole.entries.flatMap(({ seq, storedAt, entry, post }) => {
    const message = readJson(post) as Message | undefined;
    if (entry === undefined || message?.from === undefined) return [];
    const isMeant = isMention(entry) || isAddressed(message, of.member.actor);
    // A client gets the post as the schema has shaped it.
    const [hops, print] = [hopsOf(message), isMeant ? printOf(shaped(messageSchema, message) ?? message) : ''];
    const replyTo = message.replyTo && shortId(message.replyTo);
    return { seq, storedAt, entry, bytes: post.length, isAddressed: isMeant, hops, print, replyTo };
  });
  const upTo = whole.entries.at(-1)?.seq ?? of.after;
  const more = page.more || whole.entries.length < page.entries.length;
  return { entries, upTo, more, isWhole: entries.length === whole.entries.length };
}

/** Those of these entries that INBOX still has, ascending. */
export async function entriesAt(
  { entries }: Pick<ListingPorts, 'entries'>,
  member: Member,
  wanted: readonly { readonly seq: number }[],
): Promise<HeldEntry[]> {
  const found: HeldEntry[] = [];
  await readAt(
    wanted.map(({ seq }) => seq),
    async (range) => pageOf(answered(await entries.page({ member, ...range })).entries),
    (held) => found.push(held),
  );
  return found;
}
