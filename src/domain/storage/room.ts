/**
 * How many bytes of posts a space can still take. Only CHAT ever refuses, so its limit has to leave room for everything
 * that a post becomes (docs/decisions/store-limit.md).
 */
import { z } from 'zod';
import { GIB, MIB } from '../sizes.ts';
import { readJson, shaped } from '../wire/message.ts';

/** What the operator has chosen. 0 switches a limit off. */
export interface StoreLimits {
  readonly maxStore?: number;
  /** Bytes of the disk that posts leave free. Default: `defaultReserve`. */
  readonly reserve?: number;
  readonly retainMs?: number;
}

export interface Disk {
  readonly free: number;
  readonly size: number;
}

/** A tenth of the disk, from 64 MiB to 1 GiB, but at most a quarter. */
export const defaultReserve = ({ size }: Disk): number =>
  Math.floor(Math.min(GIB, size / 4, Math.max(64 * MIB, size / 10)));

export interface StoreUse {
  /** Bytes of history, entries and copies. */
  readonly used: number;
  /** Bytes of the copies alone. */
  readonly copies: number;
  /** Bytes of the posts that have not been turned into entries yet. */
  readonly uncopied: number;
  /** Members of the largest channel. */
  readonly members: number;
  /** Members of any channel. */
  readonly readers: number;
  /** Undefined if the broker's disk is not on this machine. */
  readonly disk: Disk | undefined;
  /** Bytes of that disk which the broker is about to give back. */
  readonly removed?: number;
  readonly maxPayload: number;
}

/** `low`: the limit is near. `full`: some posts are refused, or all. */
export type RoomLevel = 'ok' | 'low' | 'full';

/** What CHAT's metadata says to daemons, which can see neither the disk nor the settings. */
const noticeSchema = z.object({
  level: z.enum(['ok', 'low', 'full']),
  /** The limit that is reached first. */
  by: z.enum(['disk', 'max-store']),
  /** The store takes posts of any size until it has this many bytes. */
  capacity: z.number(),
  /** Bytes at which it takes none. A manager of an earlier version does not say. */
  limit: z.number().optional(),
  /** Bytes of the largest post that fits once every earlier one is copied. */
  largest: z.number(),
  /** Bytes of copies that each member can have at the same time. */
  copiesEach: z.number(),
  /** Why room is short, if a purge is not the remedy. */
  cause: z
    .discriminatedUnion('kind', [
      /** The broker still has the files of removed posts. */
      z.object({ kind: z.literal('removed') }),
      /** `kept` bytes stay free for the next post, which leaves little. The store would need `needed` bytes in all. */
      z.object({ kind: z.literal('members'), kept: z.number(), needed: z.number() }),
    ])
    .optional(),
});
export type RoomNotice = z.infer<typeof noticeSchema>;
export const ROOM_METADATA = 'plane3-room';

export interface Room extends RoomNotice {
  /** By how many bytes CHAT may grow. */
  readonly allowance: number;
}

const LOW_SHARE = 0.75;

/** A byte is stored in the history and as a body, and for each member as an entry and as a copy. */
const growthOf = ({ members }: StoreUse): number => 2 + 2 * members;
/** Bytes that have to stay free for a post of the largest size. */
export const keptFree = (use: StoreUse): number => growthOf(use) * use.maxPayload;

/** The room that the limits leave, and why it is short; undefined if there is no limit. */
export function roomOf(use: StoreUse, limits: StoreLimits): Room | undefined {
  const room = roomNow(use, limits);
  if (room === undefined || room.level === 'ok') return room;
  const { used, disk, removed = 0 } = use;
  const later = roomNow({ ...use, disk: disk && { ...disk, free: disk.free + removed } }, limits) ?? room;
  const isBetter = later.level !== room.level || later.largest - room.largest > use.maxPayload / 4;
  if (isBetter) return { ...room, cause: { kind: 'removed' } };
  const kept = keptFree(use);
  const isMostlyEmpty = room.largest * growthOf(use) > used && kept > 3 * room.capacity;
  if (!isMostlyEmpty || used < LOW_SHARE * room.capacity) return room;
  const needed = (Math.floor((kept + used / LOW_SHARE) / MIB) + 1) * MIB;
  return { ...room, cause: { kind: 'members', kept, needed } };
}

function roomNow(use: StoreUse, { maxStore = 0, reserve }: StoreLimits): Room | undefined {
  const { used, copies, uncopied, readers, disk, maxPayload } = use;
  const kept = disk === undefined ? 0 : (reserve ?? defaultReserve(disk));
  const onDisk = disk === undefined ? Number.POSITIVE_INFINITY : disk.free - kept;
  const room = Math.min(onDisk, maxStore > 0 ? maxStore - used : Number.POSITIVE_INFINITY);
  if (room === Number.POSITIVE_INFINITY) return undefined;
  const growth = growthOf(use);
  const capacity = Math.max(0, used + room - keptFree(use));
  const largest = Math.max(0, Math.min(maxPayload, Math.floor(room / growth)));
  const isLow = used > LOW_SHARE * capacity || onDisk < kept;
  return {
    level: largest < maxPayload ? 'full' : isLow ? 'low' : 'ok',
    by: room === onDisk ? 'disk' : 'max-store',
    capacity,
    limit: Math.max(0, used + room),
    largest,
    copiesEach: Math.max(0, Math.floor((copies + room) / Math.max(1, readers))),
    allowance: Math.max(0, Math.floor((room - uncopied * (growth - 1)) / growth)),
  };
}

/** The fields of CHAT's configuration that make it refuse posts. -1: no limit. */
export interface ChatLimit {
  readonly max_bytes: number;
  readonly max_msg_size: number;
  readonly notice: RoomNotice | undefined;
}

/**
 * `max_bytes` lets a post pass that replaces an older one at the limit of the history, so with no room at all
 * `max_msg_size` refuses too.
 * @param chat `mayLimitBytes`: false for a broker that may delete posts when `max_bytes` is lowered.
 */
export function limitOf(room: Room | undefined, chat: { bytes: number; mayLimitBytes: boolean }): ChatLimit {
  if (room === undefined) return { max_bytes: -1, max_msg_size: -1, notice: undefined };
  const { allowance, ...notice } = room;
  const isShut = allowance === 0 || (!chat.mayLimitBytes && room.level === 'full');
  return {
    max_bytes: chat.mayLimitBytes ? Math.max(1, chat.bytes + allowance) : -1,
    max_msg_size: isShut ? Math.max(1, Math.min(allowance, room.largest)) : -1,
    notice,
  };
}

/** Whether the limit that CHAT has will do. Each change is a write to the broker's disk, so a tenth may be off. */
export function isCloseEnough(have: ChatLimit, wanted: ChatLimit, bytes: number): boolean {
  const left = ({ max_bytes }: ChatLimit): number => (max_bytes < 0 ? -1 : Math.max(0, max_bytes - bytes));
  const near = (one = 0, other = 0): boolean => Math.abs(one - other) <= Math.max(one, other, 0) / 10;
  const [is, should] = [have.notice, wanted.notice];
  // A sender waits for a post that the notice says will fit.
  const takesLargest = (limit: ChatLimit): boolean => left(limit) >= (limit.notice?.largest ?? 0);
  return (
    (takesLargest(have) || !takesLargest(wanted)) &&
    near(left(have), left(wanted)) &&
    near(have.max_msg_size, wanted.max_msg_size) &&
    is?.level === should?.level &&
    is?.by === should?.by &&
    JSON.stringify(is?.cause) === JSON.stringify(should?.cause) &&
    (['capacity', 'limit', 'largest', 'copiesEach'] as const).every((field) => near(is?.[field], should?.[field]))
  );
}

/** What the broker says of a stream, as far as its room is concerned. The configuration is kept whole. */
export const streamRoomSchema = z.object({
  config: z.looseObject({
    max_bytes: z.number(),
    max_msg_size: z.number().default(-1),
    metadata: z.record(z.string(), z.string()).default({}),
  }),
  state: z.object({
    messages: z.number(),
    bytes: z.number(),
    first_seq: z.number(),
    first_ts: z.string(),
    last_ts: z.string(),
    last_seq: z.number(),
    consumer_count: z.number(),
  }),
});
export type StreamRoom = z.infer<typeof streamRoomSchema>;

export const limitIn = ({ config: { max_bytes, max_msg_size, metadata } }: StreamRoom): ChatLimit => ({
  max_bytes,
  max_msg_size,
  notice: shaped(noticeSchema, readJson(new TextEncoder().encode(metadata[ROOM_METADATA] ?? ''))),
});

/** Bytes of the largest message that CHAT takes now. */
export function takenNow(chat: StreamRoom): number {
  const { max_bytes, max_msg_size } = chat.config;
  return Math.min(
    max_bytes < 0 ? Number.POSITIVE_INFINITY : Math.max(0, max_bytes - chat.state.bytes),
    max_msg_size < 0 ? Number.POSITIVE_INFINITY : max_msg_size,
  );
}
