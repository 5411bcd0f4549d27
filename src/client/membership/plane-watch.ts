/**
 * Polls the daemon's lease and the channels' settings on behalf of all memberships. Polling is needed because an agent may read
 * these keys, but is not allowed to watch their buckets. Each round reads a key once, and nothing is read while no membership
 * (a "follower") listens. Durable memberships need no polling during a read, because the daemon's answers to the reader's
 * periodic reports carry the same information.
 */
import { REPORT_MS } from '../../domain/wire/reports.ts';
import type { PlaneFact } from '../../machines/client/durable-membership.machine.ts';
import type { LeaseStatus, PlaneRows } from '../../services/nats/rows/plane-rows.ts';
import type { Stoppable } from '../../services/ports.ts';

export const LIVE_CHANNEL = 'the channel is live: it has no durable backstop';

/**
 * The lease status to assume, without reading the lease, when a daemon has just answered the reader's periodic report. The
 * `incarnation` is a placeholder, because the answer does not say which daemon process sent it.
 */
const ANSWERING: LeaseStatus = { kind: 'ready', incarnation: 'answering' };

/** How often the client polls the state of the daemon and of its channels. See the option `watch` of `connectAgent`. */
export interface WatchIntervals {
  /** Polling interval while a membership is not durable yet or is being left, in milliseconds. */
  readonly urgentMs: number;
  /** Polling interval at all other times, in milliseconds. */
  readonly calmMs: number;
}

interface Follower {
  readonly channel: string;
  readonly urgent: boolean;
  tell(fact: PlaneFact): void;
  /** The id of the daemon process that was ready at the last poll; undefined if none was. */
  ready?: string | undefined;
  class?: 'durable' | 'live';
}

export class PlaneWatch {
  readonly #rows: PlaneRows;
  readonly #intervals: WatchIntervals;
  readonly #followers = new Set<Follower>();
  /** The timer of the next poll, or `looking` while a poll runs; undefined while no polling is needed. */
  #round: NodeJS.Timeout | 'looking' | undefined;
  /**
   * When the memberships that are polled at the slow interval (`calmMs`) were last updated, by a poll or by
   * the daemon's answer.
   */
  #calmAt = 0;
  #isAssured = false;

  constructor(rows: PlaneRows, intervals: WatchIntervals) {
    this.#rows = rows;
    this.#intervals = intervals;
  }

  follow(of: { channel: string; urgent: boolean; tell: (fact: PlaneFact) => void }): Stoppable {
    const follower: Follower = { ...of };
    if (this.#followers.size === 0) this.#calmAt = performance.now();
    this.#followers.add(follower);
    this.#arm();
    return {
      stop: async () => {
        this.#followers.delete(follower);
        this.#arm();
      },
    };
  }

  /**
   * Called after each periodic report of the reader to the daemon. `isAssured` is true if the daemon answered that all of the
   * agent's channels are durable. While that is so, the durable memberships are not polled.
   */
  assured(isAssured: boolean): void {
    // If the program has asked for polls that are more frequent than the reader's reports, the reports cannot replace them.
    if (this.#intervals.calmMs < REPORT_MS.idle.every) return;
    this.#isAssured = isAssured;
    if (isAssured) {
      this.#calmAt = performance.now();
      for (const follower of [...this.#followers]) if (!follower.urgent) tellLease(follower, ANSWERING);
    }
    this.#arm();
  }

  #arm(): void {
    if (this.#round === 'looking') return;
    const isNeeded = this.#isAssured ? [...this.#followers].some(({ urgent }) => urgent) : this.#followers.size > 0;
    if (!isNeeded) {
      clearTimeout(this.#round);
      this.#round = undefined;
    } else {
      this.#round ??= setTimeout(() => void this.#look(), this.#intervals.urgentMs).unref();
    }
  }

  /**
   * Polls once. Memberships that are waiting for a daemon or for their channel to become durable (`urgent`) are updated every
   * time, and the others only every `calmMs`.
   */
  async #look(): Promise<void> {
    this.#round = 'looking';
    const now = performance.now();
    const everybody = !this.#isAssured && now - this.#calmAt >= this.#intervals.calmMs;
    if (everybody) this.#calmAt = now;
    const due = [...this.#followers].filter(({ urgent }) => urgent || everybody);
    if (due.length > 0) {
      const channels = [...new Set(due.map(({ channel }) => channel))];
      const [lease, ...classes] = await Promise.all([
        this.#rows.lease(),
        ...channels.map((channel) => this.#rows.classOf(channel)),
      ]);
      const classOf = new Map(channels.map((channel, i) => [channel, classes[i]]));
      for (const follower of due) {
        if (!this.#followers.has(follower)) continue;
        tellLease(follower, lease);
        tellClass(follower, classOf.get(follower.channel));
      }
    }
    this.#round = undefined;
    this.#arm();
  }
}

function tellLease(follower: Follower, sight: LeaseStatus): void {
  if (sight.kind === 'unknown') return;
  const was = follower.ready;
  follower.ready = sight.kind === 'ready' ? sight.incarnation : undefined;
  if (follower.ready !== undefined && follower.ready !== was) follower.tell({ type: 'plane.ready' });
}

function tellClass(follower: Follower, seen: 'durable' | 'live' | 'unknown' | undefined): void {
  if (seen === undefined || seen === 'unknown' || seen === follower.class) return;
  const was = follower.class;
  follower.class = seen;
  if (seen === 'live') follower.tell({ type: 'class.live', reason: LIVE_CHANNEL, at: performance.now() });
  else if (was === 'live') follower.tell({ type: 'class.durable' });
}
