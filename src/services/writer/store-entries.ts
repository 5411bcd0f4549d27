/** Stores entries so that a large post is stored once for all its members (`src/domain/wire/body.ts`). */

import { BATCH_BYTES, inBatches } from '../../domain/wire/batches.ts';
import { type BodyPart, partsOf } from '../../domain/wire/body.ts';
import { encodeReference } from '../../domain/wire/entry.ts';
import type { KeptToStore } from '../../domain/wire/kept.ts';
import type { Entries, EntryToStore } from '../ports.ts';

/** Messages before the entries of a body. */
const PARTS = 2;
const BATCH_SIZE = 1_000;

export type ToStore = EntryToStore | BodyPart | KeptToStore;
type EachStored = Awaited<ReturnType<Entries['storeEach']>>;

/** Cuts the entries into runs that can share a body. Every other entry is a run of its own. */
function* runsOf(entries: readonly EntryToStore[], batchSize: number): Generator<EntryToStore[], void> {
  let run: EntryToStore[] = [];
  for (const entry of entries) {
    const [first] = run;
    const isShared = entry.large !== undefined && entry.large === first?.large && run.length + PARTS < batchSize;
    if (first !== undefined && !isShared) {
      yield run;
      run = [];
    }
    run.push(entry);
  }
  if (run.length > 0) yield run;
}

function messagesOf(run: readonly EntryToStore[]): readonly ToStore[] {
  const [first] = run;
  if (first?.large === undefined || run.length === 1) return run;
  const { post, channel, entry, large } = first;
  const bytes = post.length;
  return [
    ...partsOf(post, { count: run.length, bytes, seq: entry.seq, channel, sender: large.sender }),
    ...run.map((each, i) => ({ ...each, data: encodeReference({ back: PARTS + i, bytes, ...large }, each.entry) })),
  ];
}

/**
 * The messages for these entries, as atomic batches. A body is in the same batch as its entries.
 * @param kept Goes first, so that no reply can be confirmed before it is kept.
 */
export function* batchesOf(
  entries: readonly EntryToStore[],
  batchSize: number,
  kept: readonly KeptToStore[] = [],
  mostBytes: number = BATCH_BYTES,
): Generator<ToStore[], void> {
  const runs = [...kept.map((each) => [each]), ...Array.from(runsOf(entries, batchSize), messagesOf)];
  const bytesOf = (run: readonly ToStore[]): number => run.reduce((sum, { data }) => sum + data.length, 0);
  for (const batch of inBatches(runs, batchSize, bytesOf, { messagesOf: (run) => run.length, mostBytes }))
    yield batch.flat();
}

/**
 * Splits a batch of at most `most` messages into single writes, which need fewer syncs. Each message must have an id, so
 * that it is safe to store all again after a failure. Entries for different members stay together, because the store
 * sends those in parallel.
 */
export function splitIfFew(batch: ToStore[], most: number): ToStore[][] {
  if (batch.length > most || !batch.every((each) => 'id' in each && each.id !== undefined)) return [batch];
  const members = new Set(batch.flatMap((each) => ('key' in each ? each.key : [])));
  return members.size === batch.length ? [batch] : batch.map((each) => [each]);
}

/**
 * Stores entries of which some may exist already, in their order, and answers as `Entries.storeEach` does. One known
 * entry refuses a whole batch, so a run that is refused is halved.
 */
export async function storeEntries(
  store: Pick<Entries, 'storeAll' | 'storeEach'>,
  entries: readonly EntryToStore[],
  batchSize: number = BATCH_SIZE,
): Promise<EachStored> {
  const all: EachStored = { kind: 'stored', known: [], refused: [] };
  const runs = [...runsOf(entries, batchSize)];
  for (let done = 0; runs.length > 0;) {
    const shared = runs.findIndex((run) => run.length > 1);
    const next = runs.splice(0, shared < 0 ? runs.length : Math.max(1, shared)).flat();
    if (shared !== 0) {
      const each = await store.storeEach({ entries: next });
      if (each.kind !== 'stored') return each;
      for (const index of each.known) all.known.push(done + index);
      for (const { index, code } of each.refused) all.refused.push({ index: done + index, code });
    } else {
      const whole = await store.storeAll({ entries: messagesOf(next) });
      if (whole.kind === 'silent' || whole.kind === 'denied') return whole;
      if (whole.kind !== 'stored') {
        runs.unshift(next.splice(0, next.length >> 1), next);
        continue;
      }
    }
    done += next.length;
  }
  return all;
}
