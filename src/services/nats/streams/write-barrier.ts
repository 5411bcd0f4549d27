/**
 * Keeps delayed writes out of a stream (docs/decisions/reader.md). Every write names the sequence that must be the last
 * one in the stream. A write that was sent but not answered may arrive much later, for example after a connection hung;
 * if its sequence is taken by then, the broker refuses it. The barrier takes these sequences by writing empty messages.
 * After it, nothing that was sent earlier and not answered can still be stored.
 *
 * Other messages may get into the stream too, for example one that an attacker steered there. A write then meets a
 * conflict, and is repeated after a new barrier. After `MAX_CONFLICTS` conflicts in a row it is sent without an expected
 * sequence, so that nobody can block hand-offs by writing a lot.
 */
import { z } from 'zod';
import type { Denied, Refused, Silent } from '../../ports.ts';
import { type GatedBroker, notStored } from '../connection/gated-broker.ts';
import type { BatchOutcome, EachOutcome, NotStored, Outgoing } from './batch.ts';

/**
 * Most messages that `each` sends in parallel. Each of them expects the sequence of the one before, so the barrier
 * takes this many sequences. With fewer, a delayed message could still find the sequence that it expects. This
 * release sends at most 7, but the delayed writes may be those of a daemon of 0.14.0, which sent 16.
 */
export const MAX_PARALLEL = 16;
/** Conflicts in a row before a write is sent without an expected sequence. */
const MAX_CONFLICTS = 3;
const doneSchema = z.looseObject({ success: z.boolean() });
const STANDS = { kind: 'stands' } as const;
type Stands = typeof STANDS;
type Turn = Stands | NotStored | Silent;

export class WriteBarrier {
  readonly #broker: Pick<GatedBroker, 'batch' | 'each' | 'api'>;
  readonly #stream: string;
  readonly #subject: string;
  /** The stream's last sequence according to the last answer; `unknown` after a write without an answer. */
  #last: number | 'sending' | 'unknown' = 'unknown';
  #taking: Promise<Turn> | undefined;

  /** @param of `subject`: a subject of the stream that nobody reads; the barrier's messages go there. */
  constructor(of: { broker: Pick<GatedBroker, 'batch' | 'each' | 'api'>; stream: string; subject: string }) {
    this.#broker = of.broker;
    this.#stream = of.stream;
    this.#subject = of.subject;
  }

  /** Resolves with `stands` once nothing that was sent earlier and not answered can still be stored. */
  async barrier(): Promise<Stands | Refused | Denied | Silent> {
    const taken = await this.#turn();
    return taken.kind === 'stands' || taken.kind === 'silent' ? taken : notStored(taken);
  }

  /** Runs the barrier unless every write was answered. Concurrent callers share one. */
  async #turn(): Promise<Turn> {
    // This also holds while a write is in flight: everything before it was answered.
    if (this.#last !== 'unknown') return STANDS;
    this.#taking ??= this.#take().finally(() => {
      this.#taking = undefined;
    });
    return this.#taking;
  }

  async #take(): Promise<Turn> {
    const nothing = { subject: this.#subject, data: new Uint8Array() };
    const outcome = await this.#broker.batch(Array.from({ length: MAX_PARALLEL }, () => nothing));
    if (outcome.kind === 'duplicate') return { kind: 'silent', why: 'no outcome' };
    if (outcome.kind !== 'stored') return outcome;
    this.#last = outcome.lastSeq;
    // Removes the empty messages; if that fails, the next barrier does. The purge must include the last one. If their
    // file begins with a damaged message, nats-server 2.15.1 then deletes that file. Otherwise later copies would be
    // stored behind the damage, where the broker's next start drops them.
    const query = { filter: this.#subject, seq: outcome.lastSeq + 1 };
    void this.#broker.api(`STREAM.PURGE.${this.#stream}`, query, doneSchema);
    return STANDS;
  }

  async batch(messages: readonly Outgoing[]): Promise<BatchOutcome | Silent> {
    for (let turn = 1; ; turn++) {
      const taken = await this.#turn();
      if (taken.kind !== 'stands') return taken;
      const outcome = await this.#send(
        turn,
        (behind) =>
          this.#broker.batch(messages.map((message, n) => (n === 0 ? { ...message, ...behind(0) } : message))),
        (answer) => (answer.kind === 'stored' ? answer.lastSeq : 'unknown'),
      );
      if (outcome.kind !== 'conflict' || turn > MAX_CONFLICTS) return outcome;
    }
  }

  /** Sends at most `MAX_PARALLEL` messages in parallel; the outcomes are in their order. */
  async each(messages: readonly Outgoing[]): Promise<EachOutcome[] | Silent> {
    if (messages.length > MAX_PARALLEL) throw new Error(`${messages.length} messages side by side`);
    const outcomes: EachOutcome[] = [];
    let left = messages.map((message, i) => ({ message, i }));
    for (let turn = 1; left.length > 0; turn++) {
      const taken = await this.#turn();
      if (taken.kind === 'silent') return taken;
      if (taken.kind !== 'stands') {
        for (const { i } of left) outcomes[i] = taken;
        return outcomes;
      }
      const sent = await this.#send(
        turn,
        (behind) => this.#broker.each(left.map(({ message }, n) => ({ ...message, ...behind(n) }))),
        (answer) => (Array.isArray(answer) ? lastOf(answer) : 'unknown'),
      );
      if (!Array.isArray(sent)) return sent;
      for (const [n, outcome] of sent.entries()) outcomes[left[n]?.i ?? 0] = outcome;
      if (turn > MAX_CONFLICTS) break;
      left = left.filter((_, n) => sent[n]?.kind === 'conflict');
      // By now their authorization is too old: whoever sent them has to ask again.
      const unanswered = sent.find(({ kind }) => kind === 'unanswered');
      if (unanswered !== undefined) for (const { i } of left.splice(0)) outcomes[i] = unanswered;
    }
    return outcomes;
  }

  async #send<T>(
    turn: number,
    work: (behind: (n: number) => { expectLastSeq?: number }) => Promise<T>,
    last: (answer: T) => number | 'unknown',
  ): Promise<T> {
    const before = this.#last;
    this.#last = 'sending';
    let after: number | 'unknown' = 'unknown';
    try {
      const answer = await work((n) =>
        turn > MAX_CONFLICTS || typeof before !== 'number' ? {} : { expectLastSeq: before + n },
      );
      after = last(answer);
      return answer;
    } finally {
      this.#last = after;
    }
  }
}

/** The highest sequence, if every message was stored. */
function lastOf(outcomes: readonly EachOutcome[]): number | 'unknown' {
  const stored = outcomes.flatMap((outcome) => (outcome.kind === 'stored' ? [outcome.seq] : []));
  return stored.length === outcomes.length ? Math.max(...stored) : 'unknown';
}
