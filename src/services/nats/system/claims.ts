/** Reads the account JWTs that the broker has and pushes new ones, over a connection of the system account that may do nothing else. */
import { type NatsConnection, TimeoutError } from '@nats-io/nats-core';
import { z } from 'zod';
import { readJson } from '../../../domain/wire/message.ts';
import { type DriverFailure, parseDriverError } from '../connection/driver-errors.ts';

export type PushOutcome =
  /** The broker has the JWT and applies it to new connections at once. */
  | { kind: 'accepted' }
  | { kind: 'refused'; code: number; message: string }
  | { kind: 'failed'; failure: DriverFailure };

const answerSchema = z.union([
  z.object({ data: z.object({ code: z.number(), message: z.string().optional() }) }),
  z.object({ error: z.object({ code: z.number(), description: z.string().optional() }) }),
]);
const ACCEPTED = 200;
const TIMEOUT_MS = 5_000;

/** How long further nodes of a cluster get after the first answer. */
const SETTLE_MS = 250;

/**
 * The JWTs that the servers have of an account; an empty text for one that has none. A node that has just returned may be
 * behind, so all are asked. @throws the client's error if none answers.
 */
export async function lookUpAccount(connection: NatsConnection, account: string): Promise<string[]> {
  const { cluster, connect_urls: urls = [] } = connection.info ?? {};
  const expected = cluster === undefined ? 1 : urls.length > 1 ? urls.length : Number.POSITIVE_INFINITY;
  const found: string[] = [];
  try {
    const options = { strategy: 'stall', stall: SETTLE_MS, maxWait: TIMEOUT_MS } as const;
    for await (const reply of await connection.requestMany(`$SYS.REQ.ACCOUNT.${account}.CLAIMS.LOOKUP`, '', options)) {
      if (found.push(reply.string()) >= expected) break;
    }
  } catch (error) {
    // A server with its accounts in its configuration has nothing to tell, and refuses a push too.
    if (parseDriverError(error).kind === 'no-responders') return [];
    throw error;
  }
  if (found.length === 0) throw new TimeoutError();
  return found;
}

type Signed = { readonly accountJwt: string };

/** Pushes the accounts of a space: that of the plane first, because the other one imports from it. */
export async function pushAccounts(
  connection: NatsConnection,
  keys: Signed & { plane?: Signed },
): Promise<PushOutcome> {
  const first = keys.plane === undefined ? undefined : await push(connection, keys.plane);
  return first === undefined || first.kind === 'accepted' ? push(connection, keys) : first;
}

async function push(connection: NatsConnection, { accountJwt }: Signed): Promise<PushOutcome> {
  try {
    const reply = await connection.request('$SYS.REQ.CLAIMS.UPDATE', accountJwt, { timeout: TIMEOUT_MS });
    const answer = answerSchema.safeParse(readJson(reply.data));
    if (!answer.success) return { kind: 'refused', code: 0, message: 'the reply cannot be read' };
    if ('error' in answer.data) {
      const { code, description = '' } = answer.data.error;
      return { kind: 'refused', code, message: description };
    }
    const { code, message = '' } = answer.data.data;
    return code === ACCEPTED ? { kind: 'accepted' } : { kind: 'refused', code, message };
  } catch (error) {
    return { kind: 'failed', failure: parseDriverError(error) };
  }
}
