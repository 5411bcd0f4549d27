/**
 * Largest batch or pull in bytes, on a fast line. Both sides hold it in memory, and the broker cuts a connection on which
 * 64 MiB are pending.
 */
export const BATCH_BYTES = 16 * 1024 * 1024;

/** Cuts a list into batches of at most `most` messages and `mostBytes`. A larger item is a batch of its own. */
export function* inBatches<T>(
  items: readonly T[],
  most: number,
  bytesOf: (item: T) => number,
  { messagesOf = () => 1, mostBytes = BATCH_BYTES }: { messagesOf?: (item: T) => number; mostBytes?: number } = {},
): Generator<T[], void> {
  let batch: T[] = [];
  let bytes = 0;
  let messages = 0;
  for (const item of items) {
    const more = bytesOf(item);
    if (batch.length > 0 && (messages + messagesOf(item) > most || bytes + more > mostBytes)) {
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
