/**
 * Makes the client close the socket of a dial that it has given up. By itself, it does so only with its next dial. So the socket
 * of the last one stays open while a frozen broker says nothing, and keeps the process alive. The socket of a TCP
 * handshake that gets no answer cannot be reached; the system ends that.
 */
import { NodeTransport } from '@nats-io/transport-node/lib/node_transport.js';

const { close } = NodeTransport.prototype;

/** Affects every connection of the process, because a first dial that fails leaves no connection to mend. */
export function closeAbandonedDials(): void {
  NodeTransport.prototype.close = function (this: NodeTransport, error?: Error): Promise<void> {
    if (!this.connected) this.discard();
    return close.call(this, error);
  };
}
