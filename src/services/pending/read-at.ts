/** Reads the messages at given sequences from a store that can only be read in pages. */
import type { Member } from '../../domain/names.ts';
import type { Entries, HeldEntry, InboxSeq } from '../ports.ts';
import { allAnswered, answered, READS_AT_ONCE } from '../silence.ts';

const PAGE = 256;

/** Messages by their sequences. The page covers everything up to `upTo`. */
type Page<T> = { readonly messages: ReadonlyMap<number, T>; readonly upTo: number };

export const pageOf = <T extends { readonly seq: number }>(ascending: readonly T[]): Page<T> => ({
  messages: new Map(ascending.map((message) => [message.seq, message])),
  upTo: ascending.at(-1)?.seq ?? 0,
});

/**
 * Passes each wanted message that exists to `take`. A page is at most twice as long as the number of wanted messages in the
 * page before it, so neighbours share a request, and at most three messages are read for each sequence.
 */
export async function readAt<T>(
  seqs: Iterable<number>,
  readPage: (range: { after: number; limit: number }) => Promise<Page<T>>,
  take: (message: T) => void,
): Promise<void> {
  const wanted = new Set(seqs);
  const ascending = [...wanted].sort((a, b) => a - b);
  let readTo = 0;
  let limit = 1;
  for (const [position, seq] of ascending.entries()) {
    if (seq <= readTo) continue;
    const page = await readPage({ after: seq - 1, limit: Math.min(limit, ascending.length - position) });
    if (page.upTo < seq) break;
    const hits = [...page.messages].filter(([each]) => wanted.has(each));
    for (const [, message] of hits) take(message);
    readTo = page.upTo;
    limit = Math.min(PAGE, Math.max(1, 2 * hits.length));
  }
}

export type ReadAt = typeof readAt;

/**
 * As `readAt`, but in no order. Scattered messages take a round trip each, so this reads several stretches of them at once,
 * at the price of more requests for neighbours.
 */
export const readSideBySide: ReadAt = async (seqs, readPage, take) => {
  const left = [...seqs].sort((a, b) => a - b);
  const length = Math.ceil(left.length / READS_AT_ONCE);
  const reads: Promise<void>[] = [];
  while (left.length > 0) reads.push(readAt(left.splice(0, length), readPage, take));
  await allAnswered(reads);
};

/** Those of these entries that INBOX still has, ascending. */
export async function entriesAt(entries: Entries, member: Member, seqs: readonly InboxSeq[]): Promise<HeldEntry[]> {
  const found: HeldEntry[] = [];
  await readAt(
    seqs,
    async (range) => pageOf(answered(await entries.page({ member, ...range })).entries),
    (held) => found.push(held),
  );
  return found;
}
