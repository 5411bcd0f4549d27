/**
 * Largest batch in bytes. Both sides hold a batch in memory. Everything else on the connection waits behind it, even
 * the renewal of the lease, and a batch that takes longer than its time limit would be sent again forever.
 */
export const BATCH_BYTES = 16 * 1024 * 1024;

/** Cuts a list into batches of at most `most` items and `BATCH_BYTES`. A larger item is a batch of its own. */
export function* inBatches<T>(items: readonly T[], most: number, bytesOf: (item: T) => number): Generator<T[], void> {
  let batch: T[] = [];
  let bytes = 0;
  for (const item of items) {
    const more = bytesOf(item);
    if (batch.length > 0 && (batch.length >= most || bytes + more > BATCH_BYTES)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push(item);
    bytes += more;
  }
  if (batch.length > 0) yield batch;
}
