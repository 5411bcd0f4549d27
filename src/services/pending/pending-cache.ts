/**
 * All that the daemon keeps in memory of pending and parked posts, within one bound. Each list of summaries is here, and learns of
 * removals here. The cache only points: `still-pending.ts` says whether a post is pending, and `Access` who may read it.
 */
import { MIB } from '../../domain/sizes.ts';
import { REPORT_MS } from '../../domain/wire/reports.ts';
import type { Clock, InboxSeq } from '../ports.ts';
import { ListCache } from './list-cache.ts';
import type { Removed } from './removal-feed.ts';
import { SummaryList } from './summary-list.ts';
import { type LoaderPorts, type Scope, SummaryLoader } from './summary-loader.ts';

const MOST_BYTES = 256 * MIB;
/** The share of what only saves a read: known summaries, and outlines. Those are kept although nobody has asked for them. */
const SPARE_SHARE = 1 / 8;
/** Known summaries are read again after this time, in case another process has removed their entries. */
const KNOWN_MS = 600_000;

/** `since`: when it was made or last used, by the monotonic clock. */
type Dated = SummaryList & { since: number };
/** `isCut`: older pending posts were left out. */
type WakingList = Dated & { isCut?: boolean };

/** The summaries of all members that take direct posts (`open-posts.ts`). */
export class OpenSummaries {
  readonly pending: Map<string, SummaryList> = new Map();
  readonly parked: Map<string, SummaryList> = new Map();
  readonly readTo: Record<Scope['state'], InboxSeq> = { pending: 0, parked: 0 };

  get memory(): number {
    return [...this.pending.values(), ...this.parked.values()].reduce((sum, list) => sum + list.memory, 0);
  }
}

export class PendingCache {
  readonly loader: SummaryLoader;
  readonly lists: ListCache;
  /** The lists of the members that have a listener. They are short, and never make room. The last used is at the end. */
  readonly listening: Map<string, WakingList> = new Map();
  readonly #spare: ListCache;
  readonly #clock: Clock;

  constructor(ports: LoaderPorts & { readonly clock: Clock }, mostBytes: number = MOST_BYTES) {
    this.lists = new ListCache((1 - SPARE_SHARE) * mostBytes);
    this.#spare = new ListCache(SPARE_SHARE * mostBytes);
    this.loader = new SummaryLoader(ports, this.#spare);
    this.#clock = ports.clock;
  }

  /** The feed of removals. If it is not certain what is left, the member is read again; open summaries are counted anyway. */
  removed(removed: Removed): void {
    const { key } = removed;
    if (removed.isCertain) {
      this.#spare.get<SummaryList>(key)?.removed(removed);
      this.lists.get<SummaryList>(key)?.removed(removed);
      this.listening.get(key)?.removed(removed);
      this.open?.pending.get(key)?.removed(removed);
    } else {
      this.#spare.drop(key);
      this.lists.drop(key);
      this.listening.delete(key);
    }
  }

  get open(): OpenSummaries | undefined {
    return this.lists.get('open');
  }
  set open(summaries: OpenSummaries) {
    this.lists.keep('open', summaries);
  }

  /** Those of the member's summaries that the writer has stored or the record has read (`record.ts`). */
  known(key: string): SummaryList {
    const [kept, now] = [this.#spare.get<Dated>(key), this.#clock.now().monotonicMs];
    const isUsable = kept !== undefined && now - kept.since < KNOWN_MS && kept.memory < this.#spare.mostOfOne;
    const list = isUsable ? kept : Object.assign(new SummaryList(() => this.#spare.keep(key)), { since: now });
    this.#spare.keep(key, list);
    return list;
  }

  /** The summaries that are addressed to the member (`addressed-lists.ts`). */
  addressed(key: string): SummaryList {
    const list = this.lists.get<SummaryList>(key) ?? new SummaryList(() => this.lists.keep(key));
    this.lists.keep(key, list);
    return list;
  }

  /** The newest of those. Drops the lists for which no listener has asked in time. */
  waking(key: string): WakingList {
    const list = Object.assign(this.listening.get(key) ?? new SummaryList(), { since: this.#clock.now().monotonicMs });
    this.listening.delete(key);
    this.listening.set(key, list);
    for (const [oldest, { since }] of this.listening) {
      if (list.since - since < REPORT_MS.idle.lasts) break;
      this.listening.delete(oldest);
    }
    return list;
  }
}
