/** Answers `directAddress`: resolves an agent's name to its address. Only agents that accept direct posts may ask. */

import { nameOf } from '../../domain/client/agent-names.ts';
import { directChannel } from '../../domain/client/direct.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Member, principalOf } from '../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../domain/wire/rail.ts';
import { mayRead } from '../../domain/wire/rows.ts';
import type { RoutingIndex } from '../../domain/writer/routing.ts';
import { answered } from '../silence.ts';
import type { PeriodParts } from './period-parts.ts';

/**
 * Looks up the agent with this name. Also loads the agent's membership of its direct channel into the routing index, so that
 * the writer knows that membership when the caller goes on to post to the agent.
 */
export async function directAddress(
  { index, rows, grantsIndexed }: PeriodParts,
  principal: string,
  { name }: ArgsOf<'directAddress'>,
): Promise<DataOf<'directAddress'>> {
  answered(await grantsIndexed());
  const [own, channel] = [holders(index, principal), directChannel(name)];
  if (!own.some((each) => principalOf(each) === principal)) throw new Plane3Error('direct.off', { principal });
  const [member, ...others] = holders(index, name);
  if (member === undefined || others.length > 0) return {};
  const read = answered(await rows.membership({ channel, member }));
  if (read.kind === 'row') index.applyMember(channel, member, read.row, read.revision);
  const row = index.membership(channel, member);
  const joinCursor = row?.state === 'left' ? undefined : read.kind === 'unreadable' ? 0 : row?.joinCursor;
  return { agent: { principal: principalOf(member), lifecycleUid: member.uid, joinCursor } };
}

/**
 * The agents with this name that accept direct posts.
 * @throws Plane3Error if none is found, but the grant of an agent with this name is unreadable. That agent may accept them.
 */
function holders(index: RoutingIndex, agent: string): Member[] {
  const named = index.named(nameOf(agent));
  const found = named.filter(({ acl }) => acl.kind === 'grant' && acl.direct && mayRead(acl, directChannel(agent)));
  if (found.length === 0 && named.some(({ acl }) => acl.kind === 'unknown' && acl.why === 'unreadable')) {
    throw new Plane3Error('agent.list', { what: `the permissions of ${agent}`, reason: 'the row is invalid' });
  }
  return found.map(({ member }) => member);
}
