/** How many bytes of copies a reading member may have, so that all members can come back at once and the store holds. */
import type { Clock } from '../ports.ts';
import type { StoreSize } from './store-size.ts';

/** As often as the manager measures. */
const FRESH_MS = 1_000;

/**
 * Returns the share as it was last read. It is read at once, whenever an old one is asked for, and after the last
 * time, so a daemon without large posts asks the broker nothing more. If the broker does not answer, the last share holds.
 */
export function readerShare(read: () => Promise<Pick<StoreSize, 'notice'>>, clock: Pick<Clock, 'now'>): () => number {
  let bytes = Number.POSITIVE_INFINITY;
  let dueAt = Number.NEGATIVE_INFINITY;
  const renew = async (): Promise<void> => {
    dueAt = Number.POSITIVE_INFINITY;
    const size = await read().catch(() => undefined);
    if (size !== undefined) bytes = size.notice?.copiesEach ?? Number.POSITIVE_INFINITY;
    dueAt = clock.now().monotonicMs + FRESH_MS;
  };
  void renew();
  let afterBurst: NodeJS.Timeout | undefined;
  return () => {
    // A burst ends with a share that was read before its last posts, and the next reader may come days later.
    afterBurst ??= setTimeout(() => void renew(), 2 * FRESH_MS).unref();
    afterBurst.refresh();
    if (clock.now().monotonicMs >= dueAt) void renew();
    return bytes;
  };
}
