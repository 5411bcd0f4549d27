/**
 * Implements the effects of retiring an agent on the rows and consumers of a space. Every step can be repeated, and
 * continues where the last attempt stopped.
 */
import { jetstreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import {
  frozenGate,
  type Gate,
  gateKey,
  gateSchema,
  headKey,
  headSchema,
  uidKey,
  uidRowSchema,
} from '../domain/manager/auth-rows.ts';
import { AGENT_FAMILY } from '../domain/manager/eviction.ts';
import { type Member, memberKey, readMember } from '../domain/names.ts';
import { readJson } from '../domain/wire/message.ts';
import { aclRowSchema, laneMarkSchema, memberRowSchema } from '../domain/wire/rows.ts';
import { deliveryConsumer, readMemberRowKey, streams } from '../domain/wire/subjects.ts';
import { type Resources, type Retiring, retirementMachine } from '../machines/manager/retirement.machine.ts';
import { ask } from '../services/bind-effects.ts';
import { CONSUMER_NOT_FOUND, parseDriverError, STREAM_NOT_FOUND } from '../services/nats/connection/driver-errors.ts';
import { isLeaderless } from '../services/nats/streams/leaderless.ts';
import { eachOf, isTrouble, type Trouble, troubleOf } from './auth-rows.ts';
import { bindFamily, forgetCursor } from './bind-family.ts';
import type { ManagerPorts } from './ports.ts';

export type RetirementPorts = ManagerPorts & { connection(): NatsConnection };

/** How many rows are removed at a time. */
const CONCURRENCY = 16;
/** Few channels have more segments. */
const USUAL_DEPTH = 6;

export function bindRetirement(ports: RetirementPorts) {
  const { rows, numbers, space } = ports;
  const headOf = (principal: string, signal: AbortSignal) =>
    rows.read({ key: headKey(principal), schema: headSchema, signal });
  return retirementMachine.provide({
    actors: {
      family: bindFamily(ports),
      lookAtLifecycle: ask(async ({ principal, uid: asked }, signal) => {
        const read = await headOf(principal, signal);
        if (isTrouble(read)) return read;
        if (read.type === 'absent') return { type: 'lifecycle.absent' };
        if (read.type === 'unreadable') return { type: 'lifecycle.unreadable' };
        const { row: head, revision } = read;
        const uid = head.lifecycleUid;
        if (asked && asked !== uid) {
          const had = await hadUid(ports, { principal, uid: asked }, signal);
          if (had === false) return { type: 'lifecycle.absent' };
          if (had !== true) return had;
        }
        if (head.state === 'retired') return { type: 'lifecycle.retired', uid };
        return head.state === 'active'
          ? { type: 'lifecycle.active', uid, revision }
          : { type: 'lifecycle.retiring', uid, revision, opId: head.op.opId };
      }),

      markRetiring: ask(async (of, signal) => {
        const head = await headOf(of.principal, signal);
        if (isTrouble(head)) return head;
        if (head.type !== 'found' || head.revision !== of.revision) return { type: 'lifecycle.raced' };
        let { revision } = head;
        if (head.row.state === 'active') {
          const value = { ...head.row, state: 'retiring', op: { opId: of.opId } };
          const written = await rows.write({ key: headKey(of.principal), value, expect: revision, signal });
          if (written.type === 'conflict') return { type: 'lifecycle.raced' };
          if (written.type !== 'written') return written;
          revision = written.revision;
        }
        const gate = await rows.read({ key: gateKey(of.uid), schema: gateSchema, signal });
        if (isTrouble(gate)) return gate;
        if (gate.type === 'unreadable') return { type: 'store.refused', reason: `${gateKey(of.uid)} cannot be read` };
        const op = { opId: of.opId, kind: 'retirement' as const };
        if (gate.type === 'found' && gate.row.state !== 'open') {
          const isOurs = gate.row.op.kind === 'retirement' && gate.row.op.opId === of.opId;
          return isOurs
            ? { type: 'lifecycle.marked', freezeToken: String(gate.revision), revision }
            : { type: 'lifecycle.raced' };
        }
        const before = gate.type === 'found' ? gate.row : { generation: 0 };
        const value = frozenGate(before, { principal: of.by, op });
        const frozen = await rows.write({ key: gateKey(of.uid), value, expect: gate.revision, signal });
        if (frozen.type === 'conflict') return { type: 'lifecycle.raced' };
        if (frozen.type !== 'written') return frozen;
        return { type: 'lifecycle.marked', freezeToken: String(frozen.revision), revision };
      }),

      removeResources: ask(async (of, signal) => {
        const member = memberOf(of);
        if (member === undefined) return { type: 'store.refused', reason: `${of.principal} is no principal` };
        const recorded = await recordLastSequences(ports, of, signal);
        if (isTrouble(recorded)) return recorded;
        const durables = await removeDurable(ports, member, signal);
        if (typeof durables !== 'number') return durables;
        const removed = await removeRows(ports, member, signal);
        if (isTrouble(removed)) return removed;
        const { memberships, marks } = removed;
        return { type: 'resources.removed', revision: recorded.revision, durables, memberships, marks };
      }),

      writeTombstone: ask(async (of, signal) => {
        const member = memberOf(of);
        if (member === undefined) return { type: 'store.refused', reason: `${of.principal} is no principal` };
        const key = memberKey(member);
        const read = await rows.read({ bucket: 'acl', key, schema: aclRowSchema, signal });
        if (isTrouble(read)) return read;
        if (read.type !== 'found' || read.row.retired !== true) {
          const revision = (read.type === 'found' ? read.row.revision : 0) + 1;
          const value = { retired: true, retiredAt: ports.clock.now().wallMs, revision };
          const written = await rows.write({ bucket: 'acl', key, value, expect: read.revision, signal });
          if (written.type === 'conflict') return { type: 'store.unanswered' };
          if (written.type !== 'written') return written;
        }
        // Before the tombstone, the daemon may have carried out a join of this lifecycle once more.
        const removed = await removeRows(ports, member, signal);
        return isTrouble(removed) ? removed : { type: 'tombstone.written' };
      }),

      settleRetirement: ask(async (of, signal) => {
        // Before the gate is written: the cursor names the gate's revision, and could not be continued after that.
        const forgotten = await forgetCursor(
          ports,
          { endpoint: AGENT_FAMILY, instance: of.uid, opId: of.opId },
          signal,
        );
        if (isTrouble(forgotten)) return forgotten;
        const gate = await rows.read({ key: gateKey(of.uid), schema: gateSchema, signal });
        if (isTrouble(gate)) return gate;
        if (gate.type === 'found' && gate.row.state === 'frozen') {
          const value: Gate = { ...gate.row, state: 'retired' };
          const written = await rows.write({ key: gateKey(of.uid), value, expect: gate.revision, signal });
          if (written.type === 'conflict') return { type: 'lifecycle.raced' };
          if (written.type !== 'written') return written;
        }
        const head = await headOf(of.principal, signal);
        if (isTrouble(head)) return head;
        if (head.type !== 'found' || head.row.lifecycleUid !== of.uid) return { type: 'lifecycle.raced' };
        if (head.row.state === 'retired') return { type: 'lifecycle.settled' };
        const value = { ...head.row, state: 'retired' };
        const written = await rows.write({ key: headKey(of.principal), value, expect: of.revision, signal });
        if (written.type === 'conflict') return { type: 'lifecycle.raced' };
        return written.type === 'written' ? { type: 'lifecycle.settled' } : written;
      }),
    },
    delays: { askAgain: numbers.askAgainMs },
  });

  /** Records the last sequence of each stream in the head row, once. */
  async function recordLastSequences(_: RetirementPorts, of: Retiring, signal: AbortSignal) {
    const head = await headOf(of.principal, signal);
    if (isTrouble(head)) return head;
    // Another attempt finished first, and the name may have been reused. Starting again will show that.
    if (head.type === 'found' && (head.row.lifecycleUid !== of.uid || head.row.state === 'retired')) {
      return { type: 'store.unanswered' } as const;
    }
    if (head.type !== 'found' || head.row.state !== 'retiring') {
      return { type: 'store.refused', reason: 'the head is not retiring any more' } as const;
    }
    if ('frontiers' in head.row.op) return { type: 'recorded', revision: head.revision } as const;
    const frontiers: Record<string, number> = {};
    for (const name of [streams(space).chat, streams(space).inbox, streams(space).dlv]) {
      const last = await frontierOf(ports.connection(), name);
      if (typeof last !== 'number') return last;
      frontiers[name] = last;
    }
    const value = { ...head.row, op: { ...head.row.op, frontiers } };
    const written = await rows.write({ key: headKey(of.principal), value, expect: head.revision, signal });
    if (written.type === 'written') return { type: 'recorded', revision: written.revision } as const;
    return written.type === 'conflict' ? ({ type: 'store.unanswered' } as const) : written;
  }
}

const memberOf = ({ principal, uid }: Retiring): Member | undefined => readMember(`${principal}.${uid}`);

const infoSchema = z.object({ state: z.object({ last_seq: z.number() }) });

async function frontierOf(connection: NatsConnection, stream: string): Promise<number | Trouble> {
  try {
    const reply = await connection.request(`$JS.API.STREAM.INFO.${stream}`, '', { timeout: 5_000 });
    const json = readJson(reply.data);
    if (isLeaderless(json)) return { type: 'store.unanswered' };
    const info = infoSchema.safeParse(json);
    return info.success
      ? info.data.state.last_seq
      : { type: 'store.refused', reason: `the frontier of ${stream} cannot be told` };
  } catch (error) {
    return troubleOf(parseDriverError(error));
  }
}

/** Whether the name has had this uid. Its tombstone and the uid's own row each show that, and a rebuild can lose either. */
async function hadUid(
  { rows }: RetirementPorts,
  { principal, uid }: Pick<Retiring, 'principal' | 'uid'>,
  signal: AbortSignal,
): Promise<boolean | Trouble> {
  const member = readMember(`${principal}.${uid}`);
  if (member === undefined) return false;
  const tombstone = await rows.read({ bucket: 'acl', key: memberKey(member), schema: aclRowSchema, signal });
  if (isTrouble(tombstone)) return tombstone;
  if (tombstone.type !== 'absent') return true;
  const assigned = await rows.read({ key: uidKey(uid), schema: uidRowSchema, signal });
  if (isTrouble(assigned)) return assigned;
  if (assigned.type === 'unreadable') return { type: 'store.refused', reason: `${uidKey(uid)} cannot be read` };
  return assigned.type === 'found' && assigned.row.principal === principal;
}

async function removeDurable(ports: RetirementPorts, member: Member, signal: AbortSignal): Promise<number | Trouble> {
  if (signal.aborted) return { type: 'store.unanswered' };
  try {
    const manager = await jetstreamManager(ports.connection(), { checkAPI: false });
    await manager.consumers.delete(streams(ports.space).dlv, deliveryConsumer(member));
    return 1;
  } catch (error) {
    const failure = parseDriverError(error);
    const isGone = failure.kind === 'refused' && [CONSUMER_NOT_FOUND, STREAM_NOT_FOUND].includes(failure.code);
    return isGone ? 0 : troubleOf(failure);
  }
}

/**
 * A row's key ends with its member, and no wildcard stands for a beginning of any length. So there is a filter for each
 * usual depth of a channel, and one for everybody's rows of deeper channels.
 */
function memberRowFilters({ actor, uid }: Member): string[] {
  const own = Array.from({ length: USUAL_DEPTH }, (_, n) => `${'*.'.repeat(n + 1)}${actor}.${uid}`);
  return [...own, `${'*.'.repeat(USUAL_DEPTH + 2)}>`];
}

/** Removes the member rows and the lane mark of this lifecycle only. */
async function removeRows(
  ports: RetirementPorts,
  member: Member,
  signal: AbortSignal,
): Promise<({ type: 'rows' } & Omit<Resources, 'durables'>) | Trouble> {
  const { rows } = ports;
  const lists = await Promise.all(
    memberRowFilters(member).map((filter) => rows.keys({ bucket: 'members', filter, signal })),
  );
  const listed: string[][] = [];
  for (const list of lists) {
    if (list.type !== 'listed') return list;
    listed.push(list.keys);
  }
  const own = memberKey(member);
  const keys = listed.flat().filter((key) => {
    const address = readMemberRowKey(key);
    return address !== undefined && memberKey(address.member) === own;
  });
  let memberships = 0;
  const remove = async (bucket: 'members' | 'lanes', key: string): Promise<boolean | Trouble> => {
    const schema = bucket === 'members' ? memberRowSchema : laneMarkSchema;
    const read = await rows.read<unknown>({ bucket, key, schema, signal });
    if (isTrouble(read)) return read;
    if (read.type === 'absent') return false;
    const removed = await rows.remove({ bucket, key, signal });
    if (removed.type === 'conflict') return { type: 'store.unanswered' };
    return removed.type === 'removed' ? true : removed;
  };
  const trouble = await eachOf(keys, CONCURRENCY, async (key) => {
    const removed = await remove('members', key);
    if (removed === true) memberships += 1;
    return typeof removed === 'boolean' ? undefined : removed;
  });
  if (trouble !== undefined) return trouble;
  const mark = await remove('lanes', own);
  return typeof mark === 'boolean' ? { type: 'rows', memberships, marks: mark ? 1 : 0 } : mark;
}
