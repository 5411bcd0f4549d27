/**
 * Posts that the broker counts as delivered, but that never arrived here: they went to an earlier or paused daemon, or
 * into a dead connection. The broker would redeliver them only after their ack deadline, so they are read from CHAT at
 * once.
 *
 * They are also acknowledged here. Otherwise a later daemon could not tell them from posts that were delivered to this
 * one. If the broker's own delivery still arrives, the post is not copied again.
 */
import { BATCH_BYTES } from '../../domain/wire/batches.ts';
import type { ConsumerInfo, DeliveredPost, Posts, Silent } from '../ports.ts';

/** Posts that one `findMissing` reads at most. */
const AUDIT_LIMIT = 1_000;

const seqsOf = (posts: readonly DeliveredPost[]): Set<number> => new Set(posts.map(({ seq }) => seq));
const bytesOf = (posts: readonly DeliveredPost[]): number => posts.reduce((sum, { data }) => sum + data.length, 0);

export class EarlyPosts {
  /** Read early and not stored yet; with the broker's delivery, if it has arrived in the meantime. */
  readonly #waiting = new Map<number, DeliveredPost | undefined>();
  /** Read early, stored and acknowledged. The broker's delivery may still arrive. */
  readonly #stored = new Set<number>();
  /** Acknowledged, and no delivery is expected. Kept until the consumer's floor has passed them. */
  readonly #acknowledged = new Set<number>();
  /** Above this sequence only this daemon acknowledges posts, so it knows exactly which ones are missing. */
  #ownAbove = 0;
  /** Where `findMissing` has stopped for lack of room. Later posts have to wait, or they could overtake one that is missing. */
  checkedTo = Number.POSITIVE_INFINITY;

  /** Called when the writer opens. Returns the posts that were delivered but not acknowledged, if identifiable. */
  async open(
    posts: Posts,
    consumer: ConsumerInfo,
    buffer: readonly DeliveredPost[],
  ): Promise<{ kind: 'read'; posts: DeliveredPost[] } | Silent> {
    this.#ownAbove = consumer.position;
    if (consumer.unsettled === 0) return { kind: 'read', posts: [] };
    const read = await posts.between({ after: consumer.floor, upTo: consumer.position });
    if (read.kind === 'silent') return read;
    if (read.posts.length === consumer.unsettled) return read;
    // Some posts in this range were acknowledged. The broker does not say which, but it redelivers only the others.
    const arrived = seqsOf(buffer);
    const seqs = read.posts.map(({ seq }) => seq).filter((seq) => !this.#knows(seq, arrived));
    const asked = await posts.redeliver({ seqs });
    return asked.kind === 'silent' ? asked : { kind: 'read', posts: [] };
  }

  /**
   * Called regularly. Returns posts that may have been lost on the way since, until about a batch of bytes waits before
   * `checkedTo`. `buffer`: the posts that did arrive.
   */
  async findMissing(posts: Posts, consumer: ConsumerInfo, buffer: readonly DeliveredPost[]): Promise<DeliveredPost[]> {
    for (const settled of [this.#acknowledged, this.#stored]) {
      for (const seq of settled) if (seq <= consumer.floor) settled.delete(seq);
    }
    const arrived = seqsOf(buffer);
    let after = Math.max(consumer.floor, this.#ownAbove, Number.isFinite(this.checkedTo) ? this.checkedTo : 0);
    while (this.#knows(after + 1, arrived)) after++;
    // Behind the last post that is waiting here, the next ones are still on their way.
    const isAtEnd = arrived.has(after) && buffer.every(({ seq }) => seq <= after);
    if (consumer.unsettled === 0 || consumer.position <= after || isAtEnd) {
      this.checkedTo = Number.POSITIVE_INFINITY;
      return [];
    }
    const bytes = BATCH_BYTES - bytesOf(buffer.filter(({ seq }) => seq <= after));
    const upTo = Math.min(consumer.position, after + AUDIT_LIMIT);
    const read = await posts.between({ after, upTo, bytes });
    if (read.kind === 'silent') return [];
    this.checkedTo = bytesOf(read.posts) < bytes ? Number.POSITIVE_INFINITY : (read.posts.at(-1)?.seq ?? after);
    return read.posts;
  }

  /** Adds the posts that are not known here to the buffer, and returns it in ascending order. */
  merge(buffer: readonly DeliveredPost[], read: readonly DeliveredPost[]): DeliveredPost[] {
    const arrived = seqsOf(buffer);
    const missing = read.filter(({ seq }) => !this.#knows(seq, arrived));
    for (const { seq } of missing) this.#waiting.set(seq, undefined);
    return [...buffer, ...missing].sort((a, b) => a.seq - b.seq);
  }

  /** Whether the post was read early and is not settled yet. */
  has(seq: number): boolean {
    return this.#waiting.has(seq);
  }

  #knows(seq: number, arrived: ReadonlySet<number>): boolean {
    return this.#acknowledged.has(seq) || this.#stored.has(seq) || arrived.has(seq);
  }

  /** Handles a delivery. Returns true if its post was read early; it is then acknowledged here, or with its round. */
  absorb(posts: Posts, post: DeliveredPost): boolean {
    if (this.#stored.delete(post.seq)) {
      this.#acknowledged.add(post.seq);
      posts.settle({ posts: [post] });
      return true;
    }
    if (!this.#waiting.has(post.seq)) return false;
    this.#waiting.set(post.seq, post);
    return true;
  }

  /** What to acknowledge for a stored round: the broker's own delivery, if it has arrived. */
  settle(round: readonly DeliveredPost[]): DeliveredPost[] {
    return round.map((post) => {
      const delivered = this.#waiting.get(post.seq);
      const isStillToCome = this.#waiting.has(post.seq) && delivered === undefined;
      this.#waiting.delete(post.seq);
      (isStillToCome ? this.#stored : this.#acknowledged).add(post.seq);
      return delivered ?? post;
    });
  }
}
