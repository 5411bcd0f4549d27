/**
 * Slows a burst of posts to the pace at which the daemon's writer fans them out. It counts posts against an allowance that the
 * machine `posting` grants, and asks the daemon for the writer's progress on that machine's behalf.
 */
import { LEAST_LEAD, Lead, type WriterFact } from '../../domain/client/lead.ts';
import type { BurstFact } from '../../machines/client/posting.machine.ts';
import type { Daemon } from '../daemon.ts';

/** After this time an allowance is reset to `LEAST_LEAD` posts. A slow sender never uses that up, so it never asks the daemon. */
const ALLOWANCE_MS = 1_000;

interface Allowance {
  readonly posts: number;
  readonly since: number;
  readonly isFromMachine: boolean;
  used: number;
  /** Whether the machine knows that a post waits for the next allowance. */
  isReported: boolean;
}

const allowanceOf = (posts: number, { isFromMachine = false } = {}): Allowance => ({
  posts,
  since: performance.now(),
  isFromMachine,
  used: 0,
  isReported: false,
});

export class Pacer {
  readonly #daemon: Pick<Daemon, 'request'>;
  readonly #reportUsed: () => void;
  #allowance = allowanceOf(LEAST_LEAD);
  #lead = new Lead();

  constructor(daemon: Pick<Daemon, 'request'>, reportUsed: () => void) {
    this.#daemon = daemon;
    this.#reportUsed = reportUsed;
  }

  allow(posts: number): void {
    this.#allowance = allowanceOf(posts, { isFromMachine: true });
  }

  /** Counts one post against the allowance. If that is used up, it returns false and notifies the machine, once per allowance. */
  take(): boolean {
    if (this.#allowance.isReported) return false;
    this.#renewIfOld();
    const allowance = this.#allowance;
    if (allowance.used < allowance.posts) {
      allowance.used++;
      return true;
    }
    allowance.isReported = true;
    this.#reportUsed();
    return false;
  }

  #renewIfOld(): void {
    const { posts, since, isFromMachine } = this.#allowance;
    if (!Number.isFinite(posts) || performance.now() - since < ALLOWANCE_MS) return;
    // Even the minimal allowance was not used up, so there is no burst, and the posts sent so far need not be tracked.
    if (!isFromMachine) this.#lead = new Lead();
    this.#allowance = allowanceOf(LEAST_LEAD);
  }

  stored(seq: number): void {
    this.#lead.add(seq);
  }

  async askWriter(): Promise<WriterFact> {
    const answer = await this.#daemon.request('writerFloor', {});
    if (answer.kind === 'answered') return this.#lead.judge(answer.data.floor, performance.now());
    // An older daemon never reports its progress, so forget the tracked posts, whose list would otherwise grow without end.
    this.#lead = new Lead();
    return { type: 'writer.unknown' };
  }

  /** Used while pacing is off. Asks the daemon for the writer's progress only if the burst has continued since the last check. */
  async checkBurst(): Promise<BurstFact> {
    const sent = this.#allowance.used;
    this.#allowance.used = 0;
    return sent < LEAST_LEAD ? { type: 'burst.ended' } : this.askWriter();
  }
}
