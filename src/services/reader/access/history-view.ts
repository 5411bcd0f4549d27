/** What may be released of a channel's history. The grant alone decides that, so a leave does not close the history. */
import { DIRECT_CHANNELS, directChannel } from '../../../domain/client/direct.ts';
import { Plane3Error } from '../../../domain/errors/catalogue.ts';
import { covers, type Member, principalOf } from '../../../domain/names.ts';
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
