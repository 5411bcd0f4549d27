/** Reads a member's entries: a page that says which posts are addressed to the member, and later those that were chosen. */
import { isInAudience } from '../../domain/client/addressed.ts';
import type { Member } from '../../domain/names.ts';
import { type Entry, isMention } from '../../domain/wire/entry.ts';
import type { HeldEntry } from '../ports.ts';
import { postBytes } from '../reader/hand-off/bodies.ts';
import { answered } from '../silence.ts';
import { fitting, type ListingPorts } from './listed-posts.ts';
import type { PostOutlines } from './post-outlines.ts';
import { pageOf, readAt } from './read-at.ts';

export interface SortingPorts extends Pick<ListingPorts, 'entries'> {
  readonly outlines: PostOutlines;
}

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
  ports: SortingPorts,
  of: { member: Member; channel?: string; after: number; limit: number },
): Promise<{ entries: SortedEntry[]; upTo: number; more: boolean; isWhole: boolean }> {
  const page = answered(await ports.entries.page(of));
  const read = fitting(page.entries);
  const outlines = await ports.outlines.of(read);
  const entries = read.flatMap((held, at) => {
    const [{ seq, storedAt, entry }, outline] = [held, outlines[at]];
    if (entry === undefined || outline === undefined) return [];
    const isAddressed = isMention(entry) || isInAudience(outline.audience, of.member.actor);
    const { hops, replyTo } = outline;
    const print = isAddressed ? outline.print() : '';
    return { seq, storedAt, entry, bytes: postBytes(held), isAddressed, hops, print, replyTo };
  });
  const upTo = read.at(-1)?.seq ?? of.after;
  const more = page.more || read.length < page.entries.length;
  return { entries, upTo, more, isWhole: entries.length === read.length };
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
