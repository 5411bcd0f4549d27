/** Passes what the writer, the reader and the requests learn about jobs to the machine `job-watch`. */
import { type Member, memberKey } from '../../domain/names.ts';
import type { JobNews } from '../../machines/daemon/job-watch.machine.ts';
import type { Stoppable } from '../ports.ts';
import type { Surveyed } from '../reader/recovery/survey.ts';

const CHILDREN_PER_SWEEP = 1_000;

export class JobSignals {
  /** What the reader's latest survey has found. */
  surveyed: Surveyed | undefined;
  /** How many children were admitted since the last sweep began. */
  admitted = 0;
  tell: (news: JobNews) => void = () => {};
  #swept = Promise.withResolvers<void>();

  listen(tell: (news: JobNews) => void): Stoppable {
    this.tell = tell;
    // The machine ends with the serving period, and XState drops what is sent to it after that.
    return { stop: async () => {} };
  }

  noteSurvey(surveyed: Surveyed): void {
    this.surveyed = surveyed;
    this.tell({ type: 'survey.made' });
  }

  noteSuspended(member: Member): void {
    this.tell({ type: 'job.suspended', member: memberKey(member) });
  }

  noteAdmitted(): void {
    if (++this.admitted >= CHILDREN_PER_SWEEP) void this.sweep();
  }

  sweep(): Promise<void> {
    const { promise } = this.#swept;
    this.tell({ type: 'sweep.requested' });
    return promise;
  }

  noteSwept(): void {
    this.#swept.resolve();
    this.#swept = Promise.withResolvers();
  }
}
