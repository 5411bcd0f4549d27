/**
 * Skips a member's backlog on one channel: its pending posts are removed unread, one page in each request.
 *
 *   K1  a post is kept if it is addressed to the member, if it was already delivered to one of the member's readers, or if
 *       the member's grant and membership do not let the member read it
 *   K2  only posts that were read and judged are removed, oldest first, so after an interruption the rest are pending and in order
 *   K3  a post that is sent after skipping has begun is kept, even if the caller has asked to skip up to a higher sequence
 *
 * A purge has no lower end. So one purge removes the posts at the *front* of the channel's backlog, up to the first that stays.
 * Behind that, each takes a write of its own, and a request removes only a few, so that other agents get their turn.
 */
import type { Member } from '../../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { stillPending } from '../../pending/still-pending.ts';
import type { Summary } from '../../pending/summary.ts';
import { Access } from '../../reader/access/access.ts';
import { answered } from '../../silence.ts';
import type { PeriodParts } from '../period-parts.ts';
import type { Aside } from '../read-turns.ts';
import { awaitWriter } from '../short-waits.ts';
import { settle } from './confirm-posts.ts';

/** The most posts of a request that are removed one by one. */
const SINGLY = 32;
/**
 * The most windows of a request that are purged. The member's window is filled again between two requests, and while one of its
 * copies stays, the others are removed one by one. So a request has to remove many more posts than a window has.
 */
const WINDOWS = 16;

export async function skipPosts(
  ports: PeriodParts,
  member: Member,
  { channel, upTo: named, after = 0 }: ArgsOf<'skipPosts'>,
  aside: Aside,
): Promise<DataOf<'skipPosts'>> {
  const upTo = Math.min(named, answered(await ports.posts.frontier()).seq);
  const isRouted = await awaitWriter(ports, aside, upTo);
  const page = await readBacklog(ports, { member, channel, after, upTo });
  const inRange = page.entries.filter(({ seq }) => seq <= upTo);
  const access = answered(await Access.read(ports.rows, member, inRange));
  const pending = await stillPending(ports, member, inRange, { withMaybeHad: true });
  const released = inRange.filter((post) => pending.has(post.at) && access.release({ entry: post }) !== undefined);
  const unread = released.filter(({ at, isAddressed }) => !isAddressed && pending.get(at) === false);
  const front = unread.filter((post, n) => post === page.entries[n] && post.at <= page.frontTo);
  const skipped = unread.slice(0, front.length + SINGLY);
  const cutAt = skipped.length < unread.length ? skipped.at(-1)?.at : undefined;
  const purged = front.length > SINGLY ? { channel, upTo: front.at(-1)?.at ?? 0 } : undefined;
  await settle(ports, member, skipped, purged);
  // A parked post that is retried goes to the end of INBOX, behind newer posts. So one post beyond `upTo` does not mean that no
  // older ones follow, and skipping ends only at a whole page of posts beyond `upTo`.
  const isPast = inRange.length === 0 && page.entries.length > 0;
  const more = cutAt !== undefined || (!isPast && (page.more || !isRouted));
  const readTo = cutAt ?? page.upTo;
  const kept = released.filter(({ at }) => at <= readTo).length - skipped.length;
  return { skipped: skipped.length, kept, upTo, after: readTo, more };
}

/**
 * Reads the member's next entries on the channel: one page, or several while they may all be purged.
 * `frontTo`: up to this sequence, the member has no other entry on the channel than those that were read.
 */
async function readBacklog(
  ports: PeriodParts,
  { upTo, ...of }: { member: Member; channel: string; after: number; upTo: number },
): Promise<{ entries: Summary[]; upTo: number; more: boolean; frontTo: number }> {
  const [first] = of.after === 0 ? [] : answered(await ports.entries.page({ ...of, after: 0, limit: 1 })).entries;
  const isAtFront = first === undefined || first.seq > of.after;
  const read = { entries: [] as Summary[], upTo: of.after, more: true, frontTo: 0 };
  for (let [pages, bytes] = [1, 0]; ; pages++) {
    const range = { after: read.upTo, limit: isAtFront ? ports.window : SINGLY };
    const page = await ports.pending.loader.page({ ...of, state: 'pending' }, range);
    read.entries.push(...page.items);
    Object.assign(read, { upTo: page.upTo, more: page.more });
    if (!isAtFront || !page.isWhole) return read;
    read.frontTo = page.upTo;
    bytes += page.items.reduce((sum, each) => sum + each.bytes, 0);
    const mayStay = page.items.some(({ seq, isAddressed }) => isAddressed || seq > upTo);
    if (mayStay || !page.more || pages === WINDOWS || bytes >= WINDOWS * ports.maxPayload()) return read;
  }
}
