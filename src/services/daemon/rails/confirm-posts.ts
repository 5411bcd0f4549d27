/**
 * Confirms pending posts on a member's request, without the member pulling them from DLV. That works whether or not a post
 * has a copy there yet.
 */
import { directChannel } from '../../../domain/client/direct.ts';
import type { Member } from '../../../domain/names.ts';
import type { Entry } from '../../../domain/wire/entry.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { readChatSubject } from '../../../domain/wire/subjects.ts';
import type { Entries, HeldEntry } from '../../ports.ts';
import type { OwedPorts } from '../../reader/queries/owed-ports.ts';
import { stillPending } from '../../reader/queries/peek.ts';
import type { Found, PostRecord } from '../../reader/queries/record.ts';
import { entriesAt } from '../../reader/queries/sorted-entries.ts';
import type { Front } from '../../reader/review/review-requests.ts';
import { shortId } from '../../short-id.ts';
import { answered } from '../../silence.ts';
import type { Aside } from './read-turns.ts';
import { awaitWriter, onceListed, type WriterPorts } from './short-waits.ts';

export interface ConfirmPorts extends WriterPorts {
  readonly space: string;
  readonly record: PostRecord;
  /**
   * Removes these entries of the member, and their copies. `entries` maps each entry's sequence in INBOX to its post's sequence
   * in CHAT.
   */
  settle(member: Member, entries: ReadonlyMap<number, number>, front?: Front): Promise<unknown>;
}

type Reply = { from: string; id: string; replyTo?: string | undefined };
type NamedEntry = HeldEntry & { readonly entry: Entry };

const keyOf = ({ from, id, replyTo }: Reply): string => JSON.stringify([from, id, replyTo]);

export async function confirmReplies(
  ports: ConfirmPorts,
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
  await settlePending(ports, member, found);
  const settled = new Set(found.map(keyOf));
  const missing = isRouted ? 'absent' : 'unknown';
  return { states: named.map((reply) => ({ state: settled.has(keyOf(reply)) ? 'pending' : missing })) };
}

/**
 * Confirms the post with this sequence. Its channel is looked up in the history, to narrow the search of the member's pending
 * posts. If the history no longer has the post, all channels are searched.
 */
export async function confirmPost(
  ports: ConfirmPorts,
  member: Member,
  { seq }: ArgsOf<'confirmPost'>,
  aside: Aside,
): Promise<DataOf<'confirmPost'>> {
  if (!ports.writer.isSettled(seq)) return { again: true };
  const history = answered(await ports.posts.between({ after: Math.max(0, seq - 1), upTo: seq }));
  const channel = readChatSubject(ports.space, history.posts[0]?.subject ?? '')?.channel;
  const query = { member, channel, seqs: [seq], isForRemoval: true };
  const found = await onceListed(ports, aside, () => ports.record.find(query, () => true, ['pending']));
  if (found !== 'unknown') await settlePending(ports, member, found);
  return { again: found === 'unknown' };
}

export async function confirmPosts(
  ports: ConfirmPorts & { readonly entries: Entries },
  member: Member,
  { posts }: ArgsOf<'confirmPosts'>,
): Promise<DataOf<'confirmPosts'>> {
  await settleNamed(ports, member, await namedEntries(ports, member, posts));
  return { confirmed: true };
}

/**
 * Confirms only those of the posts that none of the member's clients has received yet. Calls for one member must not overlap,
 * or two of its workers could both be told that they have confirmed the same post.
 */
export async function confirmUnread(
  ports: ConfirmPorts & OwedPorts,
  member: Member,
  { posts }: ArgsOf<'confirmPosts'>,
): Promise<DataOf<'confirmPosts'>> {
  const named = await namedEntries(ports, member, posts);
  const isDelivered = await stillPending(ports, member, named, { isForRemoval: true });
  const unread = named.filter(({ seq }) => isDelivered.get(seq) === false);
  await settleNamed(ports, member, unread);
  const stateOf = (key: number) =>
    !isDelivered.has(key) ? 'absent' : isDelivered.get(key) ? 'delivered' : 'confirmed';
  return { confirmed: true, states: posts.map(({ key }) => stateOf(key)) };
}

/**
 * Returns the member's entries that match one of `posts` in all three of key (the sequence in INBOX), channel and post
 * sequence. The post sequence alone is ambiguous, because posts from the hosted server are numbered separately. So is the key
 * alone, because if INBOX loses its newest messages, it gives their sequences to new ones.
 */
async function namedEntries(
  ports: { readonly entries: Entries },
  member: Member,
  posts: ArgsOf<'confirmPosts'>['posts'],
): Promise<NamedEntry[]> {
  const keys = posts.map(({ key }) => ({ seq: key }));
  return (await entriesAt(ports, member, keys)).filter((held): held is NamedEntry =>
    posts.some(
      ({ key, channel, seq }) => key === held.seq && channel === held.entry?.channel && seq === held.entry.seq,
    ),
  );
}

async function settleNamed(ports: ConfirmPorts, member: Member, named: readonly NamedEntry[]): Promise<void> {
  if (named.length > 0) await ports.settle(member, new Map(named.map(({ seq, entry }) => [seq, entry.seq])));
}

export async function settlePending(ports: ConfirmPorts, member: Member, found: readonly Found[]): Promise<void> {
  const pending = found.filter(({ state }) => state === 'pending');
  if (pending.length > 0) await ports.settle(member, new Map(pending.map(({ at, seq }) => [at, seq])));
}
