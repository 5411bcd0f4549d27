/** Answers the operations on the caller's memberships. */
import { memberKey, memberOf, principalOf } from '../../../domain/names.ts';
import type { membershipOps } from '../../../domain/wire/ops/memberships.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { mayRead } from '../../../domain/wire/rows.ts';
import { memberRowKey } from '../../../domain/wire/subjects.ts';
import { Silence } from '../../silence.ts';
import { directAddress } from '../direct.ts';
import { noKeys } from '../epoch-keys.ts';
import { type Handlers, lifecycleOf, type RequestPorts } from '../operation.ts';
import { firstThatFit } from '../page-filler.ts';
import type { Lifecycle } from '../period-parts.ts';

export const membershipHandlers: Handlers<typeof membershipOps> = {
  durableJoin: { caller: 'principal', keys: noKeys, answer: join },
  durableLeave: { caller: 'principal', keys: noKeys, answer: leave },
  listMemberships: { caller: 'principal', keys: noKeys, answer: listMemberships },
  channelMembers: { caller: 'lifecycle', keys: noKeys, answer: channelMembers },
  channelRoute: { caller: 'principal', keys: noKeys, answer: channelRoute },
  directAddress: { caller: 'principal', keys: noKeys, answer: directAddress },
};

/** It takes its place among the caller's changes before the lifecycle is read, so that no later leave overtakes it. */
function join(ports: RequestPorts, principal: string, args: ArgsOf<'durableJoin'>): Promise<DataOf<'durableJoin'>> {
  return ports.changes.run(principal, args.channel, async () => {
    const { member } = await lifecycleOf(ports, principal);
    const answer = await ports.ask(memberRowKey(args.channel, member), { kind: 'join' });
    if (!('durable' in answer)) throw new Silence();
    const shortfall = answer.durable && ports.index.membership(args.channel, member)?.shortfall;
    return { ...answer, lifecycleUid: member.uid, ...(shortfall && { shortfall }) };
  });
}

function leave(ports: RequestPorts, principal: string, args: ArgsOf<'durableLeave'>): Promise<DataOf<'durableLeave'>> {
  return ports.changes.run(principal, args.channel, async () => {
    const key = memberRowKey(args.channel, memberOf(`${principal}.${args.lifecycleUid}`));
    const answer = await ports.ask(key, { kind: 'leave', generation: args.generation });
    if (!('left' in answer)) throw new Silence();
    return answer;
  });
}

async function listMemberships(
  { changes, index, clock, maxPayload }: RequestPorts,
  principal: string,
  { lifecycleUid, after, channels }: ArgsOf<'listMemberships'>,
): Promise<DataOf<'listMemberships'>> {
  await changes.settled(principal);
  const key = `${principal}.${lifecycleUid}`;
  const memberships = [...index.membershipsOf(key, channels)].map(({ row }) => ({
    ...row,
    ageMs: clock.now().wallMs - row.updatedAt,
  }));
  const unreadable = index.unreadableOf(key, channels);
  if (after === undefined) return { memberships, unreadable };
  const rest = memberships.filter(({ channel }) => channel > after).sort((a, b) => (a.channel < b.channel ? -1 : 1));
  const page = firstThatFit(rest, maxPayload(), unreadable);
  return { memberships: page, unreadable, more: page.length < rest.length };
}

/** The most member names in one reply. They are divided evenly among the channels, with at least one for each. */
const MAX_NAMES = 2_000;

/** Lists the other members of the caller's channels, and reveals nothing about any other channel. */
async function channelMembers(
  { index }: RequestPorts,
  caller: Lifecycle,
  { channel: only }: ArgsOf<'channelMembers'>,
): Promise<DataOf<'channelMembers'>> {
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

async function channelRoute(
  { index, writer, members }: RequestPorts,
  principal: string,
  { channel, lifecycleUid }: ArgsOf<'channelRoute'>,
): Promise<DataOf<'channelRoute'>> {
  const member = memberOf(`${principal}.${lifecycleUid}`);
  const [acl, row] = [index.acl(member), index.membership(channel, member)];
  if (acl !== undefined && acl.kind !== 'unknown' && !mayRead(acl, channel)) return { route: 'denied' };
  const left = row?.state === 'left' ? { leftGeneration: row.generation } : {};
  if (index.classOf(channel) === 'live') return { route: 'live', ...left };
  const isCopied = row !== undefined && row.state !== 'left' && writer.uncopied === 0;
  if (!isCopied) return { route: 'unserved', ...left };
  return { route: 'copies', delivering: members.isDelivering(memberKey(member)) };
}
