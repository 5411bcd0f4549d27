/** What a worker tells its owner. */
import type { Surfaced } from '../reading/receiver.ts';

/** What became of a run or a post. */
export interface WorkOutcome {
  /** After `failed` and `deferred`, the worker keeps the post and runs it again. The others end its work on the post. */
  readonly outcome: 'confirmed' | 'failed' | 'deferred' | 'parked' | 'withdrawn' | 'returned';
  readonly channel: string;
  readonly seq: number | null;
  readonly id: string;
  readonly from: string;
  readonly attempt: number;
  readonly reason?: string;
  /** The exit code of a command. */
  readonly exitCode?: number;
  /** What a handler has thrown. */
  readonly error?: unknown;
  /** The sequence of the reply that this run posted. */
  readonly replySeq?: number | null;
  /** The time until the next run. */
  readonly waitMs?: number;
  /** How long the run took, in the first outcome after it. */
  readonly durationMs?: number;
}

export interface WorkListener {
  outcome(outcome: WorkOutcome): void;
  /** The work on a post waits for the mesh. Called again only if the reason changes. */
  stalled(post: Surfaced, why: string): void;
  /** The next post waits, because `streak` posts in a row have failed. */
  paused(pause: { waitMs: number; streak: number }): void;
}
