/**
 * The direct posts that their senders have taken back. One that was not routed yet gets no entry for its
 * recipient. Until the writer has passed it, its cancel is stored with the writer's floor, for the next daemon.
 */
import { hash } from 'node:crypto';
import type { FloorRow } from '../../domain/wire/rows.ts';
import type { StoredPost } from '../ports.ts';

/** Cancels that are remembered. Their senders may have missed the answer, or have no room to record it. */
const MOST_REMEMBERED = 100_000;
/** Upper bound for one cancel in the row. */
const STORED_BYTES = 40;

/** With a digest of the post, because a CHAT that has lost its end assigns the same sequences again. */
export type PostPrint = readonly [seq: number, digest: string];
export const printOf = ({ seq, data }: StoredPost): PostPrint => [seq, hash('sha256', data, 'base64url').slice(0, 16)];

export class CancelledPosts {
  readonly #maxPayload: () => number;
  /** The digests of the posts that the writer has to pass, by sequence. */
  readonly #unrouted = new Map<number, string>();
  /** The latest cancels that would outlast a crash, by sequence. Those of unrouted posts have a digest. */
  readonly #final = new Map<number, string | undefined>();

  constructor({ maxPayload }: { maxPayload(): number }) {
    this.#maxPayload = maxPayload;
  }

  /** Takes over the cancels that an earlier daemon has stored. */
  resume(stored: FloorRow['cancelled'] = []): void {
    for (const [seq, digest] of stored) this.#unrouted.set(seq, digest);
    this.noteFinal(stored);
  }

  /** From now on the post gets no entry. False if the row has no room for another cancel. */
  skip([seq, digest]: PostPrint): boolean {
    const fits = this.#unrouted.has(seq) || this.#unrouted.size * STORED_BYTES < this.#maxPayload() / 2;
    if (fits) this.#unrouted.set(seq, digest);
    return fits;
  }

  isSkipped(post: StoredPost): boolean {
    const digest = this.#unrouted.get(post.seq) ?? this.#final.get(post.seq);
    return digest !== undefined && digest === printOf(post)[1];
  }

  /** The cancels of these posts are stored, or their entries are removed. */
  noteFinal(posts: Iterable<readonly [seq: number, digest?: string]>): void {
    for (const [seq, digest] of posts) this.#final.set(seq, digest);
    for (const oldest of this.#final.keys()) {
      if (this.#final.size <= MOST_REMEMBERED) break;
      this.#final.delete(oldest);
    }
  }

  isFinal([seq, digest]: PostPrint): boolean {
    return this.#final.has(seq) && (this.#final.get(seq) ?? digest) === digest;
  }

  /** Whether `isFinal` can hold for the post with this sequence. */
  mayBeFinal(seq: number): boolean {
    return this.#final.has(seq);
  }

  /** The field of the row. The posts up to `floor` will not be routed again. */
  toSave(floor: number): Pick<FloorRow, 'cancelled'> {
    const passed = [...this.#unrouted].filter(([seq]) => seq <= floor);
    for (const [seq] of passed) this.#unrouted.delete(seq);
    this.noteFinal(passed);
    return this.#unrouted.size === 0 ? {} : { cancelled: [...this.#unrouted] };
  }
}
