/** Finds out how the posts to a channel are delivered, by reading the daemon's lease and the channel's settings. */
import { setImmediate } from 'node:timers';
import type { PlaneRows } from '../../services/nats/rows/plane-rows.ts';

/**
 * How a stored post will be delivered. This does not say whether any agent has seen it yet.
 *
 * - `durable`: a daemon is ready. Every member gets a copy, which is redelivered until it is confirmed.
 * - `queued`: no daemon is ready. The copies are made once there is one.
 * - `live`: the channel is live. Only current subscribers get the post, and the agents that it mentions.
 * - `unknown`: the daemon's lease or the channel's settings could not be read.
 *
 * A daemon that was killed counts as ready until its lease expires. Posts made meanwhile are delivered later.
 */
export type DeliveryTier = 'durable' | 'queued' | 'live' | 'unknown';

const SHARED_MS = 50;
const WAITERS_SHARE_MS = 1_000;

export interface Reading {
  readonly channel: string;
  readonly at: number;
  readonly tier: Promise<DeliveryTier>;
}

/**
 * Looks up how a channel's posts are delivered. A `Reading` is one such lookup. Back-to-back posts share a `Reading` for up to
 * `SHARED_MS`, but a sender that awaits anything else between two posts gets a new one.
 */
export class Tiers {
  readonly #rows: Pick<PlaneRows, 'lease' | 'classOf'>;
  #offered: Reading | undefined;
  #latest: Reading | undefined;

  constructor(rows: Pick<PlaneRows, 'lease' | 'classOf'>) {
    this.#rows = rows;
  }

  /**
   * Returns a `Reading` of how the channel's posts are delivered, reusing a recent one if possible.
   * @param calledAt When `post` was called. A post that has waited in the queue may reuse a `Reading` that began after its call.
   */
  of(channel: string, calledAt: number = Number.POSITIVE_INFINITY): Reading {
    const at = performance.now();
    const offered = this.#offered;
    if (offered?.channel === channel && at - offered.at < SHARED_MS) return offered;
    const latest = this.#latest;
    if (latest?.channel === channel && latest.at > calledAt && at - latest.at < WAITERS_SHARE_MS) return latest;
    this.#latest = { channel, at, tier: this.#read(channel) };
    this.offer(this.#latest);
    return this.#latest;
  }

  /**
   * Lets other posts to the same channel reuse `reading`, and not look up the delivery tier again, until the current turn of the
   * event loop ends. Called when a `Reading` is created, and again when a post that used it is stored.
   */
  offer(reading: Reading): void {
    this.#offered = reading;
    setImmediate(() => {
      this.#offered = undefined;
    });
  }

  /** Stops reusing earlier lookups of the delivery tier, because one that began before a reconnect may never be answered. */
  forget(): void {
    this.#offered = undefined;
    this.#latest = undefined;
  }

  async #read(channel: string): Promise<DeliveryTier> {
    const [lease, deliveryClass] = await Promise.all([this.#rows.lease(), this.#rows.classOf(channel)]);
    if (deliveryClass === 'live') return 'live';
    if (deliveryClass === 'unknown' || lease.kind === 'unknown') return 'unknown';
    return lease.kind === 'ready' ? 'durable' : 'queued';
  }
}
