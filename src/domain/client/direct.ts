/**
 * Direct posts are made of channels. An agent that takes them reads `to.NAME`, and may post to that of every other. Only
 * the marks on its ACL row and credential, and on the post, tell them from other uses of channels below `to`.
 */
import type { UserClaims } from '../auth/claims.ts';
import type { Message } from '../wire/message.ts';
import type { Grant } from './agent-identity.ts';
import { nameOf } from './agent-names.ts';

export const DIRECT_TAG = 'direct';
export const DIRECT_CHANNELS = 'to.*';

/** @param agent A name or a principal. */
export const directChannel = (agent: string): string => `to.${nameOf(agent)}`;

/** Whether this agent gets its direct posts on the channel. @param agent A name or a principal. */
export const isDirectChannelOf = (channel: string | undefined, agent: string): boolean =>
  channel === directChannel(agent);

/** The name in a direct channel; undefined for an ordinary channel. It is in lower case, so it may differ from its agent's. */
export const recipientOf = (channel: string): string | undefined => /^to\.([a-z\d_]{1,64})$/.exec(channel)?.[1];

/** Whether a provider link puts the direct messages of a node's hosted agents on this channel. */
export const isHostedDirect = (channel: string): boolean => /^hosted\.[^.]+\.dm$/.test(channel);

export const isDirectCredential = ({ nats }: UserClaims): boolean => nats.tags?.includes(DIRECT_TAG) === true;

/** The patterns, each once: with those of direct posts, without them, or as they are. */
export function withDirect(
  given: Readonly<Record<keyof Grant, readonly string[]>>,
  name: string,
  direct?: boolean,
): Grant {
  const changed = (patterns: readonly string[], own: string): string[] =>
    [...new Set(direct ? [...patterns, own] : patterns)].filter((pattern) => direct !== false || pattern !== own);
  return { read: changed(given.read, directChannel(name)), post: changed(given.post, DIRECT_CHANNELS) };
}

/** Why a direct post gets no reply: it was parked, or its run had no output. */
export type DirectOutcome = 'parked' | 'no-reply';

/** The field `direct` of a post. */
export interface DirectMark {
  /** The sender's lifecycle. A reply is for that one only. */
  readonly uid: string;
  /** It is a reply or an outcome, and expects neither. */
  readonly reply?: true;
  /** It adds to a post on its recipient's channel, so it answers no question that the recipient asks with that post's id. */
  readonly addendum?: true;
  readonly outcome?: DirectOutcome;
  readonly exitCode?: number;
  /** It was sent by `ask`, so its sender waits for a reply or an outcome. */
  readonly asks?: true;
  /** Its sender wants no word of a success. */
  readonly onlyFailures?: true;
  /** On the sender's own channel, in reply to its own post: it has taken back the post with this sequence. */
  readonly cancelled?: number;
}

/** The field is the sender's own, and may hold anything. */
export function markOf({ direct }: Message): DirectMark | undefined {
  const { uid, reply, addendum, outcome, exitCode, asks, onlyFailures, cancelled } = Object(direct);
  if (typeof uid !== 'string') return undefined;
  return {
    uid,
    ...(reply === true && { reply }),
    ...(addendum === true && { addendum }),
    ...((outcome === 'parked' || outcome === 'no-reply') && { outcome }),
    ...(Number.isSafeInteger(exitCode) && { exitCode }),
    ...(asks === true && { asks }),
    ...(onlyFailures === true && { onlyFailures }),
    ...(Number.isSafeInteger(cancelled) && { cancelled }),
  };
}

/**
 * Returns whether a post is a reply, or a notice that no reply will come. Do not answer such a post, or two agents may
 * answer each other for ever. A direct question is not a reply, even if it has `replyTo`.
 */
export function isReply(message: Message): boolean {
  const mark = markOf(message);
  return mark === undefined ? Boolean(message.replyTo) : mark.reply === true;
}
