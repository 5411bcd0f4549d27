/**
 * The last check before an effect. It is made immediately before each send, which is allowed only if the gate of
 * the serving period is open, the local fence holds, and the connection is up.
 */
import { fenceHolds, type Instant } from '../domain/daemon/lease.ts';
import type { Clock } from './ports.ts';

/**
 * The local fence. It holds for a limited time after the last successful renewal of the lease was sent, and ends
 * before another daemon can take the lease.
 */
export class Fence {
  readonly #clock: Clock;
  readonly #fenceMs: number;
  #renewalSentAt: Instant | undefined;

  constructor({ clock, fenceMs }: { clock: Clock; fenceMs: number }) {
    this.#clock = clock;
    this.#fenceMs = fenceMs;
  }

  renewed(sentAt: Instant): void {
    this.#renewalSentAt = sentAt;
  }

  holds(): boolean {
    return fenceHolds(this.#renewalSentAt, this.#clock.now(), this.#fenceMs);
  }
}

/** Why nothing may be sent now; undefined if sending is allowed. */
export type Gate = () => string | undefined;

/** The gate of one serving period. It never reopens, so work that outlives its period has no effect. */
export class PeriodGate {
  readonly #fence: Fence;
  readonly #isConnected: () => boolean;
  #closedBecause: string | undefined;

  constructor({ fence, isConnected }: { fence: Fence; isConnected: () => boolean }) {
    this.#fence = fence;
    this.#isConnected = isConnected;
  }

  close(why: string): void {
    this.#closedBecause ??= why;
  }

  readonly why: Gate = () => {
    if (this.#closedBecause !== undefined) return this.#closedBecause;
    if (!this.#isConnected()) return 'the connection is down';
    return this.#fence.holds() ? undefined : 'the lease fence does not hold';
  };
}
