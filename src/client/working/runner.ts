/** What a worker runs for each post: a function for `agent.work()`, a process for `cotal work`. */

import type { Trace } from '../../domain/client/trace.ts';
import type { SilentChild } from '../../domain/wire/parked.ts';
import type { EndCause, RunFact } from '../../machines/work/worker.machine.ts';
import type { Surfaced } from '../reading/receiver.ts';
import type { JobNote } from './job-note.ts';
import type { ReplyContent, Unfit } from './reply.ts';

export interface Runner {
  /** Whether the result of a run is posted as a reply. */
  readonly replies: boolean;
  /** No post is taken before this resolves. */
  ready?(): Promise<unknown>;
  /** @param attempt 1, plus the runs of this post that have failed. */
  start(post: Surfaced, attempt: number, note: JobNote): Run;
}

export interface RunEnd {
  readonly type: RunFact['type'];
  /** Why the run has not succeeded. */
  readonly reason?: string;
  readonly exitCode?: number;
  /** What a handler has thrown. */
  readonly error?: unknown;
  /** How long a run that said "not now" wants to wait. */
  readonly delayMs?: number;
}

/** `rejected`: the result is unfit for a reply. `stopped`: the post has gone back without one. */
export type Verdict = 'succeeded' | 'rejected' | 'withdrawn' | 'stopped';

/** One attempt at a post. */
export interface Run {
  /** A rejection is a fault of the worker, and no failed attempt. */
  readonly ended: Promise<RunEnd>;
  /** How long the run took, or has taken so far. */
  readonly durationMs: number;
  /** What a parked post keeps of the run: the end of its output, or a stack trace. */
  readonly diagnostics: string;
  /** The child jobs whose lack of output has made the run fail. */
  readonly silentChildren: readonly SilentChild[];
  /** The context of the run's span, if it has one. */
  readonly trace?: Trace | undefined;
  /** Resolves when the run has outlasted its time-out, with the words for that failure. */
  overdue(signal: AbortSignal): Promise<string>;
  /** Asks the run to end. Resolves when nothing of it is left, or at the signal. */
  terminate(cause: EndCause, signal: AbortSignal): Promise<void>;
  /** The run has not ended within the grace period. Resolves when its slot is free. */
  kill(): Promise<void>;
  /** The worker stops or has failed. A run that cannot be killed is not waited for once it is asked to end. */
  abandon?(): void;
  /** The result of a successful run; undefined if it has nothing to say. */
  result(): ReplyContent | Unfit | undefined;
  /** What has become of the result of a successful run. Only the first call counts. */
  judged?(verdict: Verdict): void;
  /**
   * The result is not posted, and the post is confirmed once this resolves.
   * @param refusal Why the mesh does not take the reply; undefined if the sender wants none.
   */
  unposted(refusal?: string): Promise<void>;
}
