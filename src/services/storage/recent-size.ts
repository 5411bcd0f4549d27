/** The size of the store for those who cannot wait for the broker, and what the reader concludes from it. */
import { LOW_SHARE } from '../../domain/storage/room.ts';
import type { Clock } from '../ports.ts';
import type { StoreSize } from './store-size.ts';

/** As often as the manager measures. */
const FRESH_MS = 1_000;

/**
 * Returns the size as it was last read. It is read at once, whenever an old one is asked for, and after the last time, so
 * a daemon without large posts or a deep backlog asks the broker nothing more. If the broker does not answer, the last size holds.
 */
export function recentSize(read: () => Promise<StoreSize>, clock: Pick<Clock, 'now'>): () => StoreSize | undefined {
  let size: StoreSize | undefined;
  let dueAt = Number.NEGATIVE_INFINITY;
  const renew = async (): Promise<void> => {
    dueAt = Number.POSITIVE_INFINITY;
    size = await read().catch(() => size);
    dueAt = clock.now().monotonicMs + FRESH_MS;
  };
  void renew();
  let afterBurst: NodeJS.Timeout | undefined;
  return () => {
    // A burst ends with a size that was read before its last posts, and the next reader may come days later.
    afterBurst ??= setTimeout(() => void renew(), 2 * FRESH_MS).unref();
    afterBurst.refresh();
    if (clock.now().monotonicMs >= dueAt) void renew();
    return size;
  };
}

/** How many bytes of copies a reading member may have, so that all members can come back at once and the store holds. */
export const readerShare = (size: StoreSize | undefined): number =>
  size?.notice?.copiesEach ?? Number.POSITIVE_INFINITY;

/** Without a manager, nobody renews the notice, so its level alone would not tell. */
export function isShortOfRoom(size: StoreSize | undefined): boolean {
  if (size?.notice === undefined) return false;
  const { history, pending, copies } = size.bytes;
  return size.notice.level !== 'ok' || history + pending + copies > LOW_SHARE * size.notice.capacity;
}
