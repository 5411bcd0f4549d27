/** The room of a space on servers whose disks cannot be seen, from the sizes that they tell (docs/decisions/store-limit.md). */
import { MIB } from '../sizes.ts';
import type { Room } from './room.ts';

/** A `max_file_store` that is more than any disk, so that only the disk limits the store. */
export const NO_SIZE = 2 ** 52;
export const isSized = (size: number | undefined): size is number => size !== undefined && size > 0 && size < NO_SIZE;

export const NO_LIMIT =
  'posts can fill the disks of the nodes, which stops the cluster: set --max-store, or let the nodes tell their size (docs/repairing.md#set-a-limit)';

/**
 * The part of a node's size that may be used. At its size a node refuses leases too, and it works that size out again at
 * each start, when Raft logs and other files may have taken some of the disk.
 */
export const usableOf = (size: number): number => Math.floor(0.75 * size);

const LEAST_SHARE = 16 * MIB;

/** A node reserves the `max_bytes` of each stream against its size, so a space asks only for its share at a time. */
export const shareOf = (room: Room, spaces: number): Room => ({
  ...room,
  allowance: Math.min(room.allowance, Math.max(LEAST_SHARE, Math.floor(room.allowance / spaces))),
});
