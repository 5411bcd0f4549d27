/** The reply to a post, made of the result of a run. */
import { createHash } from 'node:crypto';
import { hopsOf } from '../../domain/client/reply.ts';
import type { PostRequest } from '../posting/posting.ts';
import type { Surfaced } from '../reading/receiver.ts';

export type ReplyContent = Pick<PostRequest, 'text' | 'parts'>;

/** Why a result cannot be posted. */
export interface Unfit {
  readonly unfit: string;
}

/** The largest reply as JSON, with the ids that it repeats. The rest of the broker's 1 MiB is for the envelopes. */
export const REPLY_BYTES = 1_000_000;
/** The room that is left for the envelopes if the broker has a lower `max_payload`. */
const ENVELOPE_BYTES = 4_096;

export const tooLargeReason = (bytes = REPLY_BYTES): string => `its output exceeds the ${bytes} bytes of a reply`;

/**
 * The id of a post's reply, which is the same for every run. A sender may use an id again after two hours, or give none,
 * so the post's time and sequence count too.
 */
export function replyId({ message: { from, channel, id, ts }, seq }: Surfaced): string {
  const identity = JSON.stringify([from.id, channel, id, ts, id === '' ? seq : 0]);
  return `re-${createHash('sha256').update(identity).digest('base64url').slice(0, 32)}`;
}

interface Bounds {
  readonly maxHops: number;
  /** How many replies this worker has given in the post's chain. */
  readonly earlier: number;
  readonly maxPayload: number;
}

export function replyOf(post: Surfaced, content: ReplyContent, bounds: Bounds): PostRequest | Unfit {
  const { maxHops, earlier, maxPayload } = bounds;
  const { id, from, contextId } = post.message;
  const hops = hopsOf(post.message) + 1;
  if (hops > maxHops) return { unfit: `its reply would be hop ${hops} of at most ${maxHops}` };
  if (earlier >= maxHops) return { unfit: `its question has led to ${earlier} replies of this worker already` };
  const request: PostRequest = {
    channel: post.channel,
    id: replyId(post),
    ...content,
    hops,
    // On a live channel, only a mention is kept for an asker who is away.
    mentions: from.id.split('.').slice(1),
    ...(id !== '' && { replyTo: id }),
    ...(contextId !== undefined && { contextId }),
  };
  const maxBytes = Math.min(REPLY_BYTES, maxPayload - ENVELOPE_BYTES);
  return Buffer.byteLength(JSON.stringify(request)) > maxBytes ? { unfit: tooLargeReason(maxBytes) } : request;
}
