/** Builds the reply to a post from the result of a run. */
import { createHash } from 'node:crypto';
import { isDirectChannelOf, markOf } from '../../domain/client/direct.ts';
import { hopsOf } from '../../domain/client/reply.ts';
import type { PostRequest } from '../posting/posting.ts';
import type { Surfaced } from '../reading/receiver.ts';

/** The content of a worker's reply: a text, parts, both of them, or `data` as the only field. */
export type ReplyContent = Pick<PostRequest, 'text' | 'data' | 'parts'>;

/** Why a result cannot be posted. */
export interface Unfit {
  readonly unfit: string;
}

/**
 * The largest size of a reply as JSON, including the ids that it copies from the original post. The broker accepts 1 MiB by
 * default, and the difference is left for the mesh's own fields.
 */
export const REPLY_BYTES = 1_000_000;
/** If the broker's `max_payload` is set lower than usual, a reply must leave this many bytes of it for the mesh's own fields. */
const ENVELOPE_BYTES = 4_096;

export const tooLargeReason = (bytes = REPLY_BYTES): string => `its output exceeds the ${bytes} bytes of a reply`;

const idOf = (identity: readonly unknown[]): string =>
  `re-${createHash('sha256').update(JSON.stringify(identity)).digest('base64url').slice(0, 32)}`;

/** Whether the id has the form that workers generate for their replies. */
export const isAutomaticId = (id: string): boolean => /^re-[\w-]{32}$/.test(id);

/**
 * Derives a reply id from the original post alone, so that it is the same for every agent. It depends on the post's time and, if
 * the post has no id, its sequence, because a sender may reuse an id after two hours, or give none. The derivation must never
 * change: the ids of child jobs are based on it, and before 0.10.0 it was the id of every worker's reply.
 */
export const commonReplyId = ({ message: { from, channel, id, ts }, seq }: Surfaced): string =>
  idOf([from.id, channel, id, ts, id === '' ? seq : 0]);

/**
 * The id of this agent's reply to a post, the same in every run. Unless the post is direct, the id also depends on the agent,
 * since several members of a channel may reply.
 */
export function replyId(post: Surfaced, principal: string): string {
  const isDirect = isDirectChannelOf(post.channel, principal) && markOf(post.message) !== undefined;
  return isDirect ? commonReplyId(post) : idOf([commonReplyId(post), principal]);
}

interface Bounds {
  readonly maxHops: number;
  /** How many replies this worker has already posted in the chain of replies that the post belongs to. */
  readonly earlier: number;
  readonly maxPayload: number;
}

export function replyOf(post: Surfaced, principal: string, content: ReplyContent, bounds: Bounds): PostRequest | Unfit {
  const { maxHops, earlier, maxPayload } = bounds;
  const { id, contextId } = post.message;
  const hops = hopsOf(post.message) + 1;
  if (hops > maxHops) return { unfit: `its reply would be hop ${hops} of at most ${maxHops}` };
  if (earlier >= maxHops) return { unfit: `its question has led to ${earlier} replies of this worker already` };
  const request: PostRequest = {
    channel: post.channel,
    id: replyId(post, principal),
    ...content,
    hops,
    ...(id !== '' && { replyTo: id }),
    ...(contextId !== undefined && { contextId }),
  };
  const maxBytes = Math.min(REPLY_BYTES, maxPayload - ENVELOPE_BYTES);
  return Buffer.byteLength(JSON.stringify(request)) > maxBytes ? { unfit: tooLargeReason(maxBytes) } : request;
}
