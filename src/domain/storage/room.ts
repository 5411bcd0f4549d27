/**
 * How many bytes of posts a space can still take. Only CHAT ever refuses, so its limit has to leave room for everything
 * that a post becomes (docs/decisions/store-limit.md).
 */
import { z } from 'zod';
import { numbers } from '../daemon/numbers.ts';
import { GIB, MIB } from '../sizes.ts';
import { INLINE_BYTES } from '../wire/body.ts';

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
  /** On a cluster: the node that has the least room, and the size that it tells. */
  readonly node?: { readonly name: string; readonly size: number };
}

/** A tenth of the disk, from 64 MiB to 1 GiB, but at most a quarter. */
export const defaultReserve = ({ size }: Disk): number =>
  Math.floor(Math.min(GIB, size / 4, Math.max(64 * MIB, size / 10)));

export interface StoreUse {
  /** Bytes of history, entries and copies. */
  readonly used: number;
  /** Bytes of the copies alone. */
  readonly copies: number;
  /** The posts that have not been turned into entries yet. */
  readonly uncopied: { readonly posts: number; readonly bytes: number };
  /** Members of the largest channel. */
  readonly members: number;
  /** Bytes of the longest name of a member together with its channel. */
  readonly nameBytes: number;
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
export const noticeSchema = z.object({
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

export interface StoreSize {
  readonly bytes: { readonly history: number; readonly pending: number; readonly copies: number };
  /** Undefined if the store has no limit. */
  readonly notice: RoomNotice | undefined;
}

export interface Room extends RoomNotice {
  /** By how many bytes CHAT may grow. */
  readonly allowance: number;
  /** By how many posts. */
  readonly posts: number;
}

export const LOW_SHARE = 0.75;
/** What an entry or a copy adds to its post, without the names. */
const ENVELOPE_BYTES = 320;

/** A byte is stored in the history and as a body, and for each member as an entry and as a copy. */
const growthOf = ({ members }: StoreUse): number => 2 + 2 * members;
/** Bytes that have to stay free for a post of the largest size. */
export const keptFree = (use: StoreUse): number => growthOf(use) * use.maxPayload;

/**
 * An entry or copy has an envelope, however small its post is. So `growthOf` holds only if posts count with at least this
 * many bytes each: `first` while they can all have a copy, and `later` once the copies of a `window` are paid for.
 */
function leastBytes({ members, nameBytes }: StoreUse): { first: number; later: number; window: number } {
  if (members === 0) return { first: 0, later: 0, window: 0 };
  const envelope = ENVELOPE_BYTES + 2 * nameBytes;
  return {
    first: INLINE_BYTES + 2 * envelope,
    later: envelope,
    window: numbers.windowSize * (INLINE_BYTES + envelope),
  };
}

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
  const { first, later, window } = leastBytes(use);
  const owed = Math.max(uncopied.bytes, Math.min(uncopied.posts * first, window + uncopied.posts * later));
  const left = room - owed * (growth - 1);
  const allowance = Math.max(0, Math.floor(left / growth));
  return {
    level: largest < maxPayload ? 'full' : isLow ? 'low' : 'ok',
    by: room === onDisk ? 'disk' : 'max-store',
    capacity,
    limit: Math.max(0, used + room),
    largest,
    copiesEach: Math.max(0, Math.floor((copies + room) / Math.max(1, readers))),
    allowance,
    posts:
      first === 0 ? Number.POSITIVE_INFINITY : Math.ceil(Math.max(allowance / first, (allowance - window) / later)),
  };
}
