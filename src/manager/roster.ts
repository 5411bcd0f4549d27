/** Lists the agents of a space, with what each may read. */

import { jetstreamManager } from '@nats-io/jetstream';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { headKey, headSchema } from '../domain/manager/auth-rows.ts';
import { type Member, memberKey } from '../domain/names.ts';
import { readJson } from '../domain/wire/message.ts';
import { type AclState, readAcl } from '../domain/wire/rows.ts';
import { buckets, deliveryConsumer, streams } from '../domain/wire/subjects.ts';
import { type DriverFailure, describeFailure, parseDriverError } from '../services/nats/connection/driver-errors.ts';
import { type HeadsAddress, livingHeads } from '../services/nats/rows/heads.ts';
import { listKeys, readGuardedRow, readRow } from '../services/nats/rows/rows.ts';
import { consumerConfig } from '../services/nats/streams/provision.ts';

/** An agent, as `listAgents` returns it. */
export interface ListedAgent {
  /** The agent's full name, in the form `owner.actor`. */
  readonly principal: string;
  /**
   * The agent's state. `incomplete` means that it has no JetStream consumer yet, which is the last thing created for a
   * new agent. Either it is being added right now, or that was interrupted. In that case nobody has its credential: add
   * it again in the same workspace, or retire it.
   */
  readonly state: 'active' | 'incomplete' | 'retiring' | 'retired' | 'unreadable';
  /** The uid that distinguishes this agent from others that had its name. Null if the state is `unreadable`. */
  readonly lifecycleUid: string | null;
  /**
   * The patterns of the channels that it may read. Null if the agent is retired, or its grant is missing or invalid.
   */
  readonly read: readonly string[] | null;
  /** Set if the agent may send and receive direct posts. */
  readonly direct?: true;
}

/** The options of `listAgents`. */
export interface Listing {
  /**
   * Leaves out the retired agents. That is faster, because only the first such call on a connection reads their
   * records.
   */
  readonly living?: boolean | undefined;
}

const READ_CONCURRENCY = 64;

/**
 * The agents of a space, ordered by principal.
 * @throws Plane3Error `agent.list` if the broker does not return a row.
 */
export async function listAgents(of: HeadsAddress, { living }: Listing = {}): Promise<ListedAgent[]> {
  const principals = (await (living ? livingPrincipals(of) : allPrincipals(of))).sort();
  const agents = await readEach(principals, (each) => readAgent(of, each));
  return living ? agents.filter(({ state }) => state !== 'retired') : agents;
}

/** Reads a limited number of keys at a time, and returns what was found, in their order. */
export async function readEach<T>(
  keys: readonly string[],
  read: (key: string) => Promise<T | undefined>,
): Promise<T[]> {
  const found: T[] = [];
  for (let from = 0; from < keys.length; from += READ_CONCURRENCY) {
    const batch = await Promise.all(keys.slice(from, from + READ_CONCURRENCY).map(read));
    found.push(...batch.filter((each) => each !== undefined));
  }
  return found;
}

async function allPrincipals({ connection, space }: HeadsAddress): Promise<string[]> {
  const listed = await listKeys({ connection, bucket: buckets(space).auth, filter: headKey('*.*') });
  if (listed.kind === 'failed') return fail('the list of agents', listed.failure);
  return listed.keys.map((key) => key.slice(headKey('').length));
}

async function livingPrincipals(of: HeadsAddress): Promise<string[]> {
  const listed = await livingHeads(of);
  return listed.kind === 'failed' ? fail('the list of agents', listed.failure) : [...listed.heads.keys()];
}

/** Undefined if there never was such an agent. @throws Plane3Error `agent.list` */
export async function readAgent(of: HeadsAddress, principal: string): Promise<ListedAgent | undefined> {
  const { connection, space } = of;
  const [bucket, key] = [buckets(space), headKey(principal)];
  const row = await readGuardedRow({ connection, bucket: bucket.auth, key });
  if (row.kind === 'failed') return fail(key, row.failure);
  if (row.kind === 'absent') return undefined;
  const head = headSchema.safeParse(readJson(row.data));
  if (!head.success) return { principal, state: 'unreadable', lifecycleUid: null, read: null };
  const { owner, actor, lifecycleUid } = head.data;
  if (head.data.state === 'retired') return { principal, state: 'retired', lifecycleUid, read: null };
  const member = { owner, actor, uid: lifecycleUid };
  const state = head.data.state === 'active' && !(await hasDurable(of, member)) ? 'incomplete' : head.data.state;
  const aclKey = memberKey(member);
  const acl = await readRow({ connection, bucket: bucket.acl, key: aclKey });
  if (acl.kind === 'failed') return fail(aclKey, acl.failure);
  return { principal, state, lifecycleUid, ...readable(readAcl(acl.kind === 'found' ? acl.data : undefined)) };
}

async function hasDurable({ connection, space }: HeadsAddress, member: Member): Promise<boolean> {
  const manager = await jetstreamManager(connection, { checkAPI: false });
  const name = deliveryConsumer(member);
  try {
    return (await consumerConfig(connection, manager, streams(space).dlv, name)) !== undefined;
  } catch (error) {
    return fail(name, parseDriverError(error));
  }
}

function fail(what: string, failure: DriverFailure): never {
  throw new Plane3Error('agent.list', { what, reason: describeFailure(failure) });
}

const readable = (acl: AclState): Pick<ListedAgent, 'read' | 'direct'> =>
  acl.kind === 'grant' ? { read: acl.allow, ...(acl.direct && { direct: true }) } : { read: null };
