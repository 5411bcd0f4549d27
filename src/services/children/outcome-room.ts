/**
 * Prevents large outcomes of child jobs from filling the store. They are stored in INBOX, and the broker limits only the size
 * of CHAT.
 */
import { numbers } from '../../domain/daemon/numbers.ts';
import { LOW_SHARE, type StoreSize } from '../../domain/storage/room.ts';
import type { KeptToStore } from '../../domain/wire/kept.ts';
import type { ToKeep } from './keep.ts';

export interface OutcomeRoomPorts {
  /** Reads the size and the limit of the store. If this is left out, the store counts as unlimited. */
  readonly storeSize?: (() => Promise<StoreSize>) | undefined;
  maxPayload(): number;
}

export const isLarge = ({ giveUp }: ToKeep): boolean => giveUp !== undefined;

/**
 * Returns the messages to store. A large outcome of a child job that does not fit into the store is replaced by a small row
 * that says so. An outcome fits if it leaves a reserve free for other work. The reserve is the smaller of two amounts: the free
 * space below which the store counts as low, and one member's full window of posts of the maximum size. If the store's size is
 * unknown, all outcomes are kept.
 */
export async function withinRoom(ports: OutcomeRoomPorts, kept: readonly ToKeep[]): Promise<readonly KeptToStore[]> {
  const size = await ports.storeSize?.().catch(() => undefined);
  if (size?.notice === undefined) return kept;
  const { capacity } = size.notice;
  const { history, pending, copies } = size.bytes;
  const forOthers = Math.min((1 - LOW_SHARE) * capacity, numbers.windowSize * ports.maxPayload());
  let free = capacity - forOthers - history - pending - copies;
  return kept.map((each) => {
    if (each.giveUp !== undefined && each.data.length > free) return each.giveUp();
    free -= each.data.length;
    return each;
  });
}
