/**
 * Finds streams that the server has stopped. When the disk refuses a write, nats-server stops the stream until the
 * server is restarted. Publishers are not told and stream info does not show it; only the server's health report does.
 * Asking for that writes nothing.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson, shaped } from '../../../domain/wire/message.ts';
import { whyOf } from '../connection/driver-errors.ts';

export interface StoppedStore {
  readonly store: string;
  readonly why: string;
}
export type StoreHealth =
  /** If `stopped` is empty, no write was refused since the server started. */
  | { readonly kind: 'told'; readonly stopped: readonly StoppedStore[] }
  | { readonly kind: 'unknown'; readonly why: string };

const healthSchema = z.object({
  server: z.object({ name: z.string().optional(), cluster: z.string().optional() }),
  data: z.object({
    status: z.string(),
    error: z.string().optional(),
    errors: z.array(z.object({ type: z.string(), stream: z.string().optional(), error: z.string() })).optional(),
  }),
});
/** The part of the server's message before the error of the operating system. */
const WRITE_ERROR = /^.* write error: (?:\w+ \S+: )?/;

/** The server gives the check of its listeners 1 ms. If it gets no processor in that time, it fails and names none. */
const NOT_CHECKED = /^failed to be ready for connections after 1ms:\s*$/;
const ATTEMPTS = 4;

interface HealthQuestion {
  /** Of the system account, with the permissions of the health profile. */
  readonly connection: NatsConnection;
  /** Its public key. */
  readonly account: string;
  readonly timeoutMs: number;
}

export async function askStoreHealth(asked: HealthQuestion): Promise<StoreHealth> {
  for (let attempt = 1; ; attempt++) {
    const health = await askOnce(asked);
    if (health.kind === 'told' || !NOT_CHECKED.test(health.why) || attempt === ATTEMPTS) return health;
  }
}

async function askOnce({ connection, account, timeoutMs }: HealthQuestion): Promise<StoreHealth> {
  try {
    const request = JSON.stringify({ account, details: true });
    const { cluster, connect_urls: urls } = connection.info ?? {};
    const nodes = cluster === undefined ? 1 : urls?.length;
    const reports: StoreHealth[] = [];
    for await (const { data } of await connection.requestMany('$SYS.REQ.SERVER.PING.HEALTHZ', request, {
      maxWait: timeoutMs,
    })) {
      if (reports.push(readHealth(readJson(data))) === nodes) break;
    }
    if (reports.length === 0) return { kind: 'unknown', why: 'no answer in time' };
    const stopped = reports.flatMap((report) => (report.kind === 'told' ? report.stopped : []));
    return (stopped.length === 0 && reports.find(({ kind }) => kind === 'unknown')) || { kind: 'told', stopped };
  } catch (error) {
    return { kind: 'unknown', why: whyOf(error) };
  }
}

/** Reads a server's health report. */
export function readHealth(reply: unknown): StoreHealth {
  const read = shaped(healthSchema, reply);
  if (read === undefined) return { kind: 'unknown', why: 'the reply of the broker is invalid' };
  const { server, data } = read;
  const isNode = server.cluster !== undefined;
  // A node also reports replicas that are behind or elect a leader. `askNodes` tells of those.
  const errors = (data.errors ?? []).filter(
    ({ type, error }) => !isNode || !['STREAM', 'CONSUMER'].includes(type) || WRITE_ERROR.test(error),
  );
  const where = isNode && server.name !== undefined ? ` on ${server.name}` : '';
  const stopped = errors.flatMap(({ type, stream, error }) =>
    type === 'STREAM' && stream !== undefined ? [{ store: stream, why: error.replace(WRITE_ERROR, '') + where }] : [],
  );
  if (stopped.length > 0) return { kind: 'told', stopped };
  // The server also reports an error for an account that has no store yet.
  if (data.status !== 'ok' && (errors.length > 0 || !data.errors?.length))
    return { kind: 'unknown', why: errors[0]?.error ?? data.error ?? `the broker says "${data.status}"` };
  return { kind: 'told', stopped };
}
