/**
 * A *patient* connection retries its requests to JetStream while a cluster elects new leaders. It is mainly for `cotal`
 * commands. For up to `ELECTIONS_MS`, it sends a request again if no server was ready to handle it, or if the request
 * timed out and is idempotent.
 */
import type { Msg, NatsConnection, Payload, RequestOptions } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { isPresence } from '../../../domain/wire/subjects.ts';
import { isLeaderless } from '../streams/leaderless.ts';
import { parseDriverError } from './driver-errors.ts';
import { ELECTIONS_MS, electionsOn } from './elections.ts';
import { repeated } from './retry.ts';

/** A check that throws if the cluster cannot elect a leader, for example because too few nodes are up. */
export type QuorumCheck = () => Promise<void>;

/**
 * The time limit of a request's first attempt. It is short, because a request that is lost while a cluster elects a
 * leader is never answered, and has to be sent again. In case the broker is only slow, the limit grows by this much
 * after each attempt that took more than half of its limit.
 */
const ATTEMPT_MS = 3_000;
const NO_LEADER = 10008;
const NO_PEERS = 10005;
/**
 * The error codes which say that JetStream is not enabled yet, for the account or on the node, or that the stream or
 * consumer is offline.
 */
const NOT_READY: readonly number[] = [10039, 10076, 10118, 10119];
const TO_JETSTREAM = /^\$(JS\.API|KV)\./;
/**
 * Matches the requests that are safe to send twice. Deletions are among them, because their callers treat "not found"
 * as success.
 */
const IDEMPOTENT =
  /^\$JS\.API\.(DIRECT\.GET|STREAM\.(INFO|CREATE|UPDATE|DELETE|PURGE|MSG)|CONSUMER\.(INFO|CREATE|DELETE))\./;
const INFO = /^\$JS\.API\.(STREAM|CONSUMER)\.INFO\./;

const refusalSchema = z.object({ error: z.object({ err_code: z.number(), description: z.string().optional() }) });
type Refusal = z.infer<typeof refusalSchema>['error'];
const checks = new WeakMap<NatsConnection, QuorumCheck>();

export const isPatient = (connection: NatsConnection): boolean => checks.has(connection);

/**
 * Returns a *patient* wrapper of the connection: one that retries JetStream requests while a cluster elects new
 * leaders. The original connection is unchanged. For a single server, which has no elections, it returns the connection
 * itself.
 */
export function patient(connection: NatsConnection, check: QuorumCheck = async () => {}): NatsConnection {
  if (electionsOn(connection) === 0 || isPatient(connection)) return connection;
  const view: NatsConnection = Object.create(connection);
  let checking: Promise<void> | undefined;
  checks.set(view, () => {
    checking ??= check().finally(() => {
      checking = undefined;
    });
    return checking;
  });
  view.request = async (subject: string, data?: Payload, options?: RequestOptions): Promise<Msg> => {
    if (!TO_JETSTREAM.test(subject)) return connection.request(subject, data, options);
    const ask = (timeout: number) =>
      Promise.allSettled([
        connection.request(subject, data, IDEMPOTENT.test(subject) ? { ...options, timeout } : options),
      ]);
    const [last] = await untilAnswered(view, options?.timeout ?? ATTEMPT_MS, ask, ([each]) => mayPass(subject, each));
    if (last.status === 'rejected') throw last.reason;
    return last.value;
  };
  return view;
}

function mayPass(subject: string, outcome: PromiseSettledResult<Msg>): boolean {
  // Whether it is worth retrying the request until the cluster has elected a leader. For the presence bucket, which
  // records who is online, it is not, unless the request creates something. That bucket is kept in memory, and may have
  // no leader for as long as a node is down. The error `NO_LEADER` is retried for every bucket.
  const getsLeader = subject.includes('.CREATE.') || !subject.split('.').some(isPresence);
  if (outcome.status === 'rejected') {
    const { kind } = parseDriverError(outcome.reason);
    return getsLeader && (kind === 'no-responders' || (kind === 'timeout' && IDEMPOTENT.test(subject)));
  }
  // `$JS.API.DIRECT` reads a stored message, and the reply is that message itself. Its content could look like an error
  // of JetStream, so it is not inspected.
  if (subject.startsWith('$JS.API.DIRECT.')) return false;
  const reply = readJson(outcome.value.data);
  const refusal = shaped(refusalSchema, reply)?.error;
  if (refusal === undefined) return getsLeader && INFO.test(subject) && isLeaderless(reply);
  return refusal.err_code === NO_LEADER || awaitsNode(refusal) || (getsLeader && NOT_READY.includes(refusal.err_code));
}

/**
 * Whether a new stream was refused because the leader lacks a node's statistics. It forgets them whenever the route to
 * that node connects, and gets the next ones within 10 s. Meanwhile the node is reported as current, so only this
 * refusal shows it. The error code alone also stands for lasting causes, such as too little storage.
 */
function awaitsNode({ err_code, description = '' }: Refusal): boolean {
  return err_code === NO_PEERS && description.includes('peer offline');
}

/**
 * Runs `attempt`, and returns its last outcome. If `patient()` has wrapped the connection, so that it waits out a
 * cluster's elections, the attempt is repeated while `isUnanswered` is true for its outcome. So it must be safe to
 * repeat. On any other connection there is one attempt, with the time limit `timeoutMs`.
 */
export function untilAnswered<T>(
  connection: NatsConnection,
  timeoutMs: number,
  attempt: (timeoutMs: number) => Promise<T>,
  isUnanswered: (outcome: T) => boolean,
): Promise<T> {
  const check = checks.get(connection);
  if (check === undefined) return attempt(timeoutMs);
  let [attempts, limitMs] = [0, ATTEMPT_MS];
  const next = async (): Promise<T> => {
    if (attempts++ === 1) await check();
    const start = performance.now();
    const outcome = await attempt(limitMs);
    if (performance.now() - start > limitMs / 2) limitMs += ATTEMPT_MS;
    return outcome;
  };
  return repeated(ELECTIONS_MS, next, (outcome) => isUnanswered(outcome) && !connection.isClosed());
}
