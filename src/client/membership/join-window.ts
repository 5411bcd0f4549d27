/**
 * Bounds the joins that a client has under way. After a reconnect all memberships ask at once. The daemon drops an agent's
 * requests beyond 1,024, and those in a long queue would time out and be sent again.
 */
import { Turns } from '../../domain/turns.ts';
import type { AskFact } from '../../machines/client/durable-membership.machine.ts';

/** Several processes of one agent share the daemon's limit. */
export const JOINS_AT_ONCE = 128;

/** This reason concerns one channel, and says nothing of the other joins. */
export const UNREADABLE_ROW = 'the row of this membership cannot be read';

export class JoinWindow {
  readonly #turns = new Turns(JOINS_AT_ONCE);
  #lastUnanswered: AskFact | undefined;

  /** If a join gets no answer, those that wait end in the same way, so that they do not time out one window after another. */
  run(join: () => Promise<AskFact>, signal: AbortSignal): Promise<AskFact> {
    const before = this.#lastUnanswered;
    return this.#turns.run(async () => {
      if (this.#lastUnanswered !== undefined && this.#lastUnanswered !== before) return this.#lastUnanswered;
      const fact = await join();
      if (fact.type === 'durable.unanswered' && fact.reason !== UNREADABLE_ROW) this.#lastUnanswered = fact;
      return fact;
    }, signal);
  }
}
