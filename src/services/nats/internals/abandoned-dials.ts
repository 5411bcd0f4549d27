/**
 * The client closes the socket of a dial that it has given up only with its next dial. So the socket of the last one stays
 * open while a frozen broker says nothing, and keeps the process alive. The socket of a TCP handshake that gets no answer
 * cannot be reached; the system ends that.
 */
import type { NodeConnectionOptions } from '@nats-io/transport-node';
import { NodeTransport } from '@nats-io/transport-node/lib/node_transport.js';

/** The option that marks our dials. The client passes on options that it does not know, but no symbols. */
export const MARK = 'plane3';

const { close } = NodeTransport.prototype;

// A first dial that fails leaves no connection to mend, so the prototype has to look for the mark.
NodeTransport.prototype.close = function (this: NodeTransport, error?: Error): Promise<void> {
  if (!this.connected && MARK in Object(this.options)) this.discard();
  return close.call(this, error);
};

/** Marks the options of a connection whose abandoned dials are to be closed at once. */
export const closingAbandonedDials = (options: NodeConnectionOptions): NodeConnectionOptions & { [MARK]: true } => ({
  ...options,
  [MARK]: true,
});
