/**
 * Answers `findJobs`: finds the posts that have one of the given ids, reply to such a post, or are its child jobs. It
 * searches either all direct posts in the history, or the pending and parked posts of the agents that accept direct posts. The
 * answer never includes a post's content.
 */
import { linkOf } from '../../../domain/client/child.ts';
import { DIRECT_CHANNELS, directChannel, markOf, recipientOf } from '../../../domain/client/direct.ts';
import { type Member, memberKey, memberOf, principalOf } from '../../../domain/names.ts';
import { type Message, messageSchema, readJson, shaped } from '../../../domain/wire/message.ts';
import type { PostState } from '../../../domain/wire/ops/jobs.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { ChildIndex } from '../../children/child-index.ts';
import type { StoredPost } from '../../ports.ts';
import { owedTo } from '../../reader/queries/owed-answers.ts';
import type { OwedPorts } from '../../reader/queries/owed-ports.ts';
import { firstThatFit } from '../../reader/queries/page-filler.ts';
import type { Found, Query } from '../../reader/queries/record.ts';
import { shortId } from '../../short-id.ts';
import { printOf } from '../../writer/cancelled-posts.ts';
import type { HistoryIndex } from '../history/history-index.ts';
import { briefly } from '../rails/short-waits.ts';
import type { Inventory, OpenPosts } from './open-posts.ts';
import { areOrphans, type OrphanPorts } from './orphans.ts';
import { type StatePorts, withoutEntry } from './post-states.ts';
import { reportedRun } from './reported-runs.ts';

type Ports = StatePorts &
  OrphanPorts &
  OwedPorts & {
    readonly history: HistoryIndex;
    readonly openPosts: OpenPosts;
    readonly children: ChildIndex;
    maxPayload(): number;
  };
type Page = DataOf<'findJobs'>;
type Item = Page['items'][number];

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

/**
 * Builds one page of the answer from as many items as fit into a message. Each item comes with its sequence in the stream that
 * was searched. If not all items fit, the next request continues after the sequence of the last one that did.
 */
function pageOf(ports: Ports, items: readonly [at: number, Item][], end: Omit<Page, 'items'>): Page {
  const all = items.map(([, item]) => item);
  const page = firstThatFit(all, ports.maxPayload());
  if (page.length === all.length) return { items: page, ...end };
  return { items: page, after: items[page.length - 1]?.[0] ?? 0, more: true };
}

export function findJobs(ports: Ports, { ids, after = 0, pending, others = false }: ArgsOf<'findJobs'>): Promise<Page> {
  return pending ? findInRecord(ports, new Set(ids), after, others) : findInHistory(ports, new Set(ids), after);
}

async function findInHistory(ports: Ports, ids: ReadonlySet<string>, after: number): Promise<Page> {
  const found = await ports.history.search({ channel: DIRECT_CHANNELS, floor: 0 }, [...ids], after);
  const items = found.posts.flatMap(({ stored, message }): [number, Item][] => {
    const [to, msg] = [recipientOf(message.channel), outlineOf(message)];
    if (to === undefined || !namesAny(ids, msg.id, msg.replyTo, linkOf(msg)?.id)) return [];
    return [[stored.seq, { to, seq: stored.seq, msg, record: stateInHistory(ports, stored, message) }]];
  });
  return pageOf(ports, items, { after: found.upTo, more: found.more });
}

/**
 * The state of a direct post, judged from the history alone. If the post is also found among its recipient's pending or parked
 * posts, that state applies instead.
 */
function stateInHistory(ports: Ports, stored: StoredPost, message: Message): PostState {
  if (ports.cancelled.isFinal(printOf(stored))) return { state: 'gone', why: 'cancelled' };
  const { targets } = ports.index.route(message, message.from.id, stored.seq);
  const recipient = targets.find(({ member }) => directChannel(member.actor) === message.channel)?.member;
  if (recipient === undefined) return { state: 'gone', why: 'recipient' };
  return ports.writer.isSettled(stored.seq) ? withoutEntry(ports, recipient, stored.seq) : { state: 'pending' };
}

/** The members and channels whose pending or parked posts may refer to one of the ids, and so have to be searched. */
function scopesOf(inventory: Inventory, ids: ReadonlySet<string>): Pick<Query, 'member' | 'channel'>[] {
  if (inventory.kind === 'too-many') return inventory.members.map((member) => ({ member, channel: undefined }));
  const scopes = new Map<string, Pick<Query, 'member' | 'channel'>>();
  for (const { member, posts } of inventory.shelves) {
    for (const post of posts.values()) {
      if (post === undefined || !namesAny(ids, post.id, post.replyTo, post.parent?.id)) continue;
      const known = scopes.get(memberKey(member)) ?? post;
      scopes.set(memberKey(member), { member, channel: known.channel === post.channel ? post.channel : undefined });
    }
  }
  return [...scopes.values()];
}

async function findInRecord(ports: Ports, ids: ReadonlySet<string>, after: number, withOthers: boolean): Promise<Page> {
  const inventory = await ports.openPosts.inventory('tolerated');
  if (inventory === 'unknown') return { items: [], after, more: true };
  const found: { member: Member; post: Found }[] = [];
  const scopes = scopesOf(inventory, ids);
  const others = withOthers ? inventory.others.keys.map((key) => ({ member: memberOf(key), channel: undefined })) : [];
  for (const [position, { member, channel }] of [...scopes, ...others].entries()) {
    if (position >= scopes.length && found.length > 0) break;
    const isWanted = ({ id, replyTo, parent, at }: Omit<Found, 'state'>): boolean =>
      at > after && namesAny(ids, id, replyTo, parent?.id);
    const posts = await ports.record.find({ member, channel, ids: [...ids] }, isWanted);
    if (posts === 'unknown')
      return briefly(ports, ports.record.listed()).then(() => ({ items: [], after, more: true }));
    found.push(...posts.map((post) => ({ member, post })));
  }
  const first = found.sort((a, b) => a.post.at - b.post.at).slice(0, PENDING_PAGE);
  const items = await describe(ports, first);
  return pageOf(ports, items, { after: first.at(-1)?.post.at ?? after, more: first.length < found.length });
}

/**
 * Counts the child jobs that this job has posted. A child without a sequence was announced (`admitChildren`) but not posted
 * yet. It counts only if it replaces an earlier child, as a `number` above 1 shows.
 */
function childrenOf({ children }: Ports, member: Member, job: Found): Pick<Item, 'asked' | 'unkept'> {
  const parent = children.parent(member, job);
  if (parent === undefined) return {};
  const asked = children.childrenOf(parent).filter(([, { seq, number }]) => seq !== undefined || number > 1);
  return { asked: asked.length, unkept: parent.unkept };
}

async function describe(ports: Ports, found: readonly { member: Member; post: Found }[]): Promise<[number, Item][]> {
  const orphans = await areOrphans(
    ports,
    found.map(({ member, post: { channel, seq, id } }) => ({ member, channel, seq, id })),
  );
  const backlogs = new Map<Member, Awaited<ReturnType<typeof owedTo>>>();
  const items: [number, Item][] = [];
  for (const [position, { member, post }] of found.entries()) {
    const backlog = backlogs.get(member) ?? (await owedTo(ports, member));
    const data = await ports.record.read(member, post);
    backlogs.set(member, backlog);
    const message = data && shaped(messageSchema, readJson(data));
    if (message === undefined) continue;
    const { at, seq, channel, state, delivered, exitCode, whyParked, silentChildren } = post;
    const to = principalOf(member);
    const item = {
      to,
      seq,
      msg: outlineOf(message),
      ...childrenOf(ports, member, post),
      ...(orphans[position] && { orphan: true as const }),
    };
    if (state === 'parked') {
      items.push([at, { ...item, record: { state, exitCode }, key: at, reason: whyParked, silentChildren }]);
    } else {
      const run = reportedRun(ports, { principal: to, channel, seq }, true);
      const record = { state, delivered, ...ports.reports.presence(to), ...run };
      items.push([at, { ...item, record, backlog: backlog.pending }]);
    }
  }
  return items;
}
