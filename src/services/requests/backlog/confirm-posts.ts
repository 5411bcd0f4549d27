/**
 * Confirms pending posts on a member's request, without the member pulling them from DLV. That works whether or not a post
 * has a copy there yet.
 */
import { directChannel } from '../../../domain/client/direct.ts';
import { type Member, memberKey, principalOf } from '../../../domain/names.ts';
import type { EntryName } from '../../../domain/wire/ops/pending.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { readChatSubject } from '../../../domain/wire/subjects.ts';
import { entriesAt } from '../../pending/read-at.ts';
import { type Placed, placeOf, stillPending } from '../../pending/still-pending.ts';
import type { ChatSeq } from '../../ports.ts';
import type { Front } from '../../reader/review/review-requests.ts';
import { shortId } from '../../short-id.ts';
import { answered } from '../../silence.ts';
import type { JobPorts, PeriodParts } from '../period-parts.ts';
import type { Aside } from '../read-turns.ts';
import { awaitWriter, onceListed } from '../short-waits.ts';

type Reply = { from: string; id: string; replyTo?: string | undefined };
type NamedEntry = Placed & { readonly seq: ChatSeq };

const keyOf = ({ from, id, replyTo = '' }: Reply): string => JSON.stringify([from, id, replyTo]);

export async function confirmReplies(
  ports: PeriodParts,
  member: Member,
  replies: readonly Reply[],
  aside: Aside,
): Promise<DataOf<'settlePosts'>> {
  const named = replies.map(({ from, id, replyTo = '' }) => ({ from, id: shortId(id), replyTo: shortId(replyTo) }));
  const wanted = new Set(named.map(keyOf));
  const frontier = answered(await ports.posts.frontier());
  const isRouted = await awaitWriter(ports, aside, frontier.seq);
  const query = { member, channel: directChannel(member.actor), ids: named.map(({ id }) => id), isForRemoval: true };
  const found = await onceListed(ports, aside, () =>
    ports.record.find(query, (post) => wanted.has(keyOf(post)), ['pending']),
  );
  if (found === 'unknown') return { states: named.map(() => ({ state: 'unknown' })) };
  await settle(ports, member, found);
  const settled = new Set(found.map(keyOf));
  const missing = isRouted ? 'absent' : 'unknown';
  return { states: named.map((reply) => ({ state: settled.has(keyOf(reply)) ? 'pending' : missing })) };
}

/**
 * Confirms the post with this sequence. Its channel is looked up in the history, to narrow the search of the member's pending
 * posts. If the history no longer has the post, all channels are searched.
 */
export async function confirmPost(
  ports: PeriodParts,
  member: Member,
  { seq }: ArgsOf<'confirmPost'>,
  aside: Aside,
): Promise<DataOf<'confirmPost'>> {
  if (!ports.writer.isSettled(seq)) return { again: true };
  const history = answered(await ports.posts.between({ after: Math.max(0, seq - 1), upTo: seq }));
  const channel = readChatSubject(ports.space, history.posts[0]?.subject ?? '')?.channel;
  const query = { member, channel, seqs: [seq], isForRemoval: true };
  const found = await onceListed(ports, aside, () => ports.record.find(query, () => true, ['pending']));
  if (found !== 'unknown') await settle(ports, member, found);
  return { again: found === 'unknown' };
}

export async function confirmPosts(
  ports: JobPorts,
  member: Member,
  { posts, unread }: ArgsOf<'confirmPosts'>,
): Promise<DataOf<'confirmPosts'>> {
  if (unread) return ports.moving(member.actor, () => confirmUnread(ports, member, posts));
  await settle(ports, member, await namedEntries(ports, member, posts));
  return { confirmed: true };
}

/**
 * Confirms only those of the posts that none of the member's clients has received yet. Calls for one member must not overlap,
 * or two of its workers could both be told that they have confirmed the same post.
 */
async function confirmUnread(ports: PeriodParts, member: Member, posts: EntryName[]): Promise<DataOf<'confirmPosts'>> {
  const named = await namedEntries(ports, member, posts);
  const isDelivered = await stillPending(ports, member, named, { withMaybeHad: true });
  const unread = named.filter(({ at }) => isDelivered.get(at) === false);
  await settle(ports, member, unread);
  const stateOf = (key: number) =>
    !isDelivered.has(key) ? 'absent' : isDelivered.get(key) ? 'delivered' : 'confirmed';
  return { confirmed: true, states: posts.map(({ key }) => stateOf(key)) };
}

/**
 * Returns the member's entries that match one of `posts` in all three of key (the sequence in INBOX), channel and post
 * sequence. The post sequence alone is ambiguous, because posts from the hosted server are numbered separately. So is the key
 * alone, because if INBOX loses its newest messages, it gives their sequences to new ones.
 */
async function namedEntries(ports: PeriodParts, member: Member, posts: EntryName[]): Promise<NamedEntry[]> {
  const keys = posts.map(({ key }) => key);
  return (await entriesAt(ports.entries, member, keys))
    .flatMap((held) => (held.entry ? { ...placeOf(held), seq: held.entry.seq } : []))
    .filter((each) =>
      posts.some(({ key, channel, seq }) => key === each.at && channel === each.channel && seq === each.seq),
    );
}

/** Removes these entries of the member, and their copies. Each has to be read just before, since the cache only points. */
export async function settle(
  ports: PeriodParts,
  member: Member,
  posts: readonly NamedEntry[],
  front?: Front,
): Promise<void> {
  if (posts.length === 0) return;
  const entries = new Map(posts.map(({ at, seq }) => [at, seq]));
  ports.reports.noteSettled(principalOf(member), entries.values());
  await ports.review(memberKey(member), { kind: 'settle', entries, front });
}
