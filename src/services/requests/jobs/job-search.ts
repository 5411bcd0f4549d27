/**
 * Answers `findJobs`: finds the posts that have a given sequence or id, reply to such a post, or are its child jobs. It
 * searches either all direct posts in the history, or the pending and parked posts of the agents that accept direct posts. The
 * answer never includes a post's content.
 */

import { linkOf } from '../../../domain/client/child.ts';
import { DIRECT_CHANNELS, isDirectChannelOf, isReply, markOf, recipientOf } from '../../../domain/client/direct.ts';
import { contentDigestOf } from '../../../domain/client/reused-id.ts';
import { type Member, memberKey, memberOf, principalOf } from '../../../domain/names.ts';
import { type Message, messageSchema, readJson, readPost, shaped } from '../../../domain/wire/message.ts';
import { type PostState, stateOfParked } from '../../../domain/wire/ops/jobs.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { Inventory } from '../../pending/open-posts.ts';
import type { PostKeys } from '../../pending/post-list.ts';
import { readSideBySide } from '../../pending/read-at.ts';
import type { Found, Query } from '../../pending/record.ts';
import type { Summary } from '../../pending/summary.ts';
import type { StoredPost } from '../../ports.ts';
import { shortId } from '../../short-id.ts';
import { answered, eachAnswered } from '../../silence.ts';
import { printOf } from '../../writer/cancelled-posts.ts';
import { owedTo } from '../backlog/owed-answers.ts';
import type { RequestPorts } from '../operation.ts';
import { firstThatFit } from '../page-filler.ts';
import { briefly } from '../short-waits.ts';
import { areOrphans } from './orphans.ts';
import { withoutEntry } from './post-states.ts';
import { reportedRun } from './reported-runs.ts';

type Page = DataOf<'findJobs'>;
type Item = Page['items'][number];
type Scope = Pick<Query, 'member' | 'channel'>;
type OwnedPost = Found & { readonly member: Member };

/** The most pending or parked posts in one answer. Each of them costs a request to the broker. */
const PENDING_PAGE = 256;

const namesAny = (ids: ReadonlySet<string>, ...named: (string | undefined)[]): boolean =>
  named.some((id) => id !== undefined && ids.has(id));

/** Returns the post without its content, and with long ids replaced by their hashes (`shortId`). */
function outlineOf(message: Message): Message {
  const { id, ts, space, from, channel, replyTo } = message;
  const mark = markOf(message);
  return {
    ...{ id: shortId(id), ts, space, from: { id: from.id, name: '' }, channel, parts: [] },
    ...(replyTo && { replyTo: shortId(replyTo) }),
    direct: mark && { ...mark, uid: shortId(mark.uid) },
    parent: linkOf(message),
  };
}

/** A child's id derives from its content, so it needs no digest. */
function contentField(message: Message): Pick<Item, 'content'> {
  const isDirectJob = markOf(message) !== undefined && !isReply(message);
  return isDirectJob && linkOf(message) === undefined ? { content: contentDigestOf(message) } : {};
}

/**
 * Builds one page of the answer from as many items as fit into a message. Each item comes with its sequence in the stream that
 * was searched. If not all items fit, the next request continues after the sequence of the last one that did.
 */
function pageOf(ports: RequestPorts, items: readonly [at: number, Item][], end: Omit<Page, 'items'>): Page {
  const all = items.map(([, item]) => item);
  const page = firstThatFit(all, ports.maxPayload());
  if (page.length === all.length) return { items: page, ...end };
  return { items: page, after: items[page.length - 1]?.[0] ?? 0, more: true };
}

/** Which pending or parked posts are searched for. */
interface Wanted {
  readonly keys: PostKeys;
  has(post: Summary): boolean;
}

export function findJobs(
  ports: RequestPorts,
  { ids = [], seq, after = 0, pending, others = false }: ArgsOf<'findJobs'>,
): Promise<Page> {
  const named = new Set(ids);
  if (!pending) return seq === undefined ? findInHistory(ports, named, after) : findAt(ports, seq);
  const wanted: Wanted =
    seq === undefined
      ? { keys: { ids }, has: ({ id, replyTo, parent }) => namesAny(named, id, replyTo, parent?.id) }
      : { keys: { seqs: [seq] }, has: (post) => post.seq === seq };
  return findInRecord(ports, wanted, after, others);
}

/** The direct post with this sequence in the history. */
async function findAt(ports: RequestPorts, seq: number): Promise<Page> {
  const { posts } = answered(await ports.posts.between({ after: seq - 1, upTo: seq }));
  const items = posts.flatMap((stored): Item[] => {
    const read = readPost(ports.space, stored.subject, stored.data);
    if (read.kind !== 'post') return [];
    const { message } = read;
    const to = recipientOf(message.channel);
    if (to === undefined) return [];
    const record = stateInHistory(ports, stored, message);
    return [{ to, seq, id: message.id, msg: outlineOf(message), ...contentField(message), record }];
  });
  return { items, after: seq, more: false };
}

async function findInHistory(ports: RequestPorts, ids: ReadonlySet<string>, after: number): Promise<Page> {
  const found = await ports.history.search({ channel: DIRECT_CHANNELS, floor: 0 }, [...ids], after, readSideBySide);
  const items = found.posts.flatMap(({ stored, message }): [number, Item][] => {
    const [to, msg] = [recipientOf(message.channel), outlineOf(message)];
    if (to === undefined || !namesAny(ids, msg.id, msg.replyTo, linkOf(msg)?.id)) return [];
    const record = stateInHistory(ports, stored, message);
    return [[stored.seq, { to, seq: stored.seq, msg, ...contentField(message), record }]];
  });
  return pageOf(ports, items, { after: found.upTo, more: found.more });
}

/**
 * The state of a direct post, judged from the history alone. If the post is also found among its recipient's pending or parked
 * posts, that state applies instead.
 */
function stateInHistory(ports: RequestPorts, stored: StoredPost, message: Message): PostState {
  if (ports.cancelled.isFinal(printOf(stored))) return { state: 'gone', why: 'cancelled' };
  const { targets } = ports.index.route(message, message.from.id, stored.seq);
  const recipient = targets.find(({ member }) => isDirectChannelOf(message.channel, member.actor))?.member;
  if (recipient === undefined) return { state: 'gone', why: 'recipient' };
  return ports.writer.isSettled(stored.seq) ? withoutEntry(ports, recipient, stored.seq) : { state: 'pending' };
}

/** The members and channels whose pending or parked posts may be wanted, and so have to be searched. */
function scopesOf(inventory: Inventory, wanted: Wanted): Scope[] {
  if (inventory.kind === 'too-many') return inventory.members.map((member) => ({ member, channel: undefined }));
  const scopes = new Map<string, Scope>();
  for (const { member, summaries } of inventory.shelves) {
    for (const post of summaries.filter(wanted.has)) {
      const known = scopes.get(memberKey(member)) ?? post;
      scopes.set(memberKey(member), { member, channel: known.channel === post.channel ? post.channel : undefined });
    }
  }
  return [...scopes.values()];
}

async function findInRecord(ports: RequestPorts, wanted: Wanted, after: number, withOthers: boolean): Promise<Page> {
  const inventory = await ports.openPosts.inventory('tolerated');
  if (inventory === 'unknown') return { items: [], after, more: true };
  const seqs = 'seqs' in wanted.keys ? wanted.keys.seqs : [];
  const runsIt = ({ member }: { member: Member }): boolean =>
    seqs.some((seq) => ports.reports.runOf(principalOf(member), seq) !== undefined);
  const unlisted = inventory.others.keys.map((key) => ({ member: memberOf(key), channel: undefined }));
  const scopes = [...scopesOf(inventory, wanted), ...unlisted.filter(runsIt)];
  let isListing = false;
  const search = async (scope: Scope): Promise<OwnedPost[]> => {
    if (isListing) return [];
    const query = { ...scope, ...wanted.keys, readAt: readSideBySide };
    const posts = await ports.record.find(query, (post) => post.at > after && wanted.has(post));
    isListing ||= posts === 'unknown';
    return posts === 'unknown' ? [] : posts.map((post) => ({ ...post, member: scope.member }));
  };
  let found = (await eachAnswered(scopes, search)).flat();
  for (const scope of withOthers ? unlisted : []) if (found.length === 0) found = await search(scope);
  if (isListing) return briefly(ports, ports.record.listed()).then(() => ({ items: [], after, more: true }));
  const first = found.sort((a, b) => a.at - b.at).slice(0, PENDING_PAGE);
  const items = await describe(ports, first, seqs.length > 0);
  return pageOf(ports, items, { after: first.at(-1)?.at ?? after, more: first.length < found.length });
}

/**
 * Counts the child jobs that this job has posted. A child without a sequence was announced (`admitChildren`) but not posted
 * yet. It counts only if it replaces an earlier child, as a `number` above 1 shows.
 */
function childrenOf({ children }: RequestPorts, member: Member, job: Found): Pick<Item, 'asked' | 'unkept'> {
  const parent = children.parent(member, job);
  if (parent === undefined) return {};
  const asked = children.childrenOf(parent).filter(([, { seq, number }]) => seq !== undefined || number > 1);
  return { asked: asked.length, unkept: parent.unkept };
}

/** Undefined if the post has gone. */
async function readOutline(
  ports: RequestPorts,
  post: OwnedPost,
  withId: boolean,
): Promise<Pick<Item, 'id' | 'msg' | 'content'> | undefined> {
  const data = await ports.record.read(post.member, post);
  const message = data && shaped(messageSchema, readJson(data));
  return message && { ...(withId && { id: message.id }), msg: outlineOf(message), ...contentField(message) };
}

async function describe(ports: RequestPorts, found: readonly OwnedPost[], withIds: boolean): Promise<[number, Item][]> {
  const orphans = await areOrphans(ports, found, found);
  const members = [...new Set(found.map(({ member }) => member))];
  const backlogs = await eachAnswered(members, (member) => owedTo(ports, member));
  const outlines = await eachAnswered(found, (post) => readOutline(ports, post, withIds));
  const items: [number, Item][] = [];
  for (const [position, post] of found.entries()) {
    const outline = outlines[position];
    if (outline === undefined) continue;
    const { member, at, seq, channel, state, delivered, note } = post;
    const to = principalOf(member);
    const item = {
      to,
      seq,
      ...outline,
      ...childrenOf(ports, member, post),
      ...(orphans[position] && { orphan: true as const }),
    };
    if (state === 'parked') {
      const { reason, silentChildren } = note ?? {};
      items.push([at, { ...item, record: stateOfParked(post), key: at, reason, silentChildren }]);
    } else {
      const run = reportedRun(ports, { principal: to, channel, seq }, true);
      const record = { state, delivered, ...ports.reports.presence(to), ...run };
      items.push([at, { ...item, record, backlog: backlogs[members.indexOf(member)]?.pending }]);
    }
  }
  return items;
}
