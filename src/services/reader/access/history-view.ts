/** What may be released of a channel's history. The grant alone decides that, so a leave does not close the history. */
import { DIRECT_CHANNELS, directChannel, recipientOf } from '../../../domain/client/direct.ts';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { covers, isChannel, type Member, overlapOf, principalOf, widest } from '../../../domain/names.ts';
import type { Message } from '../../../domain/wire/message.ts';
import { type AclState, mayRead } from '../../../domain/wire/rows.ts';
import type { RoutingIndex } from '../../../domain/writer/routing.ts';
import type { Released } from './released.ts';

/** The posts of a channel that a caller may see: those above `floor`, and only those of `sender` if there is one. */
export interface View {
  readonly channel: string;
  readonly floor: number;
  readonly sender?: string;
}

const released = <T>(value: T): Released<T> => value as Released<T>;

/**
 * An agent that takes direct posts sees nothing that was for an earlier one of its name.
 * The grant has to be read for this request; the index says only where that agent began, if its grant does not.
 * @param orOwn In the channels of the others, it may see its own posts.
 * @throws Plane3Error `rail.not-readable`.
 */
export function viewOf(
  index: RoutingIndex,
  { member, acl }: { member: Member; acl: AclState },
  channel: string,
  orOwn = false,
): Released<View> {
  const principal = principalOf(member);
  // A rebuilt ACL row does not say when the agent was added.
  const joinedAfter = index.membership(directChannel(principal), member)?.joinCursor ?? Number.MAX_SAFE_INTEGER - 1;
  const floor = acl.kind === 'grant' && acl.direct ? (acl.addedAfter ?? joinedAfter) : undefined;
  const ownFloor = (acl.kind === 'grant' ? acl.directAfter : undefined) ?? floor ?? 0;
  if (mayRead(acl, channel)) return released({ channel, floor: channel === directChannel(principal) ? ownFloor : 0 });
  if (orOwn && floor !== undefined && covers(DIRECT_CHANNELS, channel))
    return released({ channel, floor, sender: principal });
  throw new Plane3Error('rail.not-readable', { principal, channel });
}

/** The post at this sequence of the history, if the view has it. */
export function releaseFrom(view: Released<View>, seq: number, message: Message): Released<Message> | undefined {
  const isOfSender = view.sender === undefined || view.sender === message.from.id;
  return message.channel === view.channel && seq > view.floor && isOfSender ? released(message) : undefined;
}

/** The part of the history that a reader has asked for and may see. */
export interface Scope {
  /** What to read. Their channels may be patterns. */
  readonly views: readonly View[];
  release(seq: number, message: Message): Released<Message> | undefined;
}

/** Each pattern of a scope is read by itself. */
const MOST_PATTERNS = 64;

/**
 * The channels of a pattern that an agent's grant covers. Each post passes the view of its own channel.
 * @throws Plane3Error `rail.not-readable` if it covers none, `history.too-wide`.
 */
export function scopeOf(index: RoutingIndex, lifecycle: { member: Member; acl: AclState }, pattern: string): Scope {
  const { member, acl } = lifecycle;
  let patterns = [pattern];
  for (const granted of acl.kind === 'grant' ? [acl.allow, acl.issued] : [[]]) {
    patterns = widest(patterns.flatMap((one) => granted.flatMap((other) => overlapOf(one, other) ?? [])));
    if (patterns.length > MOST_PATTERNS) throw new Plane3Error('history.too-wide', { pattern, most: MOST_PATTERNS });
  }
  if (patterns.length === 0)
    throw new Plane3Error('rail.not-readable', { principal: principalOf(member), channel: pattern });
  return {
    views: patterns.map((channel) => (isChannel(channel) ? viewOf(index, lifecycle, channel) : { channel, floor: 0 })),
    release: (seq, message) => releaseFrom(viewOf(index, lifecycle, message.channel), seq, message),
  };
}

/** The operator, who has the keys of the workspace, reads every channel, but direct posts only by a pattern that begins with `to.`. */
export function operatorScope(pattern: string): Scope {
  const namesDirect = pattern.startsWith('to.');
  return {
    views: [{ channel: pattern, floor: 0 }],
    release: (_, message) =>
      namesDirect || recipientOf(message.channel) === undefined ? released(message) : undefined,
  };
}
