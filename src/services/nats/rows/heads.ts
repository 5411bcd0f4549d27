/**
 * What a connection knows of the head rows. There is one for every name that an agent ever had, so they are listed once;
 * after that, each question first reads the heads that anybody has written since the last one.
 */
import { jetstreamManager, type StreamAPI } from '@nats-io/jetstream';
import type { NatsConnection } from '@nats-io/nats-core';
import { nameOf } from '../../../domain/client/agent-names.ts';
import { headKey, headSchema, type LifecycleHead } from '../../../domain/manager/auth-rows.ts';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { bucketStream, buckets, keySubject } from '../../../domain/wire/subjects.ts';
import { type DriverFailure, parseDriverError } from '../connection/driver-errors.ts';
import { patient } from '../connection/patient.ts';
import { isLeaderless } from '../streams/leaderless.ts';
import { listKeys, readGuardedRow } from './rows.ts';

type Failed = { kind: 'failed'; failure: DriverFailure };

export interface HeadsAddress {
  /** With the permissions of a manager. */
  readonly connection: NatsConnection;
  readonly space: string;
}

/** The heads up to a sequence of their stream. */
interface View {
  readonly kind: 'view';
  /** When the stream was created. A rebuilt one has other sequences. */
  readonly created: string;
  seq: number;
  /** Principals by their mention name, except `local.<mention name>`, which most are. */
  readonly spellings: Map<string, Set<string>>;
  /** The principals that are not known to be retired. `head` is undefined until it has been read. */
  readonly open: Map<string, { head: LifecycleHead | undefined }>;
}

const EVERY_HEAD = headKey('*.*');
const READ_CONCURRENCY = 64;
/** So many writes behind, which is a few hundred agents, a new listing is quicker than reading on. */
const MOST_BEHIND = 5_000;

const views = new WeakMap<NatsConnection, View>();

/** The principals, of any owner and in any case, that may have a head with this name. Waits for an election. */
export async function namesakes(
  at: HeadsAddress,
  name: string,
): Promise<{ kind: 'listed'; principals: string[] } | Failed> {
  const view = await currentView(at, patient(at.connection));
  if (view.kind === 'failed') return view;
  return { kind: 'listed', principals: [`local.${nameOf(name)}`, ...(view.spellings.get(nameOf(name)) ?? [])] };
}

/** The heads that are not retired, by principal; undefined for one that cannot be read. */
export async function livingHeads(
  at: HeadsAddress,
): Promise<{ kind: 'listed'; heads: Map<string, LifecycleHead | undefined> } | Failed> {
  const { connection, space } = at;
  const view = await currentView(at, connection);
  if (view.kind === 'failed') return view;
  const read = async (principal: string): Promise<Failed | undefined> => {
    const before = view.open.get(principal);
    const row = await readGuardedRow({ connection, bucket: buckets(space).auth, key: headKey(principal) });
    // A damaged row must not hide the others.
    if (row.kind === 'failed') return row.failure.kind === 'refused' ? undefined : row;
    if (before === undefined || view.open.get(principal) !== before) return undefined;
    if (row.kind === 'found') enter(view, principal, row.data);
    else view.open.delete(principal);
    return undefined;
  };
  const unread = [...view.open].filter(([, { head }]) => head === undefined).map(([principal]) => principal);
  for (let from = 0; from < unread.length; from += READ_CONCURRENCY) {
    const failures = await Promise.all(unread.slice(from, from + READ_CONCURRENCY).map(read));
    const failed = failures.find((each) => each !== undefined);
    if (failed !== undefined) return failed;
  }
  return { kind: 'listed', heads: new Map([...view.open].map(([principal, { head }]) => [principal, head])) };
}

export const retiringAmong = (
  heads: ReadonlyMap<string, LifecycleHead | undefined>,
): { principal: string; uid: string }[] =>
  [...heads].flatMap(([principal, head]) =>
    head?.state === 'retiring' ? [{ principal, uid: head.lifecycleUid }] : [],
  );

/** @param connection Carries the requests. */
async function currentView(at: HeadsAddress, connection: NatsConnection): Promise<View | Failed> {
  const bucket = buckets(at.space).auth;
  let view = views.get(at.connection);
  const known = view?.seq ?? 0;
  try {
    const { streams } = await jetstreamManager(connection, { checkAPI: false });
    const info = await streams.info(bucketStream(bucket));
    if (isLeaderless(info)) return { kind: 'failed', failure: { kind: 'no-responders', subject: bucket } };
    const last = info.state.last_seq;
    if (view === undefined || view.created !== info.created || last < known || last > known + MOST_BEHIND) {
      const listed = await listKeys({ connection, bucket, filter: EVERY_HEAD });
      if (listed.kind === 'failed') return listed;
      view = { kind: 'view', created: info.created, seq: last, spellings: new Map(), open: new Map() };
      for (const key of listed.keys) enter(view, key.slice(headKey('').length));
      views.set(at.connection, view);
    } else if (last > known) {
      await readOn(view, streams, bucket);
      view.seq = Math.max(view.seq, last);
    }
    return view;
  } catch (error) {
    return { kind: 'failed', failure: parseDriverError(error) };
  }
}

/** Reads to the very end, because a head that is written again moves there. Several calls may do that at once. */
async function readOn(view: View, streams: StreamAPI, bucket: string): Promise<void> {
  for (;;) {
    const query = { seq: view.seq + 1, next_by_subj: keySubject(bucket, EVERY_HEAD) };
    const next = await streams.getMessage(bucketStream(bucket), query);
    if (next === null) return;
    if (next.seq <= view.seq) continue;
    view.seq = next.seq;
    enter(view, next.subject.slice(keySubject(bucket, headKey('')).length), next.data);
  }
}

function enter({ spellings, open }: View, principal: string, row?: Uint8Array): void {
  const name = nameOf(principal);
  if (principal !== `local.${name}`) spellings.set(name, (spellings.get(name) ?? new Set<string>()).add(principal));
  const head = row && shaped(headSchema, readJson(row));
  if (head?.state === 'retired') open.delete(principal);
  else open.set(principal, { head });
}
