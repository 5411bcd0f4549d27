/** Pushes new account JWTs to the broker, over a connection of the system account that may do nothing else. */
import type { NatsConnection } from '@nats-io/nats-core';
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
