/** The client prints an exception of a subscription's callback on the console, and has no option to report it elsewhere. */
import type { NatsConnection } from '@nats-io/nats-core';
import type { NatsConnectionImpl } from '@nats-io/nats-core/internal';

/** Passes such an exception to the listener instead. The subscription goes on. */
export function hearCallbackFaults(connection: NatsConnection, listener: (thrown: unknown) => void): void {
  const { protocol } = connection as NatsConnectionImpl;
  protocol.guardedCallback = (subscription, error, message) => {
    try {
      subscription.callback(error, message);
    } catch (thrown) {
      listener(thrown);
    }
  };
}
