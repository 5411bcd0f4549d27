/** How many entries a member may have. `cotal up` keeps that in the store, and may change it while a daemon runs. */
import { numbers } from '../../domain/daemon/numbers.ts';
import type { Clock, Entries, Posts, Silent } from '../ports.ts';

const READ_EVERY_MS = 1_000;
const READ = { kind: 'read' } as const;

export interface QuotaPorts {
  readonly entries: Pick<Entries, 'quota'>;
  readonly posts: Pick<Posts, 'frontier'>;
  readonly clock: Clock;
  /** In place of the stored one. */
  readonly quota: number | undefined;
}

export class Quota {
  readonly #ports: QuotaPorts;
  #limit: number;
  /** Posts up to this sequence were acknowledged before the quota was set, as stored and as applied. */
  #after = { stored: 0, applied: 0 };
  #readAt = Number.NEGATIVE_INFINITY;

  constructor(ports: QuotaPorts) {
    this.#ports = ports;
    this.#limit = ports.quota ?? numbers.quota;
  }

  /** The quota for the post with this sequence. */
  at(seq: number): number {
    return seq > this.#after.applied ? this.#limit : Number.POSITIVE_INFINITY;
  }

  /** Reads the stored quota, unless that was done just now. */
  async read(): Promise<typeof READ | Silent> {
    const { entries, posts, clock, quota } = this.#ports;
    const now = clock.now().monotonicMs;
    if (quota !== undefined || now - this.#readAt < READ_EVERY_MS) return READ;
    const read = await entries.quota();
    if (read.kind === 'silent') return read;
    const { most = numbers.quota, after = 0 } = read.quota ?? {};
    if (after !== this.#after.stored) {
      const frontier = await posts.frontier();
      if (frontier.kind === 'silent') return frontier;
      // A CHAT that was lost assigns its sequences again.
      this.#after = { stored: after, applied: after > frontier.seq ? 0 : after };
    }
    this.#limit = most;
    this.#readAt = now;
    return READ;
  }
}
