/** Tells a member which of the posts that it has fetched are still pending. It reads only their own entries, and cancelled jobs. */

import { directChannel, isDirectChannelOf } from '../../../domain/client/direct.ts';
import type { Member } from '../../../domain/names.ts';
import type { EntryName, EntryState } from '../../../domain/wire/ops/pending.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { pageOf, readAt } from '../../pending/read-at.ts';
import { type Placed, placeOf, stillPending } from '../../pending/still-pending.ts';
import type { HeldEntry } from '../../ports.ts';
import { Access } from '../../reader/access/access.ts';
import { answered } from '../../silence.ts';
import { printOf } from '../../writer/cancelled-posts.ts';
import type { PeriodParts } from '../period-parts.ts';

export async function checkPosts(
  ports: PeriodParts,
  member: Member,
  { posts }: ArgsOf<'checkPosts'>,
): Promise<DataOf<'checkPosts'>> {
  // The posts are not kept, because senders choose their size.
  const found: (Placed & Pick<HeldEntry, 'entry'>)[] = [];
  await readAt(
    posts.map(({ key }) => key),
    async (range) => pageOf(answered(await ports.entries.page({ member, ...range })).entries),
    (held) => found.push({ ...placeOf(held), entry: held.entry }),
  );
  const pending = await stillPending(ports, member, found);
  const entries = found.flatMap(({ entry }) => entry ?? []);
  const access = answered(await Access.read(ports.rows, member, entries));
  const cancelled = await cancelledAmong(ports, member, posts);
  const stateOf = ({ key, channel, seq }: EntryName): EntryState => {
    const entry = found.find(({ at }) => at === key)?.entry;
    const isThere = entry?.channel === channel && entry.seq === seq && pending.has(key);
    if (isThere && !access.mustTakeBack(entry)) return 'pending';
    return isDirectChannelOf(channel, member.actor) && cancelled.has(seq) ? 'cancelled' : 'absent';
  };
  return { states: posts.map(stateOf) };
}

/** The history has to show that a post was for this member, or anybody could learn which jobs of others were cancelled. */
async function cancelledAmong(ports: PeriodParts, member: Member, posts: readonly EntryName[]): Promise<Set<number>> {
  const channel = directChannel(member.actor);
  const cancelled = new Set<number>();
  await readAt(
    posts.filter((post) => post.channel === channel && ports.cancelled.mayBeFinal(post.seq)).map(({ seq }) => seq),
    async (range) => pageOf(answered(await ports.posts.page({ channel, ...range })).posts),
    (post) => ports.cancelled.isFinal(printOf(post)) && cancelled.add(post.seq),
  );
  return cancelled;
}
