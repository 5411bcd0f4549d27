import { BATCH_BYTES } from '../../domain/wire/batches.ts';
import type { Discarded, Shortfall } from '../../domain/wire/rows.ts';
import type { Clock, Journal, Posts, Rows } from '../ports.ts';
import type { Tally } from '../tally.ts';
import type { CancelledPosts } from './cancelled-posts.ts';
import { FloorProof } from './floor-proof.ts';
import type { InvalidPosts } from './invalid-posts.ts';
import { mergeShortfalls } from './shortfalls.ts';

/** Sequences between two deliveries that did not arrive. */
export interface Gap {
  readonly from: number;
  readonly to: number;
}

interface RetentionPorts {
  readonly posts: Posts;
  readonly rows: Rows;
  readonly clock: Clock;
  readonly journal: Journal;
  readonly tally: Tally;
  readonly invalid: InvalidPosts;
  readonly cancelled: CancelledPosts;
}

export class RetentionLosses {
  readonly #ports: RetentionPorts;
  /** Gaps of which it is not known yet whether retention removed their posts. */
  readonly gaps: Set<Gap>;
  /** Posts that retention removed before they were copied, including those that earlier daemons reported. */
  discarded: Discarded | undefined;
  readonly proof: FloorProof = new FloorProof();

  constructor(ports: RetentionPorts, gaps: readonly Gap[]) {
    this.#ports = ports;
    this.gaps = new Set(gaps);
  }

  /** Looks into the gaps. A loss is stored before it is logged. */
  async report(floor: number): Promise<void> {
    const lost = await this.#lostInGaps();
    if (lost !== undefined) this.discarded = { ...mergeShortfalls(this.discarded, lost), last: lost.since };
    await this.saveFloor(floor);
    if (lost !== undefined) await this.#tellLost(lost);
  }

  /** Stores the consumer's floor, in case somebody deletes the consumer, with all that was discarded, invalid or cancelled. */
  async saveFloor(floor: number): ReturnType<Rows['writeFloor']> {
    const proof = await this.proof.toSave(this.#ports.posts, floor);
    return this.#ports.rows.writeFloor({
      floor,
      ...proof,
      ...(this.discarded === undefined ? {} : { discarded: this.discarded }),
      ...this.#ports.invalid.toSave(),
      ...this.#ports.cancelled.toSave(floor),
    });
  }

  /**
   * The posts of the gaps that retention removed before they were copied. Those that CHAT still has were delivered
   * to somebody else, and will be taken over. Live posts that the manager has trimmed are no loss.
   */
  async #lostInGaps(): Promise<Shortfall | undefined> {
    const { posts, clock } = this.#ports;
    const gaps = [...this.gaps];
    const reads = await Promise.all(gaps.map((gap) => this.#storedIn(gap)));
    const trimmed = gaps.length === 0 ? undefined : await posts.trimmed();
    if (trimmed?.kind !== 'read') return undefined;
    const { after, upTo } = trimmed;
    let lost: Shortfall | undefined;
    for (const [i, gap] of gaps.entries()) {
      const left = reads[i];
      if (left === undefined || !this.gaps.delete(gap)) continue;
      const excused = Math.max(0, Math.min(gap.to, upTo) - Math.max(gap.from - 1, after));
      const count = gap.to - gap.from + 1 - excused - left.filter((seq) => seq <= after || seq > upTo).length;
      if (count === 0) continue;
      lost = mergeShortfalls(lost, { since: clock.now().wallMs, count, firstSeq: gap.from, lastSeq: gap.to });
    }
    return lost;
  }

  /**
   * The sequences in a gap that CHAT still has; undefined if the broker does not answer. Reads in batches: if `up`
   * moves the consumer under a running daemon, the gap can be the whole history.
   */
  async #storedIn({ from, to }: Gap): Promise<number[] | undefined> {
    const seqs: number[] = [];
    for (;;) {
      const read = await this.#ports.posts.between({ after: seqs.at(-1) ?? from - 1, upTo: to, bytes: BATCH_BYTES });
      if (read.kind !== 'read') return undefined;
      for (const { seq } of read.posts) seqs.push(seq);
      const bytes = read.posts.reduce((sum, { data }) => sum + data.length, 0);
      if (bytes < BATCH_BYTES) return seqs;
    }
  }

  async #tellLost({ count, firstSeq: from, lastSeq: to }: Shortfall): Promise<void> {
    const { posts, tally, journal } = this.#ports;
    tally.add('posts.skipped', '', count);
    const full = await posts.fullSubjects();
    const subjects = full.kind === 'read' ? full.subjects.slice(0, 20).join(' ') || 'none now' : 'unknown';
    journal.tell('posts.skipped', { count, from, to, subjects });
  }
}
