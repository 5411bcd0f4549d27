/** Sends a join request on the rail, as an agent does. */
import type { NatsConnection } from '@nats-io/nats-core';
import { railSubject } from '../src/domain/wire/subjects.ts';
import { requestOnRail } from '../src/services/nats/rails/rail-client.ts';

export async function railJoin(
  connection: NatsConnection,
  space: string,
  principal: string,
  channel: string,
): Promise<void> {
  const subject = railSubject(space, 'delivery', principal);
  const request = { subject, principal, op: 'durableJoin', args: { channel }, timeoutMs: 10_000 };
  const reply = await requestOnRail({ connection, ...request });
  const { ok, data } = reply.json<{ ok: boolean; data?: { durable: boolean } }>();
  if (!ok || data?.durable !== true) throw new Error(`the bench could not join: ${reply.string()}`);
}
