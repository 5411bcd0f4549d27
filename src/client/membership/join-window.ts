/**
 * Limits how many join requests a client has in flight, since all memberships send one at once after a reconnect. The daemon
 * drops an agent's further requests once 1,024 are in flight, and requests in a long queue would time out and be sent again.
 */
import { Turns } from '../../domain/turns.ts';
import type { AskFact } from '../../machines/client/durable-membership.machine.ts';

/** The most joins in flight. It is well below the daemon's limit of 1,024 requests, which all processes of an agent share. */
export const JOINS_AT_ONCE = 128;

/** `isOwnFault`: the join has a problem with its own channel only, so the other waiting joins still go ahead. */
export type JoinResult = AskFact & { readonly isOwnFault?: boolean | undefined };

export class JoinWindow {
  readonly #turns = new Turns(JOINS_AT_ONCE);
  #lastUnanswered: AskFact | undefined;

  /**
   * Runs a join as soon as fewer than `JOINS_AT_ONCE` are in flight. If the daemon does not answer one join, all joins that are
   * still waiting fail with the same result, instead of timing out one after another.
   */
  run(join: () => Promise<JoinResult>, signal: AbortSignal): Promise<AskFact> {
    const before = this.#lastUnanswered;
    return this.#turns.run(async () => {
      if (this.#lastUnanswered !== undefined && this.#lastUnanswered !== before) return this.#lastUnanswered;
      const { isOwnFault, ...fact } = await join();
      if (fact.type === 'durable.unanswered' && !isOwnFault) this.#lastUnanswered = fact;
      return fact;
    }, signal);
  }
}
