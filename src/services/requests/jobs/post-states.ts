/**
 * Tells a sender the states of its direct posts, and cancels them on request. If the writer is behind, the answer does not
 * wait until it has caught up.
 */
import { directChannel, markOf } from '../../../domain/client/direct.ts';
import { type Member, memberKey, memberOf, principalOf } from '../../../domain/names.ts';
import { readPost } from '../../../domain/wire/message.ts';
import { type PostState, stateOfParked } from '../../../domain/wire/ops/jobs.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { pageOf, readAt } from '../../pending/read-at.ts';
import type { Found } from '../../pending/record.ts';
import type { StoredPost } from '../../ports.ts';
import { viewOf } from '../../reader/access/history-view.ts';
import { shortId } from '../../short-id.ts';
import { answered, orSilent, Silence } from '../../silence.ts';
import { type PostPrint, printOf } from '../../writer/cancelled-posts.ts';
import { settle } from '../backlog/confirm-posts.ts';
import { directAddress } from '../direct.ts';
import type { Lifecycle, PeriodParts } from '../period-parts.ts';
import type { Aside } from '../read-turns.ts';
import { briefly, onceListed } from '../short-waits.ts';
import { reportedRun } from './reported-runs.ts';

type Sent = ArgsOf<'postStates'>;
type States = DataOf<'postStates'>;

interface Look {
  /** The state of each post, by its sequence. A post that is missing from this map has the state `unknown`. */
  readonly states: Map<number, PostState>;
  readonly recipient?: Member;
  /** The posts that were found among the recipient's pending and parked posts. */
  readonly found: readonly Found[];
  /** The posts that the writer has not fanned out yet. They count as pending. */
  readonly unrouted: readonly PostPrint[];
  /** The sequences that the writer has not reached, and that are neither in the history, nor pending, nor parked. */
  readonly nowhere?: readonly number[];
}

const inOrder = (seqs: readonly number[], states: Look['states']): States => ({
  states: seqs.map((seq) => states.get(seq) ?? { state: 'unknown' }),
});

/** Returns a test of whether a post is from this sender, and not from an earlier agent that had the same name. */
function ownPosts({ index }: PeriodParts, sender: Lifecycle): (seq: number, uid: string | undefined) => boolean {
  const { floor } = viewOf(index, sender, directChannel(sender.member.actor));
  return (seq, uid) => (uid ? uid === sender.member.uid : seq > floor);
}

async function lookAtSent(
  ports: PeriodParts,
  sender: Lifecycle,
  { to, seqs, notes, isForRemoval = false }: Sent & { isForRemoval?: boolean },
): Promise<Look> {
  const from = principalOf(sender.member);
  const address = await directAddress(ports, from, { name: to });
  const { principal, lifecycleUid, joinCursor = Number.POSITIVE_INFINITY } = address.agent ?? {};
  const states = new Map<number, PostState>();
  for (const seq of seqs) if (seq <= joinCursor) states.set(seq, { state: 'gone', why: 'recipient' });
  if (principal === undefined) return { states, found: [], unrouted: [] };
  const recipient = memberOf(`${principal}.${lifecycleUid}`);

  const isOwn = ownPosts(ports, sender);
  const channel = directChannel(to);
  const presence = ports.reports.presence(principal);
  const found: Found[] = [];
  const lookInRecord = async (seqs: number[]): Promise<'read' | 'unknown'> => {
    const query = { member: recipient, channel, seqs, isForRemoval, isLook: !isForRemoval };
    const recorded =
      seqs.length === 0
        ? []
        : await ports.record.find(query, (post) => post.from === from && isOwn(post.seq, post.uid));
    if (recorded === 'unknown') return recorded;
    found.push(...recorded);
    for (const { seq, state, delivered, note, storedAt } of recorded) {
      // A post that is being parked or retried at this moment is found both as pending and as parked. It counts as pending.
      if (state === 'pending') {
        const run = reportedRun(ports, { principal, channel, seq }, notes);
        states.set(seq, { state, delivered, ...presence, ...run });
      } else if (!states.has(seq)) states.set(seq, stateOfParked({ note, storedAt }));
    }
    return 'read';
  };

  const routed = new Set(seqs.filter((seq) => seq > joinCursor && ports.writer.isSettled(seq)));
  const recorded = await lookInRecord([...routed]);
  const rest = new Set(seqs.filter((seq) => !states.has(seq) && !(routed.has(seq) && recorded === 'unknown')));
  const history = await inHistory(ports, sender, recipient, rest);
  const unrouted: PostPrint[] = [];
  for (const seq of rest) {
    const post = history.get(seq);
    if (post !== undefined && ports.cancelled.isFinal(post.print)) {
      states.set(seq, { state: 'gone', why: 'cancelled' });
    } else if (routed.has(seq)) {
      states.set(seq, post === undefined ? { state: 'gone', why: 'removed' } : withoutEntry(ports, recipient, seq));
    } else if (post?.isForRecipient) {
      states.set(seq, { state: 'pending', delivered: false, ...presence });
      unrouted.push(post.print);
    }
  }
  // If CHAT was lost and created anew, its sequences started again. A post from the old CHAT can then still be pending or
  // parked, with a sequence beyond the end of the new one. So look for those sequences too.
  const beyond = [...rest].filter((seq) => !routed.has(seq) && !history.has(seq));
  const nowhere = (await lookInRecord(beyond)) === 'read' ? beyond.filter((seq) => !states.has(seq)) : [];
  return { states, recipient, found, unrouted, nowhere };
}

/** The state of a post that was fanned out and is in the history, but is neither pending nor parked for the member. */
export function withoutEntry({ index, shortfalls }: PeriodParts, member: Member, seq: number): PostState {
  const channel = directChannel(member.actor);
  const row = index.membership(channel, member);
  const isMissed = row && shortfalls.hasMissed({ channel, member, generation: row.generation }, seq, row.shortfall);
  return isMissed ? { state: 'gone', why: 'quota' } : { state: 'absent' };
}

/**
 * Reads these sequences from the history, and returns those that are the sender's own posts on the recipient's direct
 * channel.
 */
async function inHistory(ports: PeriodParts, sender: Lifecycle, recipient: Member, seqs: Iterable<number>) {
  const of = { channel: directChannel(recipient.actor), sender: principalOf(sender.member) };
  const isOwn = ownPosts(ports, sender);
  const kept = new Map<number, { print: PostPrint; isForRecipient: boolean }>();
  const keep = (post: StoredPost): void => {
    const read = readPost(ports.space, post.subject, post.data);
    if (read.kind !== 'post' || !isOwn(post.seq, markOf(read.message)?.uid)) return;
    const { targets } = ports.index.route(read.message, of.sender, post.seq);
    const isForRecipient = targets.some(({ key }) => key === memberKey(recipient));
    kept.set(post.seq, { print: printOf(post), isForRecipient });
  };
  await readAt(seqs, async (range) => pageOf(answered(await ports.posts.page({ ...of, ...range })).posts), keep);
  return kept;
}

/**
 * Finds the sequences of the sender's posts by their ids. It searches the recipient's pending and parked posts, because a
 * post can still be there after it has left the history.
 */
export async function findSent(
  ports: PeriodParts,
  sender: Lifecycle,
  args: ArgsOf<'findSent'>,
  aside: Aside,
): Promise<DataOf<'findSent'>> {
  const from = principalOf(sender.member);
  const ids = args.ids.map(shortId);
  const address = await directAddress(ports, from, { name: args.to });
  if (address.agent === undefined) return { seqs: ids.map(() => null) };
  const isOwn = ownPosts(ports, sender);
  const member = memberOf(`${address.agent.principal}.${address.agent.lifecycleUid}`);
  const query = { member, channel: directChannel(args.to), ids };
  const found = await onceListed(ports, aside, () =>
    ports.record.find(query, (post) => post.from === from && isOwn(post.seq, post.uid)),
  );
  if (found === 'unknown') return {};
  const latest = new Map(found.sort((a, b) => a.seq - b.seq).map(({ id, seq }) => [id, seq]));
  return { seqs: ids.map((id) => latest.get(id) ?? null) };
}

export async function sentStates(ports: PeriodParts, sender: Lifecycle, sent: Sent): Promise<States> {
  const look = await lookAtSent(ports, sender, sent);
  return inOrder(sent.seqs, look.states);
}

/**
 * As `sentStates`, for posts that are known to have been in CHAT. If such a post is neither pending nor parked, and its
 * sequence is beyond the end of CHAT, it was lost with an earlier CHAT.
 */
export async function postedStates(ports: PeriodParts, sender: Lifecycle, sent: Sent): Promise<States> {
  const { states, nowhere = [] } = await lookAtSent(ports, sender, sent);
  if (nowhere.length > 0) {
    const end = answered(await ports.posts.frontier()).seq;
    for (const seq of nowhere) if (seq > end) states.set(seq, { state: 'gone', why: 'removed' });
  }
  return inOrder(sent.seqs, states);
}

/**
 * Cancels the sender's posts, and returns the states that they had before. Each post that is reported as `pending` or
 * `parked` is cancelled, and stays cancelled even if the daemon crashes.
 */
export async function takeBack(ports: PeriodParts, sender: Lifecycle, sent: Sent): Promise<States> {
  const look = await lookAtSent(ports, sender, { ...sent, isForRemoval: true });
  const { states, recipient, found, unrouted } = look;
  if (recipient === undefined) return inOrder(sent.seqs, states);
  const passed = answered(await ports.writer.cancel(unrouted));
  // If the writer could not skip a post, it is fanning that post out right now. The post's state becomes `unknown`, so that the
  // caller tries to cancel it again.
  for (const [seq] of unrouted) if (!passed.has(seq)) states.delete(seq);
  const pending = found.filter(({ state }) => state === 'pending');
  await settle(ports, recipient, pending);
  for (const { at, state } of found) {
    if (state === 'parked' && (await ports.parked.remove({ key: at })).kind !== 'removed') throw new Silence();
  }
  noteCancelled(ports, found);
  ports.reports.listeners.wake(principalOf(recipient));
  return inOrder(sent.seqs, states);
}

/**
 * Remembers that these posts were cancelled, except for those whose sequence the writer has not reached. Such a post exists
 * only if CHAT was lost and created anew, so that its sequences started again. A new post will get the same sequence, and must
 * not count as cancelled.
 */
export function noteCancelled(ports: PeriodParts, removed: readonly { seq: number }[]): void {
  ports.cancelled.noteFinal(removed.filter(({ seq }) => ports.writer.isSettled(seq)).map(({ seq }) => [seq]));
}

/**
 * Calls `ask` for the states of the posts, and then once more for those whose state is `unknown`. In between, it waits briefly
 * for the writer to fan those posts out, and for long backlogs to be loaded into memory.
 */
export async function askTwice(
  ports: PeriodParts,
  aside: Aside,
  seqs: number[],
  ask: (seqs: number[]) => Promise<States>,
): Promise<States> {
  const first = await ask(seqs);
  const unknown = seqs.filter((_, position) => first.states[position]?.state === 'unknown');
  if (unknown.length === 0) return first;
  const frontier = await ports.posts.frontier();
  if (frontier.kind === 'silent') return first;
  // Never wait for a sequence beyond the end of CHAT. The writer may never reach it, and would keep the wait in memory
  // indefinitely.
  const last = Math.min(Math.max(...unknown), frontier.seq);
  await aside(briefly(ports, Promise.all([ports.writer.settledTo(last), ports.record.listed()])));
  const second = await orSilent(ask(unknown));
  if (second === 'silent') return first;
  return { states: first.states.map((each) => (each.state === 'unknown' ? (second.states.shift() ?? each) : each)) };
}
