/**
 * Skips a member's backlog on one channel: its pending posts are removed unread, one page in each request.
 *
 *   K1  a post is kept if it is addressed to the member, if it was already delivered to one of the member's readers, or if
 *       the member's grant and membership do not let the member read it
 *   K2  posts are removed by their individual sequences, so after an interruption the rest are still pending and in order
 *   K3  a post that is sent after skipping has begun is kept, even if the caller has asked to skip up to a higher sequence
 */
import type { Member } from '../../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { Access } from '../../reader/access/access.ts';
import type { OwedPorts } from '../../reader/queries/owed-answers.ts';
import { stillPending } from '../../reader/queries/peek.ts';
import { readSorted } from '../../reader/queries/sorted-entries.ts';
import { answered } from '../../silence.ts';
import type { ConfirmPorts } from './confirm-posts.ts';
import type { Aside } from './read-turns.ts';
import { awaitWriter } from './short-waits.ts';

export async function skipPosts(
  ports: ConfirmPorts & OwedPorts,
  member: Member,
  { channel, upTo: named, after = 0 }: ArgsOf<'skipPosts'>,
  aside: Aside,
): Promise<DataOf<'skipPosts'>> {
  const upTo = Math.min(named, answered(await ports.posts.frontier()).seq);
  const isRouted = await awaitWriter(ports, aside, upTo);
  const page = await readSorted(ports, { member, channel, after, limit: ports.window });
  const inRange = page.entries.filter(({ entry }) => entry.seq <= upTo);
  const posts = inRange.map(({ entry }) => entry);
  const access = answered(await Access.read(ports.rows, member, posts));
  const pending = await stillPending(ports, member, inRange, { isForRemoval: true });
  const released = inRange.filter((held) => pending.has(held.seq) && access.release(held) !== undefined);
  const skipped = released.filter(({ seq, isAddressed }) => !isAddressed && pending.get(seq) === false);
  if (skipped.length > 0) await ports.settle(member, new Map(skipped.map(({ seq, entry }) => [seq, entry.seq])));
  // A parked post that is retried goes to the end of INBOX, behind newer posts. So one post beyond `upTo` does not mean that no
  // older ones follow, and skipping ends only at a whole page of posts beyond `upTo`.
  const isPast = inRange.length === 0 && page.entries.length > 0;
  const more = !isPast && (page.more || !isRouted);
  return { skipped: skipped.length, kept: released.length - skipped.length, upTo, after: page.upTo, more };
}
