/** Watches the direct jobs that a session has handed out, because no post tells their sender of a cancel, a purge or a retirement. */
import type { Agent } from '../../client/client.ts';
import { jobText } from '../../domain/client/job.ts';
import type { EndedJob, SentJob } from '../../domain/listen/exchange.ts';
import type { Listed } from '../../domain/listen/schedule.ts';
import { REPORT_MS } from '../../domain/wire/reports.ts';

const keyOf = ({ to, id }: SentJob): string => `${to} ${id}`;

export class SentJobs {
  readonly #open = new Map<string, SentJob>();
  readonly #ended = new Map<string, EndedJob>();
  /** The open jobs that a check has found neither pending nor gone. */
  readonly #absent = new WeakSet<SentJob>();
  readonly #onChange: () => void;
  #nextCheckAt = 0;

  /** @param onChange `ended` has changed. */
  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  get ended(): EndedJob[] {
    return [...this.#ended.values()];
  }

  get listed(): Listed[] {
    return [...this.#ended.keys()].map((name) => ({ name, state: 'ended' }));
  }

  watch(job: SentJob): void {
    this.#open.set(keyOf(job), job);
  }

  /** Returns whether it knew the job. */
  forget(job: SentJob): boolean {
    const hadEnded = this.#ended.delete(keyOf(job));
    if (hadEnded) this.#onChange();
    return this.#open.delete(keyOf(job)) || hadEnded;
  }

  /** Asks about the open jobs, unless it has just done so. A request that fails proves nothing, and the next check repeats it. */
  async check(agent: Agent): Promise<void> {
    const began = performance.now();
    if (this.#open.size === 0 || began < this.#nextCheckAt) return;
    this.#nextCheckAt = Number.POSITIVE_INFINITY;
    const hasEnded = await Promise.all(
      [...this.#open.values()].map((job) => this.#look(agent, job).catch(() => false)),
    );
    this.#nextCheckAt = began + REPORT_MS.busy.every;
    if (hasEnded.includes(true)) this.#onChange();
  }

  /** Returns whether the job is newly known to be gone. */
  async #look(agent: Agent, sent: SentJob): Promise<boolean> {
    if (await agent.isJobOpen(sent)) return false;
    const job = await agent.job(sent);
    const isAbsent = job.why === 'no-notice' || job.why === 'reused-id';
    // A cancel is noted only after its job is removed, so one absence does not show that the job was confirmed.
    if (isAbsent && !this.#absent.has(sent)) {
      this.#absent.add(sent);
      return false;
    }
    // Nothing can take back a job that its recipient has confirmed, and a later reply wakes the session by itself.
    const isOver = ['gone', 'answered', 'done'].includes(job.state) || isAbsent;
    if (!isOver || !this.#open.delete(keyOf(sent)) || job.state !== 'gone') return false;
    this.#ended.set(keyOf(sent), { ...sent, why: jobText(job, Date.now()) });
    return true;
  }
}
