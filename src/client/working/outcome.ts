/** The outcomes and events that a worker reports to the code that started it. */
import type { Surfaced } from '../reading/receiver.ts';

/** What became of a run or a post, as the option `onOutcome` of `agent.work()` reports it. */
export interface WorkOutcome {
  /**
   * What happened. After `failed` (the run failed) and `deferred` (it asked to be run later), the worker keeps the post
   * and runs it again. The other outcomes end its work on the post: it was `confirmed`, `parked`, `suspended` until a
   * child has an outcome, `withdrawn` from the worker, as by a cancel, or `returned` to the broker for another reader.
   */
  readonly outcome: 'confirmed' | 'failed' | 'deferred' | 'parked' | 'suspended' | 'withdrawn' | 'returned';
  readonly channel: string;
  readonly seq: number | null;
  readonly id: string;
  /** The principal of the post's sender. */
  readonly from: string;
  readonly attempt: number;
  readonly reason?: string;
  /** The command's exit code, if the worker is `cotal work`. */
  readonly exitCode?: number;
  /** What a handler has thrown. */
  readonly error?: unknown;
  /** The sequence of the reply that this run posted. */
  readonly replySeq?: number | null;
  /** The time until the next run, in milliseconds. */
  readonly waitMs?: number;
  /**
   * How long the run took. If a run leads to several outcomes, such as `failed` and then `returned`, only
   * the first has this field.
   */
  readonly durationMs?: number;
}

export interface WorkListener {
  outcome(outcome: WorkOutcome): void;
  /**
   * Called when the work on a post has to wait for the broker or the daemon. During one wait, it is called again
   * only if the reason changes.
   */
  stalled(post: Surfaced, why: string): void;
  /** Called when the worker pauses before its next post, because `streak` posts in a row have failed. */
  paused(pause: { waitMs: number; streak: number }): void;
}
