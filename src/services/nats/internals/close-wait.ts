/** The client's `close()` waits up to 2 s until the socket has taken all that was written. A dead connection never does. */
import type { NatsConnection } from '@nats-io/nats-core';
import type { NatsConnectionImpl } from '@nats-io/nats-core/internal';

/** Ends that wait at once. A caller that needs its last messages to arrive flushes first. */
export function closeWithoutWait(connection: NatsConnection): NatsConnection {
  (connection as NatsConnectionImpl).protocol.closeTimeout = 0;
  return connection;
}
