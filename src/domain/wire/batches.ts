/**
 * Largest batch in bytes. Both sides hold a batch in memory. Everything else on the connection waits behind it, even
 * the renewal of the lease, and a batch that takes longer than its time limit would be sent again forever.
 */
export const BATCH_BYTES = 16 * 1024 * 1024;

/** Cuts a list into batches of at most `most` messages and `BATCH_BYTES`. A larger item is a batch of its own. */
export function* inBatches<T>(
  items: readonly T[],
  most: number,
  bytesOf: (item: T) => number,
  messagesOf: (item: T) => number = () => 1,
): Generator<T[], void> {
  let batch: T[] = [];
  let bytes = 0;
  let messages = 0;
  for (const item of items) {
    const more = bytesOf(item);
    if (batch.length > 0 && (messages + messagesOf(item) > most || bytes + more > BATCH_BYTES)) {
      yield batch;
      batch = [];
      bytes = 0;
      messages = 0;
    }
    batch.push(item);
    bytes += more;
    messages += messagesOf(item);
  }
  if (batch.length > 0) yield batch;
}
