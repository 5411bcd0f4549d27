/** The reply to a post, made of the result of a run. */
import { createHash } from 'node:crypto';
import { directChannel, markOf } from '../../domain/client/direct.ts';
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

const idOf = (identity: readonly unknown[]): string =>
  `re-${createHash('sha256').update(JSON.stringify(identity)).digest('base64url').slice(0, 32)}`;

/** Whether a worker has made this id for its reply. */
export const isAutomaticId = (id: string): boolean => /^re-[\w-]{32}$/.test(id);

/**
 * An id that derives from the post alone. A sender may use an id again after two hours, or give none, so the post's time and
 * sequence count too. It seeds the ids of children, and before 0.10.0 it was the id of every worker's reply: it must not change.
 */
export const commonReplyId = ({ message: { from, channel, id, ts }, seq }: Surfaced): string =>
  idOf([from.id, channel, id, ts, id === '' ? seq : 0]);

/** The id of an agent's reply to a post, which is the same for every run. Several agents may answer a post on a channel. */
export function replyId(post: Surfaced, principal: string): string {
  const isDirect = post.channel === directChannel(principal) && markOf(post.message) !== undefined;
  return isDirect ? commonReplyId(post) : idOf([commonReplyId(post), principal]);
}

interface Bounds {
  readonly maxHops: number;
  /** How many replies this worker has given in the post's chain. */
  readonly earlier: number;
  readonly maxPayload: number;
}

export function replyOf(post: Surfaced, principal: string, content: ReplyContent, bounds: Bounds): PostRequest | Unfit {
  const { maxHops, earlier, maxPayload } = bounds;
  const { id, from, contextId } = post.message;
  const hops = hopsOf(post.message) + 1;
  if (hops > maxHops) return { unfit: `its reply would be hop ${hops} of at most ${maxHops}` };
  if (earlier >= maxHops) return { unfit: `its question has led to ${earlier} replies of this worker already` };
  const request: PostRequest = {
    channel: post.channel,
    id: replyId(post, principal),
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
