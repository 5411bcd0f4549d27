/**
 * Creates the streams, buckets and consumers of a space, or reports how existing ones differ. Everything is compared
 * first, and missing parts are created only if nothing differs. Only `updateStore` changes existing parts.
 */
import { type JetStreamManager, jetstreamManager } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { historyIn, withHistory } from '../../../domain/storage/history-limit.ts';
import { type Difference, differencesOf } from '../../../domain/wire/differences.ts';
import {
  type ConsumerLayout,
  isOutdated,
  isQuotaStart,
  type LayoutOptions,
  limitOf,
  type StreamLayout,
  standingConsumers,
  streamLayouts,
} from '../../../domain/wire/layout.ts';
import { bucketStream, buckets, isPresence } from '../../../domain/wire/subjects.ts';
import {
  CONSUMER_NOT_FOUND,
  type DriverFailure,
  parseDriverError,
  STREAM_NOT_FOUND,
} from '../connection/driver-errors.ts';
import { askOfConsumer } from './missing-consumer.ts';

export type ProvisionOutcome =
  /** `created`: the parts that were missing. */
  | { kind: 'ready'; created: string[] }
  /** Nothing was created. */
  | { kind: 'differs'; differences: Difference[] }
  /** Creating or reading `what` failed. The parts in `created` were created before that. */
  | { kind: 'failed'; what: string; failure: DriverFailure; created: string[] };

/** A stream or consumer of the store. */
interface Piece {
  readonly what: string;
  readonly wanted: object;
  /** Whether it is left out when it cannot be read. */
  readonly mayBeSilent?: boolean;
  look(): Promise<object | undefined>;
  make(): Promise<object>;
}

const LOOK_MS = 5_000;
/** Creating a stream waits for the disk, and all are created at the same time. */
const CREATION_MS = 30_000;
type Asked = LayoutOptions & { connection: NatsConnection };

export async function provision(asked: Asked): Promise<ProvisionOutcome> {
  const created: string[] = [];
  for (const pieces of await piecesOf(asked, CREATION_MS)) {
    const outcome = await settle(pieces, created);
    if (outcome.kind !== 'ready') return outcome;
  }
  return { kind: 'ready', created };
}

/** Reports which parts of the store are missing or differ from the wanted layout. Changes nothing. */
export async function compareStore(
  asked: Asked,
): Promise<
  | { kind: 'read'; missing: string[]; differences: Difference[]; outdated: Difference[] }
  | { kind: 'failed'; what: string; failure: DriverFailure }
> {
  const seen = await look((await piecesOf(asked, LOOK_MS)).flat());
  return seen.kind === 'failed' ? seen : { ...seen, missing: seen.missing.map(({ what }) => what) };
}

/** Replaces values that `compareStore` has found to be outdated or to differ. A provisioner may not do that. */
export async function updateStore(
  { streams }: JetStreamManager,
  outdated: readonly Difference[],
): Promise<ProvisionOutcome> {
  for (const of of new Set(outdated.map((each) => each.of))) {
    // In one update: a subject of the lease must never be open without its transform.
    const name = of.replace('stream ', '');
    try {
      let { config } = await streams.info(name);
      for (const difference of outdated.filter((each) => each.of === of)) {
        const { field, wanted } = difference;
        const key = field.startsWith('metadata ') ? field.slice('metadata '.length) : undefined;
        if (limitOf(difference) === 'history') config = withHistory(config, Number(wanted));
        else if (key === undefined) config = { ...config, [field]: wanted };
        else config = { ...config, metadata: { ...config.metadata, [key]: String(wanted) } };
      }
      await streams.update(name, config);
    } catch (error) {
      const failure = parseDriverError(error);
      // While a node is away, presence may have no leader. It then takes the update, but does not answer.
      if (failure.kind === 'timeout' && isPresence(name)) continue;
      return { kind: 'failed', what: of, failure, created: [] };
    }
  }
  return { kind: 'ready', created: [] };
}

async function piecesOf(asked: Asked, timeoutMs: number): Promise<Piece[][]> {
  const { connection, ...options } = asked;
  const manager = await jetstreamManager(connection, { checkAPI: false, timeout: timeoutMs });
  const streams = streamLayouts(options).map(
    (wanted): Piece => ({
      what: `stream ${wanted.name}`,
      wanted,
      mayBeSilent: isPresence(wanted.name) && connection.info?.cluster !== undefined,
      look: async () => {
        const config = (await unless([STREAM_NOT_FOUND], () => manager.streams.info(wanted.name)))?.config;
        const isLease = wanted.name === bucketStream(buckets(options.space).delivery);
        const lifetime = isLease && config?.max_age ? leaseLifetime(options, config.max_age, wanted) : {};
        return config && { ...config, max_msgs_per_subject: historyIn(config), ...lifetime };
      },
      make: async () => (await manager.streams.add(wanted)).config,
    }),
  );
  const consumers = standingConsumers(options.space).map(({ stream, config }) =>
    consumerPiece(connection, manager, stream, config),
  );
  return [streams, consumers];
}

/**
 * The fields of the lease's bucket that count as wanted. If it has another lifetime, that is one difference, however many
 * fields follow from it, and none unless a lifetime was chosen.
 */
function leaseLifetime({ leaseTtlMs }: LayoutOptions, maxAge: number, wanted: StreamLayout): Partial<StreamLayout> {
  const { max_age, duplicate_window, subject_delete_marker_ttl } = wanted;
  if (maxAge === max_age) return {};
  return { duplicate_window, subject_delete_marker_ttl, ...(leaseTtlMs === undefined && { max_age }) };
}

function consumerPiece(
  connection: NatsConnection,
  manager: JetStreamManager,
  stream: string,
  wanted: ConsumerLayout,
): Piece {
  const name = wanted.durable_name;
  // A consumer that replaces a lost one starts where that one was.
  const { deliver_policy: _, ...compared } = wanted;
  return {
    what: `consumer ${name} on ${stream}`,
    wanted: compared,
    look: () => unless([STREAM_NOT_FOUND], () => consumerConfig(connection, manager, stream, name)),
    make: async () => (await manager.consumers.add(stream, wanted)).config,
  };
}

/** Undefined if the stream has no such consumer. */
export function consumerConfig(
  connection: NatsConnection,
  { consumers }: JetStreamManager,
  stream: string,
  name: string,
): Promise<object | undefined> {
  const ask = () => unless([CONSUMER_NOT_FOUND], async () => (await consumers.info(stream, name)).config);
  return askOfConsumer(connection, ask, (config) => config === undefined);
}

async function look(
  pieces: readonly Piece[],
): Promise<
  | { kind: 'read'; missing: Piece[]; differences: Difference[]; outdated: Difference[] }
  | { kind: 'failed'; what: string; failure: DriverFailure }
> {
  const seen = await Promise.all(pieces.map((piece) => attempt(piece, () => piece.look())));
  const missing: Piece[] = [];
  const differences: Difference[] = [];
  for (const { piece, result } of seen) {
    if ('failure' in result && piece.mayBeSilent) continue;
    if ('failure' in result) return { kind: 'failed', what: piece.what, failure: result.failure };
    if (result.config === undefined) missing.push(piece);
    else differences.push(...differencesOf(piece.what, result.config, piece.wanted));
  }
  return {
    kind: 'read',
    missing,
    differences: differences.filter((each) => !isOutdated(each)),
    outdated: differences.filter((each) => isOutdated(each) && !(isQuotaStart(each) && each.have !== undefined)),
  };
}

/** Compares all pieces, then creates the missing ones in parallel. */
async function settle(pieces: readonly Piece[], created: string[]): Promise<ProvisionOutcome> {
  const seen = await look(pieces);
  if (seen.kind === 'failed') return { ...seen, created };
  const { missing, differences } = seen;
  if (differences.length > 0) return { kind: 'differs', differences };
  const made = await Promise.all(missing.map((piece) => attempt(piece, () => piece.make())));
  const failed = made.find(({ result }) => 'failure' in result);
  created.push(...made.filter(({ result }) => 'config' in result).map(({ piece }) => piece.what));
  if (failed !== undefined && 'failure' in failed.result) {
    return { kind: 'failed', what: failed.piece.what, failure: failed.result.failure, created };
  }
  return { kind: 'ready', created };
}

type Result = { config: object | undefined } | { failure: DriverFailure };

async function attempt(
  piece: Piece,
  work: () => Promise<object | undefined>,
): Promise<{ piece: Piece; result: Result }> {
  try {
    return { piece, result: { config: await work() } };
  } catch (error) {
    return { piece, result: { failure: parseDriverError(error) } };
  }
}

/** The result of `work`, or undefined if JetStream refused it with one of these codes. */
export async function unless<T>(codes: readonly number[], work: () => Promise<T>): Promise<T | undefined> {
  try {
    return await work();
  } catch (error) {
    const failure = parseDriverError(error);
    if (failure.kind === 'refused' && codes.includes(failure.code)) return undefined;
    throw error;
  }
}
