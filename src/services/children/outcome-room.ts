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
 * Returns the messages to store, with each large outcome that does not fit replaced by a row that says so. An outcome fits if
 * it leaves enough free for other work: the share of the store below which space counts as low, or, if that is less, enough
 * for a member's full window of posts of the largest size. If the store's size is unknown, all outcomes are kept.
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
