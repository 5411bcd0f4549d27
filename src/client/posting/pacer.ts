/** Counts an agent's posts against what the machine `posting` allows, and finds out for it where the writer is. */
import { LEAST_LEAD, Lead, type WriterFact } from '../../domain/client/lead.ts';
import type { BurstFact } from '../../machines/client/posting.machine.ts';
import type { Daemon } from '../daemon.ts';

/** An allowance that lasts this long is replaced by the least one. So a sender that is in no burst never asks the daemon. */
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

  /** Counts one post if it may be sent now. Otherwise the machine hears of it, once. */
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
    // Even the least allowance was enough, so there is no burst whose lead has to be known.
    if (!isFromMachine) this.#lead = new Lead();
    this.#allowance = allowanceOf(LEAST_LEAD);
  }

  stored(seq: number): void {
    this.#lead.add(seq);
  }

  async askWriter(): Promise<WriterFact> {
    const answer = await this.#daemon.request('writerFloor', {});
    if (answer.kind === 'answered') return this.#lead.judge(answer.data.floor, performance.now());
    // A daemon of an earlier release never tells, and the lead would grow without end.
    this.#lead = new Lead();
    return { type: 'writer.unknown' };
  }

  /** For a sender that is not paced: asks for the writer only if its burst has gone on since the last check. */
  async checkBurst(): Promise<BurstFact> {
    const sent = this.#allowance.used;
    this.#allowance.used = 0;
    return sent < LEAST_LEAD ? { type: 'burst.ended' } : this.askWriter();
  }
}
