/** Collects the fields `ends` and `newest` of the floor's row. With those, `cotal up` can tell whether the floor still fits the streams. */
import type { FloorRow, StreamEnds } from '../../domain/wire/rows.ts';
import type { DatedPost, Posts } from '../ports.ts';

export class FloorProof {
  #newest: FloorRow['newest'];
  #lastRead: { readonly floor: number; readonly ends: StreamEnds } | undefined;

  /**
   * Takes `newest` from the stored row. If the consumer is past that row's floor, the times of the posts in between are
   * unknown, so it starts again at `position`.
   */
  resume(row: FloorRow | undefined, position: number): void {
    const stored = row !== undefined && row.floor >= position ? row.newest : undefined;
    this.#newest = { after: Math.min(stored?.after ?? position, position), at: stored?.at ?? 0 };
  }

  /** Call it before the posts are acknowledged, since the floor can pass them from then on. */
  noteFannedOut(posts: readonly DatedPost[]): void {
    if (this.#newest === undefined) return;
    const at = posts.reduce((latest, { storedAt }) => Math.max(latest, storedAt), this.#newest.at);
    this.#newest = { ...this.#newest, at };
  }

  /** Reads the ends only once for each floor, so that an idle writer makes no request for them. */
  async toSave(posts: Posts, floor: number): Promise<Pick<FloorRow, 'ends' | 'newest'>> {
    if (this.#lastRead?.floor !== floor) {
      const read = await posts.ends();
      this.#lastRead = read.kind === 'read' ? { floor, ends: read.ends } : undefined;
    }
    return { ends: this.#lastRead?.ends, newest: this.#newest };
  }
}
