/**
 * Reads, writes and lists rows of a bucket with plain requests. No consumer is used.
 */
import { jetstreamManager, type StreamAPI } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { isMarker } from '../../../domain/wire/rows.ts';
import { bucketStream, isAuthBucket, keySubject, LEASE_KEY } from '../../../domain/wire/subjects.ts';
import {
  type DriverFailure,
  MESSAGE_NOT_FOUND,
  parseDriverError,
  STREAM_NOT_FOUND,
} from '../connection/driver-errors.ts';
import { untilAnswered } from '../connection/patient.ts';
import { type NotStored, publishOne } from '../streams/batch.ts';
import { damaged, READ_ATTEMPTS } from '../streams/last-messages.ts';
import { isLeaderless } from '../streams/leaderless.ts';

export interface RowAddress {
  readonly connection: NatsConnection;
  readonly bucket: string;
  readonly key: string;
  readonly timeoutMs?: number;
}

export type RowRead =
  | { kind: 'found'; data: Uint8Array; revision: number }
  /** There is no row. A create must expect `revision`: that of the delete marker, or 0. */
  | { kind: 'absent'; revision: number }
  | { kind: 'failed'; failure: DriverFailure };
export type RowWrite = { kind: 'stored'; revision: number } | NotStored;

const TIMEOUT_MS = 5_000;
const NOT_FOUND_STATUS = 404;
/** Nanoseconds in a millisecond. */
const NANOSECONDS = 1_000_000;

/**
 * Reads a row by direct get. The absence of a lease is not proven: its readers may not list the bucket, and its holder
 * rewrites it every few seconds.
 */
export const readRow = (address: RowAddress): Promise<RowRead> =>
  address.key === LEASE_KEY ? getDirect(address) : readProven(address, getDirect);

/** Reads a row from the stream's leader, for a bucket that does not allow direct gets (the auth bucket). */
export const readGuardedRow = (address: RowAddress): Promise<RowRead> => readProven(address, getFromLeader);

/** The broker also finds no row if it cannot read it. A row is absent only if the bucket does not list its key. */
async function readProven(address: RowAddress, get: (address: RowAddress) => Promise<RowRead>): Promise<RowRead> {
  for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
    const read = await get(address);
    if (read.kind !== 'absent' || read.revision > 0) return read;
    const listed = await listKeys({ ...address, filter: address.key });
    if (listed.kind === 'failed') return listed;
    if (listed.keys.length === 0) return read;
  }
  const { message } = damaged(address.bucket, address.key);
  return { kind: 'failed', failure: { kind: 'refused', code: MESSAGE_NOT_FOUND, message } };
}

async function getDirect({ connection, bucket, key, timeoutMs = TIMEOUT_MS }: RowAddress): Promise<RowRead> {
  const subject = `$JS.API.DIRECT.GET.${bucketStream(bucket)}.${keySubject(bucket, key)}`;
  try {
    const reply = await connection.request(subject, undefined, { timeout: timeoutMs });
    const status = reply.headers?.code ?? 0;
    if (status === NOT_FOUND_STATUS) return { kind: 'absent', revision: 0 };
    if (status !== 0) {
      return { kind: 'failed', failure: { kind: 'refused', code: status, message: reply.headers?.description ?? '' } };
    }
    const header = (name: string) => reply.headers?.get(name) ?? '';
    return rowOf(reply.data, Number(header('Nats-Sequence')), header);
  } catch (error) {
    return { kind: 'failed', failure: parseDriverError(error) };
  }
}

const streamsOf = async ({
  connection,
  timeoutMs = TIMEOUT_MS,
}: Omit<RowAddress, 'bucket' | 'key'>): Promise<StreamAPI> =>
  (await jetstreamManager(connection, { checkAPI: false, timeout: timeoutMs })).streams;

async function getFromLeader({ bucket, key, ...at }: RowAddress): Promise<RowRead> {
  try {
    const stored = await (await streamsOf(at)).getMessage(bucketStream(bucket), {
      last_by_subj: keySubject(bucket, key),
    });
    if (stored === null) return { kind: 'absent', revision: 0 };
    return rowOf(stored.data, stored.seq, (name) => stored.header.get(name));
  } catch (error) {
    return { kind: 'failed', failure: parseDriverError(error) };
  }
}

/** Reads a stored message as a row. A delete, purge or expiry marker means that there is none. */
function rowOf(data: Uint8Array, revision: number, header: (name: string) => string): RowRead {
  return isMarker(header) ? { kind: 'absent', revision } : { kind: 'found', data, revision };
}

/**
 * Writes a row as JSON.
 * @param asked `expect`: the revision that the row must have (0: neither a row nor a marker); if absent, any will do.
 */
export function writeRow(asked: RowAddress & { value: object; expect?: number }): Promise<RowWrite> {
  const { connection, bucket, expect, timeoutMs = TIMEOUT_MS } = asked;
  const data = new TextEncoder().encode(JSON.stringify(asked.value));
  if (expect === undefined) return store(asked, data, {}, expect);
  let attempts = 0;
  const attempt = async (timeoutMs: number): Promise<RowWrite> => {
    const written = await store({ ...asked, timeoutMs }, data, {}, expect);
    if (attempts++ === 0 || written.kind !== 'conflict') return written;
    // The write that came first may be our own, whose answer was lost.
    const row = await (isAuthBucket(bucket) ? readGuardedRow : readRow)(asked);
    if (row.kind === 'failed' || row.revision <= expect) return { kind: 'unanswered', why: 'timeout' };
    const isOurs = row.kind === 'found' && Buffer.from(row.data).equals(data);
    return isOurs ? { kind: 'stored', revision: row.revision } : written;
  };
  return untilAnswered(connection, timeoutMs, attempt, ({ kind }) => kind === 'unanswered');
}

/** Replaces the row with a delete marker. */
export const deleteRow = (asked: RowAddress & { expect?: number }): Promise<RowWrite> =>
  store(asked, new Uint8Array(), { 'KV-Operation': 'DEL' }, asked.expect);

async function store(
  { connection, bucket, key, timeoutMs = TIMEOUT_MS }: RowAddress,
  data: Uint8Array,
  headers: Record<string, string>,
  expect: number | undefined,
): Promise<RowWrite> {
  const message = {
    subject: keySubject(bucket, key),
    data,
    headers,
    ...(expect === undefined ? {} : { expectLastSubjectSeq: expect }),
  };
  const outcome = await publishOne({ connection, message, timeoutMs });
  if (outcome.kind === 'duplicate') return { kind: 'stored', revision: outcome.seq };
  return outcome.kind === 'stored' ? { kind: 'stored', revision: outcome.seq } : outcome;
}

type Subjects = { kind: 'listed'; subjects: Map<string, number> } | { kind: 'failed'; failure: DriverFailure };

/**
 * The subjects of a stream that match a filter, with the number of messages on each. Uses stream info, not a consumer.
 */
export async function listSubjects(of: {
  connection: NatsConnection;
  stream: string;
  filter: string;
  timeoutMs?: number;
}): Promise<Subjects> {
  try {
    const info = await (await streamsOf(of)).info(of.stream, { subjects_filter: of.filter });
    if (isLeaderless(info)) return { kind: 'failed', failure: { kind: 'no-responders', subject: of.stream } };
    return { kind: 'listed', subjects: new Map(Object.entries(info.state.subjects ?? {})) };
  } catch (error) {
    return { kind: 'failed', failure: parseDriverError(error) };
  }
}

/** How long a stream keeps a message, in milliseconds (0: forever). Undefined if the broker does not say. */
export async function readMaxAge(of: {
  connection: NatsConnection;
  stream: string;
  timeoutMs: number;
}): Promise<number | 'missing' | undefined> {
  try {
    return (await (await streamsOf(of)).info(of.stream)).config.max_age / NANOSECONDS;
  } catch (error) {
    const failure = parseDriverError(error);
    return failure.kind === 'refused' && failure.code === STREAM_NOT_FOUND ? 'missing' : undefined;
  }
}

/**
 * The keys of a bucket that match a filter, which may have wildcards. Includes deleted keys that still have a marker.
 */
export async function listKeys(
  asked: Omit<RowAddress, 'key'> & { filter: string },
): Promise<{ kind: 'listed'; keys: string[] } | { kind: 'failed'; failure: DriverFailure }> {
  const { bucket, filter, ...more } = asked;
  const head = keySubject(bucket, '');
  const listed = await listSubjects({ ...more, stream: bucketStream(bucket), filter: keySubject(bucket, filter) });
  if (listed.kind === 'failed') return listed;
  return { kind: 'listed', keys: [...listed.subjects.keys()].map((subject) => subject.slice(head.length)) };
}
