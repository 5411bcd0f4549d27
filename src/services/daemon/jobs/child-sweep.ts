/**
 * Removes what is kept for the children of jobs that are neither pending nor parked. It runs with each of the reader's surveys,
 * and sooner if many children are asked. What the broker does not answer is left to the next sweep.
 */

import { messageOf } from '../../../domain/errors/catalogue.ts';
import type { Member } from '../../../domain/names.ts';
import type { ParentJob } from '../../children/child-index.ts';
import { type OutcomePorts, withdrawOutcomes } from '../../children/withdraw-outcomes.ts';
import type { Journal } from '../../ports.ts';
import { orSilent } from '../../silence.ts';
import { areGone, type OrphanPorts } from './orphans.ts';

type Ports = OrphanPorts & OutcomePorts & { readonly journal: Journal };

/** Jobs that are looked up together. Their agent cannot park or retry a post meanwhile. */
const PAGE = 128;
/** Of an agent's jobs that an earlier sweep has found open, each sweep checks so many, in turn. */
const OPEN_PER_SWEEP = 512;
const CHILDREN_PER_SWEEP = 1_000;

export class ChildSweep {
  readonly #ports: Ports;
  /** The number of the last sweep that has found a job open. */
  readonly #seenOpen = new WeakMap<ParentJob, number>();
  #sweeps = 0;
  #admitted = 0;
  #running: Promise<void> | undefined;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  noteAdmitted(): void {
    if (++this.#admitted >= CHILDREN_PER_SWEEP) void this.run();
  }

  /** Starts a sweep, unless one is running. It never rejects. */
  run(): Promise<void> {
    this.#running ??= this.#sweep()
      .catch((error: unknown) =>
        this.#ports.journal.tell('daemon.fault', { effect: 'sweepChildren', stack: messageOf(error) }),
      )
      .finally(() => {
        this.#running = undefined;
      });
    return this.#running;
  }

  async #sweep(): Promise<void> {
    this.#sweeps++;
    this.#admitted = 0;
    const seenAt = (parent: ParentJob): number => this.#seenOpen.get(parent) ?? 0;
    for (const parents of this.#ports.children.parents) {
      const unseen = parents.filter((parent) => seenAt(parent) === 0).length;
      const due = parents.sort((a, b) => seenAt(a) - seenAt(b)).slice(0, unseen + OPEN_PER_SWEEP);
      const { member } = due[0] as ParentJob;
      // The agent's grant may have changed while no daemon ran, or while the writer stored an outcome.
      let isAnswered = await withdrawOutcomes(this.#ports, member);
      while (isAnswered && due.length > 0) isAnswered = await this.#removeEnded(member, due.splice(0, PAGE));
    }
  }

  /** @returns False if the broker has not done it. */
  async #removeEnded(member: Member, parents: readonly ParentJob[]): Promise<boolean> {
    const { entries, kept, children, isRouted } = this.#ports;
    const jobs = parents.map(({ key }) => ({ ...key, member }));
    const gone = await orSilent(areGone(this.#ports, jobs));
    if (gone === 'silent') return false;
    // A job is forgotten only if the purge covers all that the writer stores for it.
    const ended = new Map<ParentJob, number>();
    for (const [position, parent] of parents.entries()) {
      parent.hasEnded = gone[position] === true;
      if (!parent.hasEnded) this.#seenOpen.set(parent, this.#sweeps);
      else if (isRouted(parent.lastPost)) ended.set(parent, parent.lastPost);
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
