/** The reply to a post, made of a command's stdout. */
import { createHash } from 'node:crypto';
import type { PostRequest, Surfaced } from '../client/client.ts';
import { hopsOf } from '../domain/client/reply.ts';

/** As JSON, with the ids that it repeats. The rest of the broker's 1 MiB is for the envelopes. */
export const REPLY_BYTES = 1_000_000;
/** What a broker with a lower `max_payload` needs for them. */
const ENVELOPES = 4_096;
export const tooLargeReason = (bytes = REPLY_BYTES): string => `its output exceeds the ${bytes} bytes of a reply`;

/** The same for every run. A sender may use an id again after two hours, or give none, so time and sequence count too. */
export function replyId({ message: { from, channel, id, ts }, seq }: Surfaced): string {
  const identity = JSON.stringify([from.id, channel, id, ts, id === '' ? seq : 0]);
  return `re-${createHash('sha256').update(identity).digest('base64url').slice(0, 32)}`;
}

interface Bounds {
  readonly mostHops: number;
  /** This worker's replies in the post's chain. */
  readonly earlier: number;
  readonly maxPayload: number;
}

/** Undefined if there is nothing to say. */
export function replyOf(
  post: Surfaced,
  stdout: Uint8Array,
  { mostHops, earlier, maxPayload }: Bounds,
): PostRequest | { unfit: string } | undefined {
  const { id, from, contextId } = post.message;
  const text = textIn(stdout)?.replace(/\r?\n$/, '');
  if (text === undefined) return { unfit: 'its output is not text in UTF-8' };
  if (text.trim() === '') return undefined;
  const hops = hopsOf(post.message) + 1;
  if (hops > mostHops) return { unfit: `its reply would be hop ${hops} of at most ${mostHops}` };
  if (earlier >= mostHops) return { unfit: `its question has led to ${earlier} replies of this worker already` };
  const request: PostRequest = {
    channel: post.channel,
    id: replyId(post),
    text,
    hops,
    // On a live channel, only a mention is kept for an asker who is away.
    mentions: from.id.split('.').slice(1),
    ...(id !== '' && { replyTo: id }),
    ...(contextId !== undefined && { contextId }),
  };
  const most = Math.min(REPLY_BYTES, maxPayload - ENVELOPES);
  return Buffer.byteLength(JSON.stringify(request)) > most ? { unfit: tooLargeReason(most) } : request;
}

function textIn(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    return undefined;
  }
}
