/** The client takes only the answer to one of its own periodic pings for a sign of life. */
import type { NatsConnection } from '@nats-io/nats-core';
import type { NatsConnectionImpl } from '@nats-io/nats-core/internal';

/** Has the effect of such an answer: the count towards `maxPingOut` begins anew. */
export const forgetOpenPings = (connection: NatsConnection): void =>
  (connection as NatsConnectionImpl).protocol.heartbeats._reset();
