/** Lists the agents of a space, with what each may read. */
import { jetstreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { headKey, headSchema } from '../domain/manager/auth-rows.ts';
import { type Member, memberKey } from '../domain/names.ts';
import { readJson } from '../domain/wire/message.ts';
import { type AclState, readAcl } from '../domain/wire/rows.ts';
import { buckets, deliveryConsumer, streams } from '../domain/wire/subjects.ts';
import {
  CONSUMER_NOT_FOUND,
  type DriverFailure,
  describeFailure,
  parseDriverError,
} from '../services/nats/connection/driver-errors.ts';
import { listKeys, readGuardedRow, readRow } from '../services/nats/rows/rows.ts';

export interface ListedAgent {
  /** `owner.actor` */
  readonly principal: string;
  /**
   * `incomplete` means that the agent has no delivery consumer, which is the last thing created for a new agent. Either
   * it is being added right now, or that was interrupted. In that case nobody has its credential, and retiring it makes
   * the name available again.
   */
  readonly state: 'active' | 'incomplete' | 'retiring' | 'retired' | 'unreadable';
  /** Null if the head row cannot be read. */
  readonly lifecycleUid: string | null;
  /** Patterns of the ACL row; null if the agent is retired or the row is missing or invalid. */
  readonly read: readonly string[] | null;
  /** It takes direct posts. */
  readonly direct?: true;
}

/**
 * The agents of a space, ordered by principal.
 * @param of.connection With the permissions of a manager.
 * @throws Plane3Error `agent.list` if the broker does not return a row.
 */
export async function listAgents(of: { connection: NatsConnection; space: string }): Promise<ListedAgent[]> {
  const { connection, space } = of;
  const bucket = buckets(space);
  const fail = (what: string, failure: DriverFailure): never => {
    throw new Plane3Error('agent.list', { what, reason: describeFailure(failure) });
  };
  const { consumers } = await jetstreamManager(connection, { checkAPI: false });
  const hasDurable = async (member: Member): Promise<boolean> => {
    const name = deliveryConsumer(member);
    try {
      await consumers.info(streams(space).dlv, name);
      return true;
    } catch (error) {
      const failure = parseDriverError(error);
      if (failure.kind === 'refused' && failure.code === CONSUMER_NOT_FOUND) return false;
      return fail(name, failure);
    }
  };
  const listed = await listKeys({ connection, bucket: bucket.auth, filter: headKey('*.*') });
  if (listed.kind === 'failed') return fail('the heads', listed.failure);
  const agents = await Promise.all(
    listed.keys.sort().map(async (key): Promise<ListedAgent | undefined> => {
      const principal = key.slice(headKey('').length);
      const row = await readGuardedRow({ connection, bucket: bucket.auth, key });
      if (row.kind === 'failed') return fail(key, row.failure);
      if (row.kind === 'absent') return undefined;
      const head = headSchema.safeParse(readJson(row.data));
      if (!head.success) return { principal, state: 'unreadable', lifecycleUid: null, read: null };
      const { owner, actor, lifecycleUid } = head.data;
      const member = { owner, actor, uid: lifecycleUid };
      const state = head.data.state === 'active' && !(await hasDurable(member)) ? 'incomplete' : head.data.state;
      const aclKey = memberKey(member);
      const acl = await readRow({ connection, bucket: bucket.acl, key: aclKey });
      if (acl.kind === 'failed') return fail(aclKey, acl.failure);
      return { principal, state, lifecycleUid, ...readable(readAcl(acl.kind === 'found' ? acl.data : undefined)) };
    }),
  );
  return agents.filter((agent) => agent !== undefined);
}

const readable = (acl: AclState): Pick<ListedAgent, 'read' | 'direct'> =>
  acl.kind === 'grant' ? { read: acl.allow, ...(acl.direct && { direct: true }) } : { read: null };
