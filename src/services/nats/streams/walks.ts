/**
 * Reads a range of a stream in small pages, in either direction. A reader that stops early has cost a few pages, whatever
 * lies before or behind them. The broker only reads forwards, so the way back goes in stretches of about one page each.
 */
import type { StoredMessage } from '../../../domain/wire/stored.ts';
import type { Silent } from '../../ports.ts';
import { silence } from '../connection/gated-broker.ts';
import type { StreamStore } from './stream-store.ts';

const PAGE_BYTES = 256 * 1024;
const PAGE_MESSAGES = 1_000;
/** How much longer the next stretch is after one that held little. */
const GROWTH = 4;

/** The messages on `filter` with after < seq < before. The first page has about `limit`, and each later one twice as many. */
interface Range {
  readonly filter: string;
  readonly after: number;
  readonly before: number;
  readonly limit: number;
  /** How many walks share the bytes of one page. */
  readonly among?: number;
}

/** A walk begins with its share of a page. The more its reader has taken, the larger a page it is worth reading ahead. */
const pageBytes = (among: number, takenBytes: number): number =>
  Math.ceil(Math.min(PAGE_BYTES, PAGE_BYTES / among + takenBytes / GROWTH));

const bytesOf = (messages: readonly StoredMessage[]): number =>
  messages.reduce((sum, { data }) => sum + data.length, 0);

/** No page is empty, and silence is the last thing that is yielded. */
type Walk = AsyncGenerator<StoredMessage[] | Silent, void>;

export async function* oldestFirst(store: StreamStore, { filter, after, before, limit, among = 1 }: Range): Walk {
  for (let [at, wanted, taken] = [after, limit, 0]; at < before - 1; wanted *= 2) {
    const most = Math.min(wanted, PAGE_MESSAGES, before - 1 - at);
    const page = await store.page({ filter, after: at, limit: most, bytes: pageBytes(among, taken) });
    if (page.kind === 'silent') return yield page;
    const messages = page.messages.filter(({ seq }) => seq < before);
    if (messages.length > 0) yield messages;
    if (page.pending === 0) return;
    taken += bytesOf(messages);
    at = page.messages.at(-1)?.seq ?? before;
  }
}

export async function* newestFirst(store: StreamStore, { filter, after, before, limit, among = 1 }: Range): Walk {
  const info = await store.info();
  if (info.kind !== 'reply') return yield silence(info);
  const { first_seq: first, last_seq: last } = info.value.state;
  const lowest = Math.max(after + 1, first);
  let [below, later, taken] = [Math.min(before, last + 1), 0, 0];
  if (below <= last) {
    const beyond = await store.page({ filter, after: below - 1, limit: 1 });
    if (beyond.kind === 'silent') return yield beyond;
    later = beyond.messages.length + beyond.pending;
  }
  let [wanted, guess] = [Math.min(limit, PAGE_MESSAGES), { length: below - lowest, expected: 0 }];
  while (below > lowest) {
    const from = Math.max(lowest, below - guess.length);
    const bytes = pageBytes(among, taken);
    const read = await readStretch(store, { filter, from, below, later, wanted, bytes, expected: guess.expected });
    if (read.kind === 'silent') return yield read;
    if (read.kind === 'too-long') {
      guess = read;
      continue;
    }
    const { messages } = read;
    if (messages.length > 0) {
      yield messages.toReversed();
      wanted = Math.min(2 * wanted, PAGE_MESSAGES);
      taken += bytesOf(messages);
    }
    const growth = Math.min(GROWTH, fittingLike(messages, wanted, bytes) / messages.length);
    guess = {
      length: Math.max(1, Math.round((below - from) * growth)),
      expected: Math.floor(messages.length * growth),
    };
    [below, later] = [from, read.total];
  }
}

interface Stretch {
  readonly filter: string;
  readonly from: number;
  readonly below: number;
  /** Messages at and above `below`. */
  readonly later: number;
  /** Messages that a page should have, and that this stretch probably has. */
  readonly wanted: number;
  readonly expected: number;
  /** The size of a page. */
  readonly bytes: number;
}

type StretchRead =
  /** `total`: the messages at and above `from`. */
  | { kind: 'read'; messages: StoredMessage[]; total: number }
  /** It holds more than two pages. A stretch of this `length` probably holds one. */
  | { kind: 'too-long'; length: number; expected: number }
  | Silent;

/** The broker's counts are hints only: posts come and go meanwhile. They decide what is read, never what is there. */
async function readStretch(store: StreamStore, stretch: Stretch): Promise<StretchRead> {
  const { filter, from, below, later, wanted, bytes } = stretch;
  const messages: StoredMessage[] = [];
  for (let [after, unread] = [from - 1, stretch.expected]; ;) {
    // A message beyond the stretch proves that it has ended.
    const limit = Math.min(unread + 1, below - 1 - after);
    const page = await store.page({ filter, after, limit, bytes: 2 * bytes });
    if (page.kind === 'silent') return page;
    const total = messages.length + page.messages.length + page.pending;
    messages.push(...page.messages.filter(({ seq }) => seq < below));
    after = page.messages.at(-1)?.seq ?? below;
    if (page.pending === 0 || after >= below - 1) return { kind: 'read', messages, total };
    unread = Math.max(0, page.pending - later);
    const expected = fittingLike(messages, wanted, bytes);
    if (messages.length + unread <= 2 * expected) continue;
    const share = Math.min(0.5, expected / unread);
    return { kind: 'too-long', length: Math.max(1, Math.round((below - 1 - after) * share)), expected };
  }
}

/** How many messages of the size of these make a page. */
function fittingLike(messages: readonly StoredMessage[], wanted: number, page: number): number {
  const bytes = bytesOf(messages);
  return bytes === 0 ? wanted : Math.min(wanted, Math.ceil((page * messages.length) / bytes));
}
