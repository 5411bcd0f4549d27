/** Keeps the large outcomes of children from filling the store. The broker limits only CHAT, and they are in INBOX. */
import { numbers } from '../../domain/daemon/numbers.ts';
import { LOW_SHARE, type StoreSize } from '../../domain/storage/room.ts';
import type { KeptToStore } from '../../domain/wire/kept.ts';
import type { ToKeep } from './keep.ts';

export interface OutcomeRoomPorts {
  /** Default: the store has no limit. */
  readonly storeSize?: (() => Promise<StoreSize>) | undefined;
  maxPayload(): number;
}

export const isLarge = ({ giveUp }: ToKeep): boolean => giveUp !== undefined;

/**
 * What to store of these. A large outcome has to leave other work the share at which a store counts as low, or in a large store
 * the room for a window of the largest posts. If the room is unknown, all are kept.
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
