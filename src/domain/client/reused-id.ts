/** A reply names its post only by id. If the sender has used that id again before an answer came, the reply may be to either post. */
import type { Message } from '../wire/message.ts';
import { digestOf } from './digest.ts';

/** One of a sender's posts with the same id. */
export interface Use {
  readonly seq: number;
  /** The post's `contentDigestOf`. The field is called `content`, as in the daemon's answers. */
  readonly content?: number | undefined;
}

/** A digest of a post's id and parts, which tells apart the contents of posts with the same id. */
export const contentDigestOf = (message: Message): number =>
  digestOf({ ...message, mentions: [], replyTo: '', contextId: '' });

export const differ = (uses: readonly Use[]): boolean => new Set(uses.map(({ content }) => content)).size > 1;

/**
 * Whether a reply to the post `seq` may be meant for a post with other content. An *end* is an answer to the id, or a notice that
 * no reply will come. The posts between two ends awaited an answer together, so a reply may be meant for any of them.
 * @param ends The ends' sequences.
 */
export function isAmbiguous(seq: number, uses: readonly Use[], ends: readonly number[]): boolean {
  const ascending = ends.toSorted((a, b) => a - b);
  const previousEnd = ascending.findLast((end) => end < seq) ?? 0;
  const nextEnd = ascending.find((end) => end > seq) ?? Number.POSITIVE_INFINITY;
  return differ(uses.filter((use) => previousEnd <= use.seq && use.seq <= nextEnd));
}
