/**
 * Slows a burst of posts to the pace at which the daemon's writer fans them out. The machine `posting` grants an allowance: a
 * number of posts that may be sent. The pacer counts posts against it, and asks the daemon how far the writer has got when
 * that machine wants to know.
 */
import { LEAST_LEAD, Lead, type WriterFact } from '../../domain/client/lead.ts';
import type { BurstFact } from '../../machines/client/posting.machine.ts';
import type { Daemon } from '../daemon.ts';

/**
 * After this time, the number of posts that may be sent is reset to `LEAST_LEAD`. A slow sender never sends that many in this
 * time, so it never has to ask the daemon for more.
 */
const ALLOWANCE_MS = 1_000;

interface Allowance {
  readonly posts: number;
  readonly since: number;
  readonly isFromMachine: boolean;
  used: number;
  /** Whether the machine `posting` was told that this allowance is used up and a post is waiting. */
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

  /**
   * Counts one post against the number that may be sent. If none is left, returns false and tells the machine
   * `posting`, once for each allowance.
   */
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
    // An allowance that did not come from the machine `posting` has only `LEAST_LEAD` posts. If even that one expires unspent,
    // there is no burst, so stop tracking the posts sent so far.
    if (!isFromMachine) this.#lead = new Lead();
    this.#allowance = allowanceOf(LEAST_LEAD);
  }

  stored(seq: number): void {
    this.#lead.add(seq);
  }

  async askWriter(): Promise<WriterFact> {
    const answer = await this.#daemon.request('writerFloor', {});
    if (answer.kind === 'answered') return this.#lead.judge(answer.data.floor, performance.now());
    // The daemon gave no progress, and an older one never will. Forget the tracked posts, or their list would grow without end.
    this.#lead = new Lead();
    return { type: 'writer.unknown' };
  }

  /**
   * Called while posts are not being slowed down. Reports that the burst has ended if few posts were sent since the last call.
   * Otherwise asks the daemon how far it has fanned out the posts.
   */
  async checkBurst(): Promise<BurstFact> {
    const sent = this.#allowance.used;
    this.#allowance.used = 0;
    return sent < LEAST_LEAD ? { type: 'burst.ended' } : this.askWriter();
  }
}
