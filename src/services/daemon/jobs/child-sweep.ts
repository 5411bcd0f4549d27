/**
 * Removes what is kept for the children of jobs that are neither pending nor parked. It runs with each of the reader's surveys,
 * and sooner if many children are asked. What the broker does not answer is left to the next sweep. To look a job up may
 * read its post, so a survey's sweep does not repeat what an earlier one has done while the stores were the same.
 */

import { messageOf } from '../../../domain/errors/catalogue.ts';
import { type Member, memberKey } from '../../../domain/names.ts';
import type { ParentJob } from '../../children/child-index.ts';
import { type OutcomePorts, withdrawOutcomes } from '../../children/withdraw-outcomes.ts';
import type { Journal } from '../../ports.ts';
import type { StampOf } from '../../reader/recovery/survey.ts';
import { orSilent } from '../../silence.ts';
import { type OrphanPorts, ownStandings } from './orphans.ts';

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
  /** The stamp that its agent had when a job was last found open. */
  readonly #openAt = new WeakMap<ParentJob, string | undefined>();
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
  run(stampOf?: StampOf): Promise<void> {
    this.#running ??= this.#sweep(stampOf)
      .catch((error: unknown) =>
        this.#ports.journal.tell('daemon.fault', { effect: 'sweepChildren', stack: messageOf(error) }),
      )
      .finally(() => {
        this.#running = undefined;
      });
    return this.#running;
  }

  async #sweep(stampOf: StampOf | undefined): Promise<void> {
    this.#sweeps++;
    this.#admitted = 0;
    const seenAt = (parent: ParentJob): number => this.#seenOpen.get(parent) ?? 0;
    for (const all of this.#ports.children.parents) {
      const { member } = all[0] as ParentJob;
      const stamp = stampOf?.(memberKey(member));
      const parents = all.filter((parent) => stamp === undefined || this.#openAt.get(parent) !== stamp);
      if (parents.length === 0) continue;
      const unseen = parents.filter((parent) => seenAt(parent) === 0).length;
      const due = parents.sort((a, b) => seenAt(a) - seenAt(b)).slice(0, unseen + OPEN_PER_SWEEP);
      // The agent's grant may have changed while no daemon ran, or while the writer stored an outcome.
      let isAnswered = await withdrawOutcomes(this.#ports, member);
      while (isAnswered && due.length > 0) isAnswered = await this.#removeEnded(member, due.splice(0, PAGE), stamp);
    }
  }

  /** @returns False if the broker has not done it. */
  async #removeEnded(member: Member, parents: readonly ParentJob[], stamp: string | undefined): Promise<boolean> {
    const { entries, kept, children, isRouted } = this.#ports;
    const jobs = parents.map(({ key }) => ({ ...key, member }));
    const standings = await orSilent(ownStandings(this.#ports, jobs));
    if (standings === 'silent') return false;
    // A job is forgotten only if the purge covers all that the writer stores for it.
    const ended = new Map<ParentJob, number>();
    for (const [position, parent] of parents.entries()) {
      parent.hasEnded = standings[position] === 'unwanted';
      if (standings[position] === 'wanted') this.#openAt.set(parent, stamp);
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
