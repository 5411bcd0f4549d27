/** Measures the store of a space, sets the limit of CHAT, and removes old history. */
import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { readManagerNumbers } from '../../domain/config.ts';
import { type ChatLimit, isCloseEnough, limitIn, limitOf, type StreamRoom } from '../../domain/storage/chat-limit.ts';
import {
  AGED_METADATA,
  type Backlog,
  type Guarding,
  historyIn,
  type LastAged,
  lastAgedIn,
  withGuard,
  withHistory,
} from '../../domain/storage/history-limit.ts';
import { shareOf } from '../../domain/storage/node-room.ts';
import {
  type Disk,
  ROOM_METADATA,
  type Room,
  roomOf,
  type StoreLimits,
  type StoreUse,
} from '../../domain/storage/room.ts';
import { streams } from '../../domain/wire/subjects.ts';
import { readSettings } from '../local/broker/saved-settings.ts';
import { brokerFolder } from '../local/workspace/workspace.ts';
import type { GatedBroker } from '../nats/connection/gated-broker.ts';
import { StreamStore } from '../nats/streams/stream-store.ts';
import { OwedPosts } from './live-posts.ts';
import { MemberCounts } from './member-counts.ts';
import { must } from './must.ts';
import { NodeDisks } from './node-disks.ts';
import { removedBytes } from './removed-bytes.ts';
import { readStreamRoom, writerBacklog } from './store-size.ts';
import { type Cut, Trimmer } from './trim.ts';

export interface Measurement {
  readonly limits: StoreLimits;
  readonly use: StoreUse;
  readonly room: Room | undefined;
  readonly chat: StreamRoom;
  readonly bytes: { readonly history: number; readonly pending: number; readonly copies: number };
  readonly writer: Backlog;
  readonly guarding: Guarding;
  /** The `--history` that CHAT has lost, and gets again. */
  readonly lostHistory?: number | undefined;
  /** What exceeds `--history`. The wanted limit counts it as gone already, so that removing it makes no room. */
  readonly cuts: readonly Cut[];
  readonly wanted: ChatLimit;
  /** Whether the limit of CHAT is too far from the wanted one. */
  readonly isDue: boolean;
}

/** `count` posts, up to the sequence `upTo`, were stored before the time `before`. */
export type Aged = { count: number; upTo: number; before: string };

type SavedHistory = { readonly history?: number | undefined };
type Workspace = { root: string; space: string };

const purgedSchema = z.object({ purged: z.number().default(0) });
/** The broker has promised all its space (`max_file_store`) to the limits of streams. */
const INSUFFICIENT_STORAGE = '10047';

/** Every method needs the permissions of the profile `storage`, and throws if the broker does not answer. */
export class StoreLimit {
  readonly #root: string;
  readonly #space: string;
  readonly #nodes = new NodeDisks();
  readonly #owed = new OwedPosts();
  readonly #trimmer: Trimmer;
  readonly #slack: number;
  readonly #members: MemberCounts;
  /** The saved `--history` at the first measurement, or when CHAT last agreed with it. */
  #saved: SavedHistory | undefined;
  /** The newest post that `age` has chosen for removal. */
  #lastAged: LastAged | undefined;

  constructor({ root, space }: Workspace, slack = readManagerNumbers(process.env).historySlack) {
    this.#root = root;
    this.#space = space;
    this.#slack = slack;
    this.#trimmer = new Trimmer(space);
    this.#members = new MemberCounts(space);
  }

  /**
   * Reads the settings anew, then the store in the order in which posts move: what is posted or copied meanwhile counts
   * twice rather than not at all.
   * @param isKept Whether a manager measures again soon. If none does, a limit for the worst case would refuse posts
   *   long before the store is full, so it leaves room only for history and bodies, and nobody trims the history. If that
   *   is not known, the settings decide the room, and CHAT stays guarded or not.
   */
  async measure(broker: GatedBroker, isKept?: boolean): Promise<Measurement> {
    const settings = readSettings(this.#root);
    const limits = settings?.spaces[this.#space] ?? {};
    const name = streams(this.#space);
    const chat = await readStreamRoom(broker, name.chat);
    const writer = await writerBacklog(broker, this.#space);
    const [inbox, dlv] = await Promise.all([readStreamRoom(broker, name.inbox), readStreamRoom(broker, name.dlv)]);
    const counts = isKept ?? settings?.managers?.[this.#space] !== false;
    const bytes = { history: chat.state.bytes, pending: inbox.state.bytes, copies: dlv.state.bytes };
    const { most, all, nameBytes } = await this.#members.read(broker);
    const used = bytes.history + bytes.pending + bytes.copies;
    const servers = settings?.servers && { root: this.#root, space: this.#space, settings };
    const lastSeq = chat.state.last_seq;
    const use: StoreUse = {
      used,
      copies: bytes.copies,
      uncopied: await this.#owed.count(broker, this.#space, chat, writer),
      members: counts ? Math.min(dlv.state.consumer_count, most) : 0,
      nameBytes,
      readers: Math.min(dlv.state.consumer_count, all),
      disk: servers ? await this.#nodes.smallest(servers, used) : settings && diskOf(this.#root),
      maxPayload: broker.maxPayload,
    };
    let room = roomOf(use, limits);
    if (room && servers && use.disk) room = shareOf(room, Object.keys(servers.settings.spaces).length);
    else if (room?.by === 'disk' && room.level !== 'ok') {
      const of = (stream: string, { state }: StreamRoom): number => removedBytes(this.#root, stream, state.bytes);
      room = roomOf({ ...use, removed: of(name.chat, chat) + of(name.inbox, inbox) + of(name.dlv, dlv) }, limits);
    }
    const lostHistory = this.#lostHistory(limits, chat);
    const cuts = isKept && lostHistory === undefined ? await this.#trimmer.plan(broker, chat, writer.floor) : [];
    const left = { bytes: chat.state.bytes, messages: chat.state.messages };
    let trimmedTo = 0;
    for (const cut of cuts) {
      left.bytes -= cut.bytes;
      left.messages -= cut.posts;
      if ((cut.later.at(-1) ?? cut.upTo) > writer.floor) trimmedTo = lastSeq;
    }
    const wanted = limitOf(room, left);
    const guarding = { isTrimmed: isKept, slack: this.#slack, lastSeq, writer, trimmedTo };
    const isDue =
      lostHistory !== undefined ||
      !isCloseEnough(limitIn(chat), wanted, left) ||
      !isDeepStrictEqual(withGuard(chat.config, guarding), chat.config);
    return { limits, use, room, chat, bytes, writer, guarding, lostHistory, cuts, wanted, isDue };
  }

  /**
   * `up --history` updates CHAT, and then saves the value. The broker has no conditional update, so `set` can undo that. Only
   * a value that was saved meanwhile is set again: a lower one removes posts, and an old file may be outdated.
   */
  #lostHistory(saved: SavedHistory, { config }: StreamRoom): number | undefined {
    if (this.#saved === undefined || saved.history === historyIn(config)) this.#saved = saved;
    return saved.history === this.#saved.history ? undefined : saved.history;
  }

  /** An update replaces the whole configuration, so that is read again just before. */
  async set(broker: GatedBroker, { wanted, guarding, lostHistory, isDue, bytes }: Measurement): Promise<void> {
    if (!isDue) return;
    const { notice, ...limit } = wanted;
    const { chat } = streams(this.#space);
    const guarded = withGuard((await readStreamRoom(broker, chat)).config, guarding);
    const config = lostHistory === undefined ? guarded : withHistory(guarded, lostHistory);
    const metadata = { ...config.metadata, [ROOM_METADATA]: notice && JSON.stringify(notice) };
    for (let { max_bytes } = limit; ; max_bytes = bytes.history + Math.floor((max_bytes - bytes.history) / 2)) {
      const next = { ...config, ...limit, max_bytes, discard: 'new', metadata };
      const set = await broker.api(`STREAM.UPDATE.${chat}`, next, z.object({}));
      const isTooMuch = set.kind === 'refused' && set.code === INSUFFICIENT_STORAGE && max_bytes > bytes.history + 1;
      if (!isTooMuch) return void must(set, 'reply');
    }
  }

  /** By sequence: a purge that keeps a number of posts would count them when it runs, and could reach posts that wait. */
  async trim(broker: GatedBroker, { cuts }: Measurement): Promise<void> {
    const chat = new StreamStore(broker, streams(this.#space).chat);
    for (const { subject, upTo, later } of cuts) {
      must(await chat.purge({ filter: subject, upTo }), 'removed');
      must(await chat.remove(later), 'removed');
    }
  }

  /**
   * Removes the posts that are older than `--retain` and copied, and returns what it removed. The stream's own `max_age`
   * would also remove posts that no daemon has copied yet.
   */
  async age(broker: GatedBroker, { limits, chat, writer }: Measurement, nowMs: number): Promise<Aged | undefined> {
    const { retainMs = 0 } = limits;
    const { messages, first_seq, first_ts } = chat.state;
    const before = nowMs - retainMs;
    // CHAT's metadata may lack `#lastAged`: the broker may have refused to store it, or `up` may have overwritten it.
    const recorded = lastAgedIn(chat.config, first_seq)?.seq ?? 0;
    if (recorded < Math.min(this.#lastAged?.seq ?? 0, first_seq - 1)) await this.#recordAged(broker);
    // Removing a hundredth of the history at a time spares the broker a write for every post.
    if (retainMs === 0 || messages === 0 || Date.parse(first_ts) > before - retainMs / 100) return undefined;
    const stream = streams(this.#space).chat;
    const last = await lastBefore(
      new StreamStore(broker, stream),
      { after: first_seq - 1, upTo: writer.floor },
      before,
    );
    if (last === undefined) return undefined;
    this.#lastAged = last;
    await this.#recordAged(broker);
    const upTo = last.seq;
    const { purged } = must(await broker.api(`STREAM.PURGE.${stream}`, { seq: upTo + 1 }, purgedSchema), 'reply').value;
    return { count: purged, upTo, before: new Date(before).toISOString() };
  }

  /** Writes `#lastAged` into CHAT's metadata. A refusal is ignored, so that posts are removed on a full disk too. */
  async #recordAged(broker: GatedBroker): Promise<void> {
    const { chat } = streams(this.#space);
    const { config } = await readStreamRoom(broker, chat);
    const metadata = { ...config.metadata, [AGED_METADATA]: JSON.stringify(this.#lastAged) };
    await broker.api(`STREAM.UPDATE.${chat}`, { ...config, metadata }, z.object({}));
  }
}

/**
 * The last message of a range that was read and is older than a time. The broker's own search by time also finds nothing
 * if it meets a block whose messages were removed.
 */
async function lastBefore(store: StreamStore, range: { after: number; upTo: number }, timeMs: number) {
  let last: LastAged | undefined;
  for (let { after, upTo } = range; after < upTo;) {
    const middle = Math.floor((after + upTo) / 2);
    const page = await store.page({ filter: '>', after: middle, limit: 1 });
    const [next] = 'damaged' in page ? [] : must(page, 'read').messages;
    if (next === undefined || next.seq > upTo || next.storedAt >= timeMs) upTo = middle;
    else {
      last = { seq: next.seq, storedAt: next.storedAt };
      after = next.seq;
    }
  }
  return last;
}

/** The disk of the workspace's own broker; undefined if it has none. */
export function diskOf(root: string): Disk | undefined {
  try {
    const { bavail, blocks, bsize } = statfsSync(join(brokerFolder(root), 'store'));
    return blocks === 0 ? undefined : { free: bavail * bsize, size: blocks * bsize };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** Sets the limit once, for a command that has changed the settings or the store. A manager goes on from there. */
export async function limitOnce(workspace: Workspace, broker: GatedBroker, isKept?: boolean): Promise<Measurement> {
  const limit = new StoreLimit(workspace);
  const measured = await limit.measure(broker, isKept);
  await limit.set(broker, measured);
  await limit.trim(broker, measured);
  return measured;
}
