/** Answers `channelMembers`: lists the other members of the caller's channels, and reveals nothing about any other channel. */
import { type Member, memberKey, principalOf } from '../../../domain/names.ts';
import type { DataOf } from '../../../domain/wire/rail.ts';
import { type AclState, mayRead } from '../../../domain/wire/rows.ts';
import type { RoutingIndex } from '../../../domain/writer/routing.ts';

/** The most member names in one reply. They are divided evenly among the channels, with at least one for each. */
const MAX_NAMES = 2_000;

export function channelMembers(
  index: Pick<RoutingIndex, 'membershipsOf' | 'membersOf' | 'acl' | 'classRevision'>,
  caller: { member: Member; acl: AclState },
  only?: string,
): DataOf<'channelMembers'> {
  const own = memberKey(caller.member);
  const joined = [...index.membershipsOf(own, only === undefined ? undefined : [only])].filter(
    ({ channel, row }) => row.state !== 'left' && mayRead(caller.acl, channel),
  );
  const open = joined.flatMap(({ channel }) => [...index.membersOf(channel)]).filter(({ row }) => row.state !== 'left');
  const others = new Map(joined.map(({ channel }): [string, string[]] => [channel, []]));
  for (const { channel, member } of open) {
    const [names, acl] = [others.get(channel), index.acl(member)];
    if (names && acl && memberKey(member) !== own && mayRead(acl, channel)) names.push(principalOf(member));
  }
  const each = Math.ceil(MAX_NAMES / others.size);
  return {
    channels: [...others].map(([channel, names]) => ({
      channel,
      others: names.sort().slice(0, each),
      count: names.length,
      ...(index.classRevision(channel) > 0 && { configured: true }),
    })),
  };
}
