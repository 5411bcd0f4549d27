/**
 * Removes the stored rows and outcomes of child jobs once their parent has ended (is neither pending nor parked). The machine
 * `job-watch` starts such a sweep with each of the reader's surveys, and sooner if many child jobs are posted. If the
 * broker does not answer, the work is left to the next sweep.
 *
 * Finding out whether a job has ended may mean reading its post. So a periodic sweep skips a job that an earlier sweep found
 * pending or parked, unless the stored posts of the agent that runs the job have changed since.
 */

import { type Member, memberKey } from '../../domain/names.ts';
import type { ParentJob } from '../children/child-index.ts';
import { withdrawOutcomes } from '../children/withdraw-outcomes.ts';
import type { StampOf } from '../reader/recovery/survey.ts';
import { ownStandings } from '../requests/jobs/orphans.ts';
import type { JobPorts } from '../requests/period-parts.ts';
import { orSilent } from '../silence.ts';

/** How many of an agent's jobs a sweep looks up at once. During that lookup, the agent cannot park or retry a post. */
const PAGE = 128;
/**
 * Of an agent's jobs that an earlier sweep found still pending or parked, one sweep checks at most this many again. It starts
 * with those that have gone unchecked for longest.
 */
const OPEN_PER_SWEEP = 512;

export class ChildSweep {
  readonly #ports: JobPorts;
  /** For each job, the number of the last sweep that has found it open (pending or parked). */
  readonly #seenOpen = new WeakMap<ParentJob, number>();
  /**
   * For each job, the stamp that its agent had when the job was last found pending or parked. A stamp is a string that changes
   * whenever one of the agent's entries, copies or parked posts is stored or removed.
   */
  readonly #openAt = new WeakMap<ParentJob, string | undefined>();
  #sweeps = 0;

  constructor(ports: JobPorts) {
    this.#ports = ports;
  }

  /** @param stampOf Without it, no job is skipped for its stamp. */
  async run(stampOf?: StampOf): Promise<void> {
    this.#sweeps++;
    const seenAt = (parent: ParentJob): number => this.#seenOpen.get(parent) ?? 0;
    for (const all of this.#ports.children.parents) {
      const { member } = all[0] as ParentJob;
      const stamp = stampOf?.(memberKey(member));
      const parents = all.filter((parent) => stamp === undefined || this.#openAt.get(parent) !== stamp);
      if (parents.length === 0) continue;
      const unseen = parents.filter((parent) => seenAt(parent) === 0).length;
      const due = parents.sort((a, b) => seenAt(a) - seenAt(b)).slice(0, unseen + OPEN_PER_SWEEP);
      // Remove outcomes that the agent may no longer read. Its grant may have changed while no daemon ran, or just as the
      // writer stored an outcome.
      let isAnswered = await withdrawOutcomes(this.#ports, member);
      while (isAnswered && due.length > 0) isAnswered = await this.#removeEnded(member, due.splice(0, PAGE), stamp);
    }
  }

  /**
   * Finds which of `parents` have ended, and removes the stored rows and outcomes of their children. Returns false if the
   * broker has not answered, or a removal has failed.
   */
  async #removeEnded(member: Member, parents: readonly ParentJob[], stamp: string | undefined): Promise<boolean> {
    const { entries, kept, children, writer } = this.#ports;
    const jobs = parents.map(({ key }) => ({ ...key, member }));
    const standings = await orSilent(ownStandings(this.#ports, jobs));
    if (standings === 'silent') return false;
    // The rows and outcomes of an ended job are removed only once the writer has stored the last of them, so that none is left
    // behind.
    const ended = new Map<ParentJob, number>();
    for (const [position, parent] of parents.entries()) {
      parent.hasEnded = standings[position] === 'unwanted';
      if (standings[position] === 'wanted') this.#openAt.set(parent, stamp);
      if (!parent.hasEnded) this.#seenOpen.set(parent, this.#sweeps);
      else if (writer.isSettled(parent.lastPost)) ended.set(parent, parent.lastPost);
    }
    if (ended.size === 0) return true;
    const counts = await entries.counts({ member });
    if (counts.kind === 'silent') return false;
    for (const [parent, lastPost] of ended) {
      if ((await kept.purge({ member, job: parent.digest, upTo: counts.lastSeq })).kind !== 'removed') return false;
      if (parent.lastPost === lastPost) children.forget(parent);
    }
    return true;
  }
}
