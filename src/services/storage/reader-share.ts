/** How many bytes of copies a reading member may have, so that all members can come back at once and the store holds. */
import type { Clock } from '../ports.ts';
import type { StoreSize } from './store-size.ts';

/** As often as the manager measures. */
const FRESH_MS = 1_000;

/**
 * Returns the share as it was last read. It is read at once, and again whenever an old one is asked for, so a daemon
 * without large posts asks the broker nothing more. If the broker does not answer, the last share holds.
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
  return () => {
    if (clock.now().monotonicMs >= dueAt) void renew();
    return bytes;
  };
}
