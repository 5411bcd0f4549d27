/** The client silently drops a message whose subscription has ended, although it has taken its time on the connection. */
import type { NatsConnection } from '@nats-io/nats-core';
import type { MsgArg, NatsConnectionImpl } from '@nats-io/nats-core/internal';

/** Calls the listener for every incoming message, also for those that the client drops. */
export function hearAllMessages(connection: NatsConnection, listener: (message: MsgArg) => void): void {
  const { protocol } = connection as NatsConnectionImpl;
  const process = protocol.processMsg.bind(protocol);
  protocol.processMsg = (message, data) => {
    listener(message);
    process(message, data);
  };
}
