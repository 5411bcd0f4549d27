/**
 * A request that fails like `connection.request`. That one also builds an error with its stack for every request that
 * succeeds, which is an eighth of a busy reader's processor time. The client's table of open requests is still used: it
 * routes replies, denials and the end of the connection.
 */
import { type Msg, type MsgHdrs, type NatsConnection, nuid, type Payload, TimeoutError } from '@nats-io/nats-core';
import type { NatsConnectionImpl } from '@nats-io/nats-core/internal';
import { isPatient } from './patient.ts';
import { endSpent } from './spent-subscriptions.ts';
import { TimeLimit } from './time-limit.ts';

export function request(
  connection: NatsConnection,
  subject: string,
  data: Payload | undefined,
  { timeout, headers }: { timeout: number; headers?: MsgHdrs },
): Promise<Msg> {
  if (connection.isClosed() || connection.isDraining()) return connection.request(subject);
  if (isPatient(connection)) return connection.request(subject, data, { timeout, ...(headers && { headers }) });
  const { protocol } = connection as NatsConnectionImpl;
  return new Promise((resolve, reject) => {
    const resolver = (error: unknown, reply?: Msg): void => {
      limit.clear();
      protocol.muxSubscriptions.cancel(open);
      if (error === null && reply !== undefined) resolve(reply);
      else reject(error);
    };
    const limit = new TimeLimit(connection, { ms: timeout, bytes: data?.length }, () => resolver(new TimeoutError()));
    const open = { token: nuid.next(), requestSubject: subject, received: 0, resolver, cancel: resolver };
    try {
      endSpent(connection);
      protocol.request(open);
      const reply = `${protocol.muxSubscriptions.baseInbox}${open.token}`;
      connection.publish(subject, data, headers === undefined ? { reply } : { reply, headers });
    } catch (error) {
      resolver(error);
    }
  });
}
