/** Says what the record has of a direct post, and settles posts that nobody is going to pull. */
import { directChannel, markOf } from '../../domain/client/direct.ts';
import { type Member, principalOf } from '../../domain/names.ts';
import { readJson } from '../../domain/wire/message.ts';
import type { ArgsOf, DataOf, PostState } from '../../domain/wire/rail.ts';
import type { AclState } from '../../domain/wire/rows.ts';
import type { Parked, Posts } from '../ports.ts';
import { memberOf } from '../reader/authorize.ts';
import type { ReaderReports } from '../reader/reader-reports.ts';
import { type Found, type Listed, type PostRecord, shortId } from '../reader/record.ts';
import type { Shortfalls } from '../writer/shortfalls.ts';
import { type DirectPorts, directAddress, viewOf } from './direct.ts';

export interface StatePorts extends DirectPorts {
  readonly posts: Posts;
  readonly parked: Parked;
  readonly record: PostRecord;
  /** The latest posts that were taken back. Their senders may have missed the answer, or have no room to record it. */
  readonly takenBack: Set<number>;
  readonly reports: Pick<ReaderReports, 'attendance' | 'runOf'>;
  readonly shortfalls: Pick<Shortfalls, 'hasMissed'>;
  /** Whether the writer has stored the entries of this post. */
  isRouted(seq: number): boolean;
  /** Waits for that, but not for long. */
  routed(seq: number): Promise<void>;
  /** Has the member's lane remove these entries and their copies: INBOX sequence → sequence of the post. */
  settle(member: Member, entries: ReadonlyMap<number, number>): Promise<unknown>;
}

const TAKEN_BACK_MAX = 100_000;

type Sender = { member: Member; acl: AclState };
type States = DataOf<'postStates'> | 'silent';
type Reply = { from: string; id: string; replyTo?: string | undefined };

/** Waits for the writer to pass this post, or the last one that exists, and returns that sequence. */
async function untilRouted({ posts, routed }: StatePorts, seq = Number.POSITIVE_INFINITY): Promise<number | 'silent'> {
  const frontier = await posts.frontier();
  if (frontier.kind === 'silent') return 'silent';
  await routed(Math.min(seq, frontier.seq));
  return frontier.seq;
}

/** Another agent may have had the sender's name before. */
function ownPosts({ index }: StatePorts, sender: Sender): (seq: number, uid: string | undefined) => boolean {
  const { floor } = viewOf(index, sender, directChannel(sender.member.actor));
  return (seq, uid) => (uid ? uid === sender.member.uid : seq > floor);
}

async function lookAtSent(ports: StatePorts, sender: Sender, { to, seqs }: ArgsOf<'postStates'>) {
  const { index, record, shortfalls } = ports;
  const [from, channel] = [principalOf(sender.member), directChannel(to)];
  const [address, last] = await Promise.all([directAddress(ports, from, to), untilRouted(ports, Math.max(...seqs))]);
  if (address === 'silent' || last === 'silent') return 'silent';
  const { principal, lifecycleUid, joinCursor = Number.POSITIVE_INFINITY } = address.agent ?? {};
  const member = principal === undefined ? undefined : memberOf(`${principal}.${lifecycleUid}`);
  const isOwn = ownPosts(ports, sender);
  const routed = new Set(seqs.filter((seq) => seq > joinCursor && ports.isRouted(seq)));
  const isWanted = (post: Listed): boolean =>
    routed.has(post.seq) && isOwn(post.seq, post.uid) && post.from === from && post.channel === channel;
  const found = member === undefined || routed.size === 0 ? [] : await record.find(member, isWanted);
  if (found === 'silent') return 'silent';
  if (found === 'unknown') return { states: seqs.map((): PostState => ({ state: 'unknown' })), found: [], member };
  // A post that is being parked or retried is in both places, and counts as pending.
  const bySeq = new Map(found.toSorted((a, b) => a.state.localeCompare(b.state)).map((post) => [post.seq, post]));
  const absent = [...routed].filter((seq) => !bySeq.has(seq));
  const kept = await inHistory(ports, { channel, sender: from }, absent);
  if (kept === 'silent') return 'silent';
  const row = member && index.membership(channel, member);
  const states = seqs.map((seq): PostState => {
    const post = bySeq.get(seq);
    if (post?.state === 'parked') return { state: 'parked', exitCode: post.exitCode };
    if (post !== undefined) return { state: 'pending', delivered: post.delivered, ...reported(ports, principal, seq) };
    if (seq <= joinCursor) return { state: 'gone', why: 'recipient' };
    if (!routed.has(seq)) return { state: 'unknown' };
    if (!kept.has(seq) || !isOwn(seq, kept.get(seq))) return { state: 'gone', why: 'removed' };
    if (ports.takenBack.has(seq)) return { state: 'gone', why: 'cancelled' };
    const isMissed = row && shortfalls.hasMissed({ channel, member, generation: row.generation }, seq, row.shortfall);
    return isMissed ? { state: 'gone', why: 'quota' } : { state: 'absent' };
  });
  return { states, found, member };
}

function reported({ reports }: StatePorts, principal = '', seq: number): Partial<PostState> {
  const [{ readers }, run] = [reports.attendance(principal), reports.runOf(principal, seq)];
  return { readers, ...(run === 'returned' ? { returned: true } : { runningMs: run }) };
}

/** A post may be pending for longer than the history has it. */
export async function findSent(
  ports: StatePorts,
  sender: Sender,
  { to, ids }: ArgsOf<'findSent'>,
): Promise<DataOf<'findSent'> | 'silent'> {
  const [from, channel, wanted] = [principalOf(sender.member), directChannel(to), new Set(ids.map(shortId))];
  const address = await directAddress(ports, from, to);
  if (address === 'silent') return address;
  if (address.agent === undefined) return { seqs: ids.map(() => null) };
  const isOwn = ownPosts(ports, sender);
  const found = await ports.record.find(
    memberOf(`${address.agent.principal}.${address.agent.lifecycleUid}`),
    (post) => wanted.has(post.id) && post.from === from && post.channel === channel && isOwn(post.seq, post.uid),
  );
  if (typeof found === 'string') return found === 'silent' ? found : {};
  const latest = new Map(found.sort((a, b) => a.seq - b.seq).map(({ id, seq }) => [id, seq]));
  return { seqs: ids.map((id) => latest.get(shortId(id)) ?? null) };
}

/** Those of these sequences that are posts of the sender on the channel, each with the lifecycle in its mark. */
async function inHistory({ posts }: StatePorts, of: { channel: string; sender: string }, seqs: readonly number[]) {
  const kept = new Map<number, string | undefined>();
  for (let left = seqs; left.length > 0; ) {
    const page = await posts.page({ ...of, after: Math.min(...left) - 1 });
    if (page.kind === 'silent') return 'silent';
    for (const { seq, data } of page.posts) if (left.includes(seq)) kept.set(seq, markOf(Object(readJson(data)))?.uid);
    left = left.filter((seq) => page.more && seq > (page.posts.at(-1)?.seq ?? seq));
  }
  return kept;
}

export async function sentStates(ports: StatePorts, sender: Sender, args: ArgsOf<'postStates'>): Promise<States> {
  const look = await lookAtSent(ports, sender, args);
  return look === 'silent' ? look : { states: look.states };
}

export async function takeBack(ports: StatePorts, sender: Sender, args: ArgsOf<'postStates'>): Promise<States> {
  const look = await lookAtSent(ports, sender, args);
  if (look === 'silent') return look;
  if (look.member !== undefined) await settle(ports, look.member, look.found);
  for (const { at, state } of look.found) {
    if (state === 'parked' && (await ports.parked.remove({ key: at })).kind !== 'removed') return 'silent';
  }
  const { takenBack } = ports;
  for (const { seq } of look.found) takenBack.add(seq);
  for (const seq of takenBack) {
    if (takenBack.size <= TAKEN_BACK_MAX) break;
    takenBack.delete(seq);
  }
  return { states: look.states };
}

export async function confirmReplies(ports: StatePorts, member: Member, replies: readonly Reply[]): Promise<States> {
  const keyOf = ({ from, id, replyTo }: Reply): string => JSON.stringify([from, id, replyTo]);
  const keys = replies.map(({ from, id, replyTo = '' }) => keyOf({ from, id: shortId(id), replyTo: shortId(replyTo) }));
  const [wanted, channel] = [new Set(keys), directChannel(member.actor)];
  const last = await untilRouted(ports);
  if (last === 'silent') return last;
  const isRouted = ports.isRouted(last);
  const found = await ports.record.pending(member, (post) => post.channel === channel && wanted.has(keyOf(post)));
  if (found === 'silent') return found;
  const settled = new Set(found === 'unknown' ? [] : (await settle(ports, member, found)).map(keyOf));
  const missing = isRouted && found !== 'unknown' ? 'absent' : 'unknown';
  return { states: keys.map((key) => ({ state: settled.has(key) ? 'pending' : missing })) };
}

export async function confirmPost(
  ports: StatePorts,
  member: Member,
  { seq }: ArgsOf<'confirmPost'>,
): Promise<DataOf<'confirmPost'> | 'silent'> {
  const found = ports.isRouted(seq) ? await ports.record.pending(member, (post) => post.seq === seq) : 'unknown';
  if (found === 'silent') return found;
  if (found !== 'unknown') await settle(ports, member, found);
  return { again: found === 'unknown' };
}

async function settle(ports: StatePorts, member: Member, found: readonly Found[]): Promise<Found[]> {
  const pending = found.filter(({ state }) => state === 'pending');
  if (pending.length > 0) await ports.settle(member, new Map(pending.map(({ at, seq }) => [at, seq])));
  return pending;
}
