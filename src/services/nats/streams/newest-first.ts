/**
 * Reads a stream backwards. The broker only reads forwards, so this goes back range by range, each about as long as one
 * small page holds. A reader that stops early has cost a few pages, whatever lies before them.
 */
import type { StoredMessage } from '../../../domain/wire/stored.ts';
import type { Silent } from '../../ports.ts';
import { silence } from '../connection/gated-broker.ts';
import type { StreamStore } from './stream-store.ts';

const PAGE_BYTES = 256 * 1024;
/** How much longer the next range is after one that held little. */
const GROWTH = 4;

interface Range {
  readonly filter: string;
  readonly from: number;
  readonly below: number;
  /** Messages in a page. */
  readonly limit: number;
  /** Messages that were found at and above `below`. */
  readonly later: number;
}

/** Passes up to `limit` messages that match `filter` to `take`, newest first, until it returns false. */
export async function readNewestFirst(
  store: StreamStore,
  { filter, limit }: { filter: string; limit: number },
  take: (message: StoredMessage) => boolean,
): Promise<{ kind: 'read' } | Silent> {
  const info = await store.info();
  if (info.kind !== 'reply') return silence(info);
  const { first_seq: first, last_seq: last } = info.value.state;
  let [below, length, later] = [last + 1, last, 0];
  while (below > Math.max(1, first)) {
    const from = Math.max(1, first, below - length);
    const read = await readRange(store, { filter, from, below, limit: 2 * limit, later });
    if (read.kind === 'silent') return read;
    if (read.kind === 'too-long') {
      length = read.length;
      continue;
    }
    for (const message of read.messages.toReversed()) {
      if (!take(message) || ++later === limit) return { kind: 'read' };
    }
    const bytes = read.messages.reduce((sum, { data }) => sum + data.length, 0);
    if (bytes * GROWTH < PAGE_BYTES) length *= GROWTH;
    below = from;
  }
  return { kind: 'read' };
}

/** All messages of a range; or, if it holds more than a page, the length of a range that probably does not. */
async function readRange(
  store: StreamStore,
  { filter, from, below, limit, later }: Range,
): Promise<{ kind: 'read'; messages: StoredMessage[] } | { kind: 'too-long'; length: number } | Silent> {
  const messages: StoredMessage[] = [];
  for (let after = from - 1; ; ) {
    const page = await store.page({ filter, after, limit, bytes: PAGE_BYTES });
    if (page.kind === 'silent') return page;
    messages.push(...page.messages.filter(({ seq }) => seq < below));
    after = page.messages.at(-1)?.seq ?? below;
    if (page.pending === 0 || after >= below - 1) return { kind: 'read', messages };
    // The count is a hint only: posts come and go meanwhile.
    const unread = page.pending - later;
    if (unread <= 0) continue;
    const share = Math.min(0.5, (0.75 * messages.length) / unread);
    return { kind: 'too-long', length: Math.ceil((below - 1 - after) * share) };
  }
}
