/**
 * Adds agents. Each step is a create or a compare-and-set, and the order makes it safe to stop anywhere: the uid is
 * reserved first, and the credential is handed out last. A retirement may begin in the meantime; it freezes the gate
 * before anything else, so the gate is checked again at the end. An add that has stopped after its head is resumed
 * with the same uid and a new key.
 */

import { randomInt } from 'node:crypto';
import { jetstreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { refuseNewLeak } from '../domain/auth/leaky-patterns.ts';
import { withDirect } from '../domain/client/direct.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import {
  type Gate,
  gateKey,
  gateSchema,
  headKey,
  headSchema,
  type LifecycleHead,
  ledgerKey,
  uidKey,
} from '../domain/manager/auth-rows.ts';
import { type Member, memberKey, mentionName, parsePattern, parseToken, principalOf } from '../domain/names.ts';
import { memberConsumer } from '../domain/wire/layout.ts';
import { readJson, shaped } from '../domain/wire/message.ts';
import { type AclGrant, aclRowSchema } from '../domain/wire/rows.ts';
import { buckets, deliveryConsumer, streams } from '../domain/wire/subjects.ts';
import { type Credential, newPair } from '../services/credential.ts';
import type { MeshKeys } from '../services/local/keys/auth-store.ts';
import { mint } from '../services/local/keys/mint.ts';
import { CONSUMER_NOT_FOUND, describeFailure, parseDriverError } from '../services/nats/connection/driver-errors.ts';
import { patient } from '../services/nats/connection/patient.ts';
import { namesakes } from '../services/nats/rows/heads.ts';
import { type RowWrite, readGuardedRow, readRow, writeRow } from '../services/nats/rows/rows.ts';
import { activeRow } from './bind-family.ts';
import { OwnChannel } from './direct.ts';

export interface AgentRequest {
  /** A connection with the permissions of a manager. */
  readonly connection: NatsConnection;
  readonly keys: MeshKeys;
  /** The agent's name: the actor in its principal and, in lower case, its mention name. */
  readonly name: string;
  /** Default: `local`. */
  readonly owner?: string;
  readonly read: readonly string[];
  readonly post: readonly string[];
  /** Whether it takes direct posts, and may send them. */
  readonly direct?: boolean | undefined;
  /** Who adds the agent; recorded in the head row. */
  readonly by: { readonly managerInstance: string; readonly processEpoch: number };
  /** Default: a new one. If the head has this uid already, that add is resumed; it must have had the same grant. */
  readonly uid?: string;
  /** Called before the first write. */
  begin?(): void;
}

export interface AddedAgent {
  readonly member: Member;
  /** `owner.actor` */
  readonly principal: string;
  readonly credential: Credential;
}

const UID_LENGTH = 26;
const UID_ALPHABET = 'abcdefghijklmnopqrstuvwxyz0123456789';

/**
 * Principals of the daemon, the command line, the manager and its sessions. Connections are evicted by principal, and
 * the daemon does not evict itself, so an agent with such a name could not be retired.
 */
const OWN_PRINCIPAL = /^local\.(delivery|cli|manager_.*|session_.*)$/;

/** A new lifecycle uid: 26 of 36 characters, 134 random bits. */
export const newUid = (): string =>
  Array.from({ length: UID_LENGTH }, () => UID_ALPHABET[randomInt(UID_ALPHABET.length)]).join('');

/**
 * Adds an agent: reserves a uid, writes the head, gate, ledger and ACL rows, creates the delivery consumer, and returns
 * the credential. The credential is signed first, so that nothing is left half-done if it is too large for the broker.
 * @throws Plane3Error for an invalid name or pattern, `agent.own-name`, `credential.too-large`, `agent.exists` if
 *   another agent that is not retired has the name, `agent.leaky-pattern`, `agent.step` with the step that failed.
 */
export async function addAgent(asked: AgentRequest): Promise<AddedAgent> {
  const { keys, by } = asked;
  const connection = patient(asked.connection);
  const space = keys.space.space;
  const bucket = buckets(space);
  const owner = parseToken(asked.owner ?? 'local');
  const actor = parseToken(asked.name);
  const direct = asked.direct === true;
  const given = { read: asked.read.map(parsePattern), post: asked.post.map(parsePattern) };
  const { read, post } = withDirect(given, actor, direct || undefined);
  const principal = `${owner}.${actor}`;
  if (OWN_PRINCIPAL.test(principal)) throw new Plane3Error('agent.own-name', { principal });
  const member: Member = { owner, actor, uid: asked.uid ?? newUid() };
  const steps = stepsOf(principal);
  const at = Date.now();
  const pair = newPair('user');
  const profile = { profile: 'agent', space, member, read, post, direct } as const;
  const credential = await mint(keys, { profile, name: principal, pair, lifeS: null });

  const before = await nameIsFree({ connection: asked.connection, space, principal, mine: member.uid });
  if (!before.isMine) refuseNewLeak(asked.connection.info, read);
  const own = direct ? new OwnChannel(asked.connection, space, member) : undefined;
  await own?.mustBeFree();
  const api = await jetstreamManager(connection, { checkAPI: false });
  const chat = await steps.done('reading the last sequence of the posts', () => api.streams.info(streams(space).chat));
  const write = (key: string, value: object, expect: number) =>
    writeRow({ connection, bucket: bucket.auth, key, value, expect });

  const hasAcl = before.isMine && (await hasFirstAcl({ connection, space, member }));
  asked.begin?.();
  const head: LifecycleHead = { owner, actor, lifecycleUid: member.uid, ...by, state: 'active' };
  let headRevision = before.revision;
  if (!before.isMine) {
    steps.stored('reserving the uid', await write(uidKey(member.uid), { principal, reservedAt: at }, 0));
    const written = await write(headKey(principal), head, before.revision);
    if (written.kind === 'conflict') throw new Plane3Error('agent.exists', { principal, state: 'added meanwhile' });
    headRevision = steps.stored('writing the head', written);
  }
  try {
    await nameIsFree({ connection: asked.connection, space, principal, mine: member.uid });
  } catch (error) {
    // An agent that has further rows takes a whole retirement.
    if (!hasAcl) await write(headKey(principal), { ...head, state: 'retired' }, headRevision);
    throw error;
  }

  const gate: Gate = { state: 'open', generation: 1, principal };
  const readGate = () => readGuardedRow({ connection, bucket: bucket.auth, key: gateKey(member.uid) });
  const earlier = before.isMine ? await readGate() : undefined;
  const gateRevision =
    earlier?.kind === 'found' && shaped(gateSchema, readJson(earlier.data))?.state === 'open'
      ? earlier.revision
      : steps.stored('writing the gate', await write(gateKey(member.uid), gate, 0));
  const ledger = activeRow(credential, { holderPrincipal: principal, lifecycleUid: member.uid, post });
  const ledgerRow = ledgerKey(member.uid, pair.publicKey);
  const acl: AclGrant = {
    name: mentionName(actor),
    allowSubscribe: read,
    issuedAllowSubscribe: read,
    addedAfter: chat.state.last_seq,
    ...(direct && { direct }),
    revision: 1,
    updatedAt: at,
  };
  const aclRow = { connection, bucket: bucket.acl, key: memberKey(member), value: acl, expect: 0 };
  try {
    steps.stored('writing the ledger row', await write(ledgerRow, ledger, 0));
    if (!hasAcl) steps.stored('writing the ACL row', await writeRow(aclRow));
    await own?.join();
    await steps.done('making the delivery durable', () => makeDeliveryDurable({ connection, space, member }));
    const still = await readGate();
    if (still.kind === 'failed') steps.fail('reading the gate again', still.failure);
    else if (still.revision !== gateRevision)
      steps.fail('reading the gate again', { kind: 'somebody else changed it' });
  } catch (error) {
    // Nobody gets the credential, so mark its row as revoked. A retirement may have read the ledger before the row
    // existed.
    const row = await readGuardedRow({ connection, bucket: bucket.auth, key: ledgerRow });
    if (row.kind !== 'failed') await write(ledgerRow, { ...ledger, state: 'revoked' }, row.revision);
    const now = await readGate();
    // If the gate is unchanged, a later retirement will remove everything that was created.
    if (now.kind === 'failed' || now.revision === gateRevision) throw error;
    const step = error instanceof Plane3Error && error.is('agent.step') ? String(error.facts.step) : 'adding it';
    await steps.done(`${step}, and taking the durable away,`, () =>
      removeDeliveryDurable({ connection, space, member }),
    );
    return steps.fail(step, { kind: 'it was retired meanwhile' });
  }
  return { member, principal, credential };
}

/**
 * Whether an interrupted add has written its ACL row.
 * @throws Plane3Error `agent.exists` if a grant or rotation has changed that row: somebody has a credential then.
 */
async function hasFirstAcl(asked: { connection: NatsConnection; space: string; member: Member }): Promise<boolean> {
  const { connection, space, member } = asked;
  const principal = principalOf(member);
  const row = await readRow({ connection, bucket: buckets(space).acl, key: memberKey(member) });
  if (row.kind === 'failed') return stepsOf(principal).fail('reading the ACL row', row.failure);
  if (row.kind === 'absent') return false;
  if (shaped(aclRowSchema, readJson(row.data))?.revision === 1) return true;
  throw new Plane3Error('agent.exists', { principal, state: 'active' });
}

/** Creates the member's durable consumer on DLV. Does nothing if it exists with the same configuration. */
export async function makeDeliveryDurable(asked: {
  connection: NatsConnection;
  space: string;
  member: Member;
}): Promise<void> {
  const { stream, config } = memberConsumer(asked.space, asked.member);
  const manager = await jetstreamManager(asked.connection, { checkAPI: false });
  await manager.consumers.add(stream, config);
}

/** Deletes the member's durable consumer, if it exists. */
async function removeDeliveryDurable(asked: { connection: NatsConnection; space: string; member: Member }) {
  const manager = await jetstreamManager(asked.connection, { checkAPI: false });
  try {
    await manager.consumers.delete(streams(asked.space).dlv, deliveryConsumer(asked.member));
  } catch (error) {
    const failure = parseDriverError(error);
    if (failure.kind !== 'refused' || failure.code !== CONSUMER_NOT_FOUND) throw error;
  }
}

/**
 * Checks that no agent has this name, or one that differs only in case; retired agents do not count. Returns the
 * revision that the new head row must replace. `mine` is a uid to ignore; `isMine` says that its head is active.
 */
async function nameIsFree(asked: {
  connection: NatsConnection;
  space: string;
  principal: string;
  mine: string;
}): Promise<{ revision: number; isMine: boolean }> {
  const { principal, mine } = asked;
  const [connection, bucket] = [patient(asked.connection), buckets(asked.space).auth];
  const steps = stepsOf(principal);
  const listed = await namesakes(asked, principal);
  if (listed.kind === 'failed') return steps.fail('listing the agents', listed.failure);
  const wanted = headKey(principal);
  let revision = 0;
  let isMine = false;
  for (const key of listed.principals.map(headKey).filter((each) => each.toLowerCase() === wanted.toLowerCase())) {
    const row = await readGuardedRow({ connection, bucket, key });
    if (row.kind === 'failed') return steps.fail(`reading ${key}`, row.failure);
    if (key === wanted) revision = row.revision;
    if (row.kind === 'absent') continue;
    const head = headSchema.safeParse(readJson(row.data));
    const state = head.success ? head.data.state : 'its row cannot be read';
    isMine ||= state === 'active' && head.data?.lifecycleUid === mine;
    if (head.success && (head.data.state === 'retired' || head.data.lifecycleUid === mine)) continue;
    throw new Plane3Error('agent.exists', { principal: key.slice(headKey('').length), state });
  }
  return { revision, isMine };
}

/** Turns the failure of a step into `agent.step` with the step's name. */
function stepsOf(principal: string) {
  const fail = (step: string, why: { kind: string }): never => {
    throw new Plane3Error('agent.step', { principal, step, reason: describeFailure(why) });
  };
  return {
    fail,
    stored: (step: string, outcome: RowWrite): number =>
      outcome.kind === 'stored' ? outcome.revision : fail(step, outcome),
    done: async <T>(step: string, work: () => Promise<T>): Promise<T> => {
      try {
        return await work();
      } catch (error) {
        return fail(step, parseDriverError(error));
      }
    },
  };
}
