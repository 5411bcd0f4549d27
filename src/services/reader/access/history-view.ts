/** What may be released of a channel's history. The grant alone decides that, so a leave does not close the history. */
import { DIRECT_CHANNELS, directChannel, isDirectChannelOf, recipientOf } from '../../../domain/client/direct.ts';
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

/** The sequence after which an agent that takes direct posts was added; undefined for any other agent. */
function directFloor(index: RoutingIndex, { member, acl }: { member: Member; acl: AclState }): number | undefined {
  if (acl.kind !== 'grant' || !acl.direct) return undefined;
  // A rebuilt ACL row does not say when the agent was added.
  const joinedAfter = index.membership(directChannel(principalOf(member)), member)?.joinCursor;
  return acl.addedAfter ?? joinedAfter ?? Number.MAX_SAFE_INTEGER - 1;
}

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
  const floor = directFloor(index, { member, acl });
  const ownFloor = (acl.kind === 'grant' ? acl.directAfter : undefined) ?? floor ?? 0;
  if (mayRead(acl, channel)) return released({ channel, floor: isDirectChannelOf(channel, principal) ? ownFloor : 0 });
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
  /** Of a channel within the views: the sequence up to which its posts are hidden from the reader. */
  floorOf(channel: string): number;
  /** The direct posts to an earlier agent of the reader's name, if the view of a pattern reads them. */
  readonly hidden?: View | undefined;
}

/** `bothSides`: for a direct channel, also the channels on which its posts are answered. */
type Asked = { readonly channel: string; readonly bothSides?: boolean | undefined };

const wantsBothSides = ({ channel, bothSides }: Asked): boolean =>
  bothSides === true && recipientOf(channel) !== undefined;

/** Each pattern of a scope is read by itself. */
const MOST_PATTERNS = 64;

/**
 * The channels of a pattern that an agent's grant covers. On another agent's direct channel, if it is asked for by its name,
 * the agent's own posts. Each post passes the view of its own channel.
 * @throws Plane3Error `rail.not-readable` if it covers none, `history.too-wide`.
 */
export function scopeOf(index: RoutingIndex, lifecycle: { member: Member; acl: AclState }, asked: Asked): Scope {
  const isNamed = isChannel(asked.channel);
  const view = (channel: string): Released<View> => viewOf(index, lifecycle, channel, isNamed);
  const views = (isNamed ? [asked.channel] : granted(lifecycle, asked.channel)).map(
    (channel): View => (isChannel(channel) ? view(channel) : { channel, floor: 0 }),
  );
  const [principal, floor] = [principalOf(lifecycle.member), directFloor(index, lifecycle)];
  const own = directChannel(principal);
  const hidden = !isNamed && views.some(({ channel }) => covers(channel, own)) ? view(own) : undefined;
  if (wantsBothSides(asked) && floor !== undefined) {
    if (own === asked.channel) views.push({ channel: DIRECT_CHANNELS, floor, sender: principal });
    else if (mayRead(lifecycle.acl, own)) views.push(view(own));
  }
  return {
    views,
    hidden,
    release: (seq, message) => releaseFrom(view(message.channel), seq, message),
    floorOf: (channel) => view(channel).floor,
  };
}

/** The parts of a pattern that the grant covers. @throws as `scopeOf`. */
function granted({ member, acl }: { member: Member; acl: AclState }, pattern: string): string[] {
  let patterns = [pattern];
  for (const allowed of acl.kind === 'grant' ? [acl.allow, acl.issued] : [[]]) {
    patterns = widest(patterns.flatMap((one) => allowed.flatMap((other) => overlapOf(one, other) ?? [])));
    if (patterns.length > MOST_PATTERNS) throw new Plane3Error('history.too-wide', { pattern, most: MOST_PATTERNS });
  }
  if (patterns.length === 0)
    throw new Plane3Error('rail.not-readable', { principal: principalOf(member), channel: pattern });
  return patterns;
}

export const namesDirectChannels = (pattern: string): boolean => pattern.startsWith('to.');

/**
 * The operator, who has the keys of the workspace, reads every channel, but direct posts only by a pattern that begins with `to.`.
 * @param direct Adds all direct posts to any other pattern.
 */
export function operatorScope(asked: Asked, { direct = false } = {}): Scope {
  const isNamed = namesDirectChannels(asked.channel);
  const isShown = (channel: string): boolean => isNamed || direct || recipientOf(channel) === undefined;
  const readsAllDirect = wantsBothSides(asked) || (direct && !isNamed);
  return {
    views: widest([asked.channel, ...(readsAllDirect ? [DIRECT_CHANNELS] : [])]).map((channel) => ({
      channel,
      floor: 0,
    })),
    release: (_, message) => (isShown(message.channel) ? released(message) : undefined),
    floorOf: (channel) => (isShown(channel) ? 0 : Number.POSITIVE_INFINITY),
  };
}
