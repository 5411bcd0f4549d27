/**
 * Limits how many requests each principal may have in progress. While the broker is silent, a request can wait for a
 * long time, and its sender may ask again. Requests above the limit are counted and dropped; the sender gets no reply
 * and may repeat them.
 */
import type { RailRequest } from '../ports.ts';
import type { Tally } from '../tally.ts';

/** Per principal and rail. This is more than a client with very many channels asks at once. */
export const IN_FLIGHT_MAX = 1_024;

export class RequestLimit {
  readonly #tally: Tally;
  readonly #counts = new Map<string, number>();

  constructor({ tally }: { tally: Tally }) {
    this.#tally = tally;
  }

  /** Does the work for this request, unless its sender has too many in progress. */
  async take({ rail, principal }: Pick<RailRequest, 'rail' | 'principal'>, work: () => Promise<void>): Promise<void> {
    const key = `${rail} ${principal}`;
    const count = this.#counts.get(key) ?? 0;
    if (count >= IN_FLIGHT_MAX) {
      this.#tally.add('requests.not-taken', rail);
      return;
    }
    this.#counts.set(key, count + 1);
    try {
      await work();
    } finally {
      const left = (this.#counts.get(key) ?? 1) - 1;
      if (left === 0) this.#counts.delete(key);
      else this.#counts.set(key, left);
    }
  }
}
