/**
 * Finds a member's pending and parked posts by what the posts say. INBOX can only be read in order, so each message is
 * read once into a list. The list says where to look: whether a post is still there is asked of the store every time.
 */
import { markOf } from '../../domain/client/direct.ts';
import { type Member, memberKey } from '../../domain/names.ts';
import { BATCH_BYTES } from '../../domain/wire/batches.ts';
import type { Entry } from '../../domain/wire/entry.ts';
import { type Message, readJson } from '../../domain/wire/message.ts';
import { PARKED_MAX } from '../../domain/wire/parked.ts';
import type { HeldEntry, Parked } from '../ports.ts';
import type { OwedCounts } from '../writer/owed.ts';
import { sha256 } from '../writer/route-post.ts';
import { type BodyPorts, postBytes, withPosts } from './bodies.ts';
import type { OwedPorts } from './owed-answers.ts';
import { stillPending } from './peek.ts';

export interface RecordPorts extends Omit<OwedPorts, 'entries'>, Omit<BodyPorts, 'entries'> {
  readonly entries: OwedPorts['entries'];
  readonly parked: Parked;
  readonly owed: Pick<OwedCounts, 'of'>;
}

/** `at`: its sequence in INBOX. `id` and `replyTo` are as `shortId` makes them. */
export interface Listed extends Entry {
  readonly at: number;
  readonly from: string;
  /** The sender's lifecycle, if it is a direct post. */
  readonly uid: string | undefined;
  readonly id: string;
  readonly replyTo: string | undefined;
}
export interface Found extends Listed {
  readonly state: 'pending' | 'parked';
  /** A reader has had the pending post. */
  readonly delivered?: boolean;
  readonly exitCode?: number | undefined;
}
/** `unknown`: the list has grown, but is not complete yet. */
type Outcome = Found[] | 'unknown' | 'silent';

interface List {
  readonly posts: Map<number, Listed>;
  /** Everything up to this sequence of INBOX was read. */
  after: number;
  /** Until this monotonic time, a request is expected that goes on with it. */
  awaitedUntil?: number;
}

const PAGE = 256;
/** A long backlog is listed over several requests. */
const READ_MS = 1_000;
const NEXT_REQUEST_MS = 10_000;
/** Posts in all lists but the longest, which a quota may make longer than this; about 300 bytes each. */
const MOST_LISTED = 100_000;

export const shortId = (id: string): string => (id.length > 42 ? sha256(id) : id);

export class PostRecord {
  readonly #ports: RecordPorts;
  /** The one that was used last is at the end. */
  readonly #lists = new Map<string, List>();

  constructor(ports: RecordPorts) {
    this.#ports = ports;
  }

  /** A post moves to its new place before it leaves the old one, so one of the three reads finds it. */
  async find(member: Member, isWanted: (post: Listed) => boolean): Promise<Outcome> {
    let found: Found[] = [];
    for (const state of ['pending', 'parked', 'pending'] as const) {
      const known = new Set(found.map(({ at }) => at));
      const read = await this[state](member, (post) => isWanted(post) && !known.has(post.at));
      if (typeof read === 'string') return read;
      found = [...found, ...read];
    }
    return found;
  }

  async pending(member: Member, isWanted: (post: Listed) => boolean): Promise<Outcome> {
    const { entries, owed, clock } = this.#ports;
    const list = this.#listOf(memberKey(member), owed.of(memberKey(member)));
    const there = new Map<number, HeldEntry>();
    const keep = ({ seq, storedAt, entry }: HeldEntry) => there.set(seq, { seq, storedAt, entry, post: NO_POST });
    const until = clock.now().monotonicMs + READ_MS;
    for (let more = true; more; ) {
      if (clock.now().monotonicMs > until) {
        list.awaitedUntil = until + NEXT_REQUEST_MS;
        return 'unknown';
      }
      const page = await entries.page({ member, after: list.after, limit: PAGE });
      if (page.kind === 'silent') return 'silent';
      const whole = await withPosts(this.#ports, fitting(page.entries));
      if (whole.kind === 'silent') return 'silent';
      for (const held of whole.entries) {
        add(list, held.seq, held);
        keep(held);
      }
      more = page.more || whole.entries.length < page.entries.length;
    }
    const wanted = [...list.posts.values()].filter(isWanted).sort((a, b) => a.at - b.at);
    for (let seqs = wanted.flatMap(({ at }) => (there.has(at) ? [] : at)); seqs.length > 0; ) {
      const read = await entries.at({ member, seqs });
      if (read.kind === 'given-anew') this.#lists.delete(memberKey(member));
      if (read.kind !== 'read') return read.kind === 'silent' ? 'silent' : 'unknown';
      for (const held of read.entries) keep(held);
      seqs = seqs.filter((seq) => seq > read.readTo);
    }
    for (const { at } of wanted) if (!there.has(at)) list.posts.delete(at);
    const held = wanted.flatMap(({ at }) => there.get(at) ?? []);
    const pending = held.length === 0 ? new Map<number, boolean>() : await stillPending(this.#ports, member, held);
    if (pending === 'silent') return 'silent';
    return wanted.flatMap((post) =>
      pending.has(post.at) ? { ...post, state: 'pending', delivered: pending.get(post.at) === true } : [],
    );
  }

  async parked(member: Member, isWanted: (post: Listed) => boolean): Promise<Outcome> {
    const { parked, clock } = this.#ports;
    const list = this.#listOf(`parked ${memberKey(member)}`, PARKED_MAX);
    const until = clock.now().monotonicMs + READ_MS;
    for (let more = true; more; ) {
      if (clock.now().monotonicMs > until) return 'unknown';
      const page = await parked.page({ member, after: list.after, limit: PAGE });
      if (page.kind === 'silent') return 'silent';
      for (const post of page.posts) add(list, post.key, post);
      [list.after, more] = [Math.max(list.after, page.upTo), page.more];
    }
    const found: Found[] = [];
    for (const post of [...list.posts.values()].filter(isWanted)) {
      const page = await parked.page({ member, after: post.at - 1, limit: 1 });
      if (page.kind === 'silent') return 'silent';
      if (page.posts[0]?.key === post.at)
        found.push({ ...post, state: 'parked', exitCode: page.posts[0].note.exitCode });
      else list.posts.delete(post.at);
    }
    return found;
  }

  /** The post itself; undefined if it has gone meanwhile. */
  async read(member: Member, { at, state }: Found): Promise<Uint8Array | undefined | 'silent'> {
    const of = { member, after: at - 1, limit: 1 };
    const page = await this.#ports[state === 'parked' ? 'parked' : 'entries'].page(of);
    if (page.kind === 'silent') return 'silent';
    if ('posts' in page) return page.posts.find(({ key }) => key === at)?.post;
    const whole = await withPosts(this.#ports, page.entries);
    return whole.kind === 'silent' ? 'silent' : whole.entries.find(({ seq }) => seq === at)?.post;
  }

  /** Nobody reports removals, so a list is begun anew when it has far more posts than the store can have. */
  #listOf(key: string, stored: number): List {
    const known = this.#lists.get(key);
    const list = known !== undefined && known.posts.size <= 2 * stored + PAGE ? known : { posts: new Map(), after: 0 };
    this.#lists.delete(key);
    this.#lists.set(key, list);
    // Lists that are still growing go last, the shortest first. Otherwise they would push each other out for ever.
    const now = this.#ports.clock.now().monotonicMs;
    const worth = ({ posts, awaitedUntil = now }: List): number => (awaitedUntil > now ? posts.size : 0);
    const lists = [...this.#lists].sort(([, a], [, b]) => worth(a) - worth(b));
    const sizes = lists.map(([, { posts }]) => posts.size + PAGE);
    for (const [other] of lists) {
      if (sizes.reduce((sum, size) => sum + size) - Math.max(...sizes) <= MOST_LISTED) break;
      sizes.shift();
      this.#lists.delete(other);
    }
    return list;
  }
}

const NO_POST = new Uint8Array();

/** The first entries, as far as their posts fit into memory together. */
function fitting(entries: readonly HeldEntry[]): HeldEntry[] {
  let bytes = 0;
  return entries.filter((held) => {
    bytes += postBytes(held);
    return bytes - postBytes(held) < BATCH_BYTES;
  });
}

function add(list: List, at: number, { entry, post }: Pick<HeldEntry, 'entry' | 'post'>): void {
  list.after = Math.max(list.after, at);
  const message: Message = Object(readJson(post));
  const { from, id, replyTo } = message;
  if (entry === undefined || from === undefined) return;
  const [uid, named] = [markOf(message)?.uid, replyTo ? shortId(replyTo) : undefined];
  list.posts.set(at, { ...entry, at, from: from.id, uid: uid && shortId(uid), id: shortId(id), replyTo: named });
}
