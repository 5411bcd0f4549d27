/**
 * Slows down a job that keeps stopping its worker, as when its handler asks for a restart. Each worker counts attempts anew,
 * so the next worker would otherwise run that job again at once, and no later job would get a turn.
 */
import { backOff } from '../../domain/pacing.ts';
import { rateBound } from '../../services/log/rate-bound.ts';
import type { Journal } from '../../services/ports.ts';
import type { Surfaced } from '../reading/receiver.ts';
import { commonReplyId } from './reply.ts';
import { MAX_CONCURRENCY } from './rules.ts';

/** A worker that stops this soon after a run has ended was probably stopped because of that run. */
const SOON_MS = 1_000;
/** This many restarts in a row add no wait. */
const FREE_RESTARTS = 4;
const LONGEST_GAP_MS = 300_000;
/**
 * Each gap is longer by a random share of up to this much. A restart also cuts short the jobs that run beside the one that
 * caused it. With equal gaps they would all come back together, and be cut short every time.
 */
const JITTER = 0.25;

/** When one worker's first run of a job began, and when its last run ended, on the clock of `performance.now()`. */
interface Runs {
  readonly beganAt: number;
  readonly endedAt: number;
}

export class Restarts {
  readonly #journal: Journal;
  /** For each job, how many workers in a row have stopped during its run, or soon after. The oldest entry comes first. */
  readonly #counts = new Map<string, number>();

  constructor(journal: Journal) {
    this.#journal = rateBound(journal, (facts) => journal.tell('client.lines-omitted', facts));
  }

  /**
   * Counts a worker that stops after it has run the post. Returns for how many milliseconds the post should be put off.
   * The delay keeps a gap between this worker's first run of the post and the next worker's. So a job that polls with
   * `NotNowError` is delayed only once that gap is longer than the time between two restarts.
   */
  count(post: Surfaced, { beganAt, endedAt }: Runs, backoffMs: number): number {
    const now = performance.now();
    if (now - endedAt > SOON_MS) {
      this.forget(post);
      return 0;
    }
    const count = this.#increment(commonReplyId(post));
    if (count <= FREE_RESTARTS) return 0;
    const gapMs = backOff(count - FREE_RESTARTS, backoffMs, LONGEST_GAP_MS / (1 + JITTER));
    const waitMs = Math.max(0, Math.ceil(gapMs * (1 + JITTER * Math.random()) - (now - beganAt)));
    this.#journal.tell('client.work-restarted', { channel: post.channel, seq: post.seq ?? 0, count, waitMs });
    return waitMs;
  }

  /** Resets the post's count, because its series of restarts is over. */
  forget(post: Surfaced): void {
    if (this.#counts.size > 0) this.#counts.delete(commonReplyId(post));
  }

  #increment(job: string): number {
    const count = (this.#counts.get(job) ?? 0) + 1;
    this.#counts.delete(job);
    this.#counts.set(job, count);
    // Drop the oldest count beyond `MAX_CONCURRENCY`. A member cannot have more unconfirmed posts than that, so
    // another process has finished some of these jobs.
    const [oldest = job] = this.#counts.keys();
    if (this.#counts.size > MAX_CONCURRENCY) this.#counts.delete(oldest);
    return count;
  }
}
