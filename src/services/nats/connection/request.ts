/**
 * Sends a request. It throws the same errors as `connection.request`, but its timeout is a `TimeLimit`, which allows
 * for a slow network. The exception is a connection that retries requests during a cluster's elections (`patient.ts`),
 * which has time limits of its own.
 */
import { type Msg, type MsgHdrs, type NatsConnection, type Payload, TimeoutError } from '@nats-io/nats-core';
import { openRequest } from '../internals/open-requests.ts';
import type { PlaceInOrder } from './answer-order.ts';
import { bandwidthOf } from './bandwidth.ts';
import { isPatient } from './patient.ts';
import { TimeLimit } from './time-limit.ts';

export function request(
  connection: NatsConnection,
  subject: string,
  data: Payload | undefined,
  { timeout, headers, place }: { timeout: number; headers?: MsgHdrs; place?: PlaceInOrder | undefined },
): Promise<Msg> {
  if (connection.isClosed() || connection.isDraining()) return connection.request(subject);
  if (isPatient(connection)) return connection.request(subject, data, { timeout, ...(headers && { headers }) });
  return new Promise((resolve, reject) => {
    const settle = (error: unknown, answer?: Msg): void => {
      limit.clear();
      remove();
      if (error === null && answer !== undefined) {
        place?.answered();
        resolve(answer);
      } else reject(error);
    };
    const { reply, remove } = openRequest(connection, subject, settle);
    const limit = new TimeLimit(connection, { ms: timeout, bytes: data?.length, place }, () =>
      settle(new TimeoutError()),
    );
    try {
      connection.publish(subject, data, headers === undefined ? { reply } : { reply, headers });
      bandwidthOf(connection)?.sent(data?.length ?? 0);
    } catch (error) {
      settle(error);
    }
  });
}
