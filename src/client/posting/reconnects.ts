/** Tells an agent's posts when their connection is lost, and lets them wait in order until it is back. */
import type { NatsConnection } from '@nats-io/nats-core';
import { watchOf } from '../../services/nats/connection/connection-watch.ts';
import type { EachOutcome } from '../../services/nats/streams/batch.ts';
import { onAbort } from '../abort.ts';

/** The outcome of an attempt whose connection was lost before the broker answered. */
const CUT_OFF = { kind: 'unanswered', why: 'disconnected' } as const;

export const isCutOff = (outcome: EachOutcome): boolean => outcome.kind === CUT_OFF.kind && outcome.why === CUT_OFF.why;

export class Reconnects {
  /** Ends each attempt that is under way. In the order of the sending. */
  readonly #underWay = new Set<(outcome: EachOutcome) => void>();
  /** Wakes each post that waits for the connection. In the order in which the waits began. */
  readonly #waiting = new Set<() => void>();
  #changes = 0;
  #backAt = Number.NEGATIVE_INFINITY;

  constructor(connection: NatsConnection) {
    watchOf(connection).hear({
      lost: () => {
        this.#changes++;
        for (const end of this.#underWay) end(CUT_OFF);
        this.#underWay.clear();
      },
      reconnected: () => {
        this.#changes++;
        this.#backAt = performance.now();
        this.endWaits();
      },
      closed: () => this.endWaits(),
    });
  }

  /** How often the connection was lost or came back. */
  get changes(): number {
    return this.#changes;
  }

  /** When the connection last came back, in monotonic time. */
  get backAt(): number {
    return this.#backAt;
  }

  /** The outcome of an attempt. If the connection is lost, the attempt ends at once, so that no later post overtakes its repeat. */
  orCutOff(attempt: Promise<EachOutcome>): Promise<EachOutcome> {
    return new Promise((resolve, reject) => {
      this.#underWay.add(resolve);
      const end = (outcome: EachOutcome): void => {
        this.#underWay.delete(resolve);
        resolve(outcome);
      };
      const fail = (error: unknown): void => {
        this.#underWay.delete(resolve);
        reject(error);
      };
      attempt.then(end, fail);
    });
  }

  /**
   * Resolves when the connection is back or closed, after `waitMs`, or when the signal aborts.
   * @param signal It must not have aborted yet.
   */
  untilBack(waitMs: number, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiting.delete(wake);
        clearTimeout(timer);
        stopListening();
        resolve();
      };
      const timer = setTimeout(wake, waitMs);
      const stopListening = onAbort(signal, wake);
      this.#waiting.add(wake);
    });
  }

  endWaits(): void {
    for (const wake of this.#waiting) wake();
  }
}
