/** The members of a channel: durable members from their rows, and current subscribers from the broker. */
import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { ledgerKey, ledgerSchema } from '../domain/manager/auth-rows.ts';
import { covers, memberKey, principalOf } from '../domain/names.ts';
import { readJson, shaped } from '../domain/wire/message.ts';
import { type AclState, bars, memberRowSchema, readAcl } from '../domain/wire/rows.ts';
import { buckets, chatOfChannel, readMemberRowKey } from '../domain/wire/subjects.ts';
import { type DriverFailure, describeFailure } from '../services/nats/connection/driver-errors.ts';
import { listKeys, readGuardedRow, readRow } from '../services/nats/rows/rows.ts';
import type { Subscriber } from '../services/nats/system/subscribers.ts';
import { readEach } from './roster.ts';

export interface DurableMember {
  readonly channel: string;
  readonly principal: string;
  /** `barred`: it has not left, but gets no posts while its grant does not cover the channel. */
  readonly state: 'pending' | 'active' | 'barred';
}

/**
 * The durable members of a channel, or of all channels, ordered by principal.
 * @param of.connection With the permissions of a manager.
 * @throws Plane3Error `agent.list` if the broker does not return a row.
 */
export async function durableMembers(of: {
  connection: NatsConnection;
  space: string;
  channel?: string;
}): Promise<DurableMember[]> {
  const { connection, space, channel } = of;
  const bucket = buckets(space);
  const fail = (what: string, failure: DriverFailure): never => {
    throw new Plane3Error('agent.list', { what, reason: describeFailure(failure) });
  };
  const dataOf = async (bucket: string, key: string): Promise<Uint8Array | undefined> => {
    const read = await readRow({ connection, bucket, key });
    if (read.kind === 'failed') return fail(key, read.failure);
    return read.kind === 'found' ? read.data : undefined;
  };
  // The last segment of the channel and the owner share one token of the key, so a filter cannot select by that
  // segment.
  const filter = channel === undefined ? '>' : [...channel.split('.').slice(0, -1), '*', '*', '*'].join('.');
  const listed = await listKeys({ connection, bucket: bucket.members, filter });
  if (listed.kind === 'failed') return fail('the member rows', listed.failure);
  const acls = new Map<string, Promise<AclState>>();
  const members = await readEach(listed.keys, async (key): Promise<DurableMember | undefined> => {
    const address = readMemberRowKey(key);
    if (address === undefined || (channel !== undefined && address.channel !== channel)) return undefined;
    const data = await dataOf(bucket.members, key);
    const row = data && shaped(memberRowSchema, readJson(data));
    if (row === undefined || row.state === 'left') return undefined;
    const member = memberKey(address.member);
    if (!acls.has(member)) acls.set(member, dataOf(bucket.acl, member).then(readAcl));
    const state = bars(await acls.get(member), address.channel) ? 'barred' : row.state;
    return { channel: address.channel, principal: principalOf(address.member), state };
  });
  return members.sort((a, b) => (a.principal < b.principal ? -1 : 1));
}

/**
 * Who is subscribed to a channel now, directly or through a pattern. The broker only knows the key of each connection;
 * the ledger says whose it is. Keys without a ledger row of an agent are counted, not named.
 *
 * @param of.connection With the permissions of a manager.
 */
export async function subscribedTo(of: {
  connection: NatsConnection;
  space: string;
  channel: string;
  subscribers: readonly Subscriber[];
}): Promise<{ principals: string[]; unnamed: number }> {
  const { connection, space, channel, subscribers } = of;
  // Any sender works here, because we only check the channel.
  const subject = chatOfChannel(space, channel).replaceAll('*', 'any');
  const present = subscribers.filter(({ subjects }) => subjects.some((pattern) => covers(pattern, subject)));
  const bucket = buckets(space).auth;
  const listed = await listKeys({ connection, bucket, filter: ledgerKey('*', '*') });
  if (listed.kind === 'failed')
    throw new Plane3Error('agent.list', { what: 'the ledger', reason: describeFailure(listed.failure) });
  const keys = new Map(listed.keys.map((key) => [key.slice(key.lastIndexOf('.') + 1), key]));
  const holders = await Promise.all(
    present.map(async ({ user }) => {
      const key = keys.get(user);
      const read = key === undefined ? undefined : await readGuardedRow({ connection, bucket, key });
      const row = read?.kind === 'found' ? shaped(ledgerSchema, readJson(read.data)) : undefined;
      return row?.holderPrincipal;
    }),
  );
  const principals = [...new Set(holders.filter((holder) => holder !== undefined))].sort();
  return { principals, unnamed: holders.filter((holder) => holder === undefined).length };
}
