/** The members of a channel: durable members from their rows, and current subscribers from the broker. */
import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { ledgerKey, ledgerSchema } from '../domain/manager/auth-rows.ts';
import { covers, principalOf } from '../domain/names.ts';
import { readJson, shaped } from '../domain/wire/message.ts';
import { memberRowSchema } from '../domain/wire/rows.ts';
import { buckets, chatOfChannel, readMemberRowKey } from '../domain/wire/subjects.ts';
import { type DriverFailure, describeFailure } from '../services/nats/connection/driver-errors.ts';
import { listKeys, readGuardedRow, readRow } from '../services/nats/rows/rows.ts';
import type { Subscriber } from '../services/nats/system/subscribers.ts';

export interface DurableMember {
  readonly principal: string;
  readonly state: 'pending' | 'active';
  readonly generation: number;
}

/**
 * The durable members of a channel, ordered by principal.
 * @param of.connection With the permissions of a manager.
 * @throws Plane3Error `agent.list` if the broker does not return a row.
 */
export async function durableMembers(of: {
  connection: NatsConnection;
  space: string;
  channel: string;
}): Promise<DurableMember[]> {
  const { connection, space, channel } = of;
  const bucket = buckets(space).members;
  const fail = (what: string, failure: DriverFailure): never => {
    throw new Plane3Error('agent.list', { what, reason: describeFailure(failure) });
  };
  // The last segment of the channel and the owner share one token of the key, so a filter cannot select by that
  // segment.
  const above = channel.split('.').slice(0, -1);
  const listed = await listKeys({ connection, bucket, filter: [...above, '*', '*', '*'].join('.') });
  if (listed.kind === 'failed') return fail('the member rows', listed.failure);
  const members = await Promise.all(
    listed.keys
      .filter((key) => readMemberRowKey(key)?.channel === channel)
      .map(async (key): Promise<DurableMember[]> => {
        const read = await readRow({ connection, bucket, key });
        if (read.kind === 'failed') return fail(key, read.failure);
        const address = readMemberRowKey(key);
        const row = read.kind === 'found' ? shaped(memberRowSchema, readJson(read.data)) : undefined;
        if (row === undefined || address === undefined || row.state === 'left') return [];
        return [{ principal: principalOf(address.member), state: row.state, generation: row.generation }];
      }),
  );
  return members.flat().sort((a, b) => (a.principal < b.principal ? -1 : 1));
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
