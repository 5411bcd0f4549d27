/** A reply names its post only by id. If the sender has used that id again before an answer came, the reply may be to either post. */
import type { Message } from '../wire/message.ts';
import { digestOf } from './digest.ts';

/** One of a sender's posts with the same id. */
export interface Use {
  readonly seq: number;
  /** The result of `contentOf`. */
  readonly content?: number | undefined;
}

/** A digest that tells apart the contents of posts with the same id. */
export const contentOf = (message: Message): number =>
  digestOf({ ...message, mentions: [], replyTo: '', contextId: '' });

export const differ = (uses: readonly Use[]): boolean => new Set(uses.map(({ content }) => content)).size > 1;

/**
 * Whether another post with other content was open together with the post `seq`.
 * @param ends The sequences of the answers to the id, and of the notices that no reply will come.
 */
export function isAmbiguous(seq: number, uses: readonly Use[], ends: readonly number[]): boolean {
  const isOpenWith = (use: Use): boolean =>
    !ends.some((end) => Math.min(seq, use.seq) < end && end < Math.max(seq, use.seq));
  return differ(uses.filter(isOpenWith));
}
