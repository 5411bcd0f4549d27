/**
 * Makes the client send from Node's pool of buffers. By itself, it allocates memory outside the heap for every line, every text
 * and every write, and makes a promise for each write that nobody awaits. What is sent, and when, stays the same.
 */
import type { Socket } from 'node:net';
import type { NatsConnection } from '@nats-io/nats-core';
import type { NatsConnectionImpl } from '@nats-io/nats-core/internal';

const pooled = <T>(data: string | T): Buffer | T => (typeof data === 'string' ? Buffer.from(data) : data);

/** Affects this connection only, also after a reconnect. */
export function poolWrites(connection: NatsConnection): NatsConnection {
  const { protocol } = connection as NatsConnectionImpl;
  const { outbound, publish, sendCommand } = protocol;
  protocol.publish = (subject, payload, options) => publish.call(protocol, subject, pooled(payload), options);
  protocol.sendCommand = (line, ...payloads) => sendCommand.call(protocol, pooled(line), ...payloads);
  const flushPending = (): void => {
    if (!protocol.infoReceived || !protocol.connected || outbound.size() === 0) return;
    const bytes = Buffer.concat(outbound.buffers, outbound.size());
    outbound.reset();
    const { socket, isClosed } = protocol.transport as { socket?: Socket; isClosed: boolean };
    // A write that fails closes the socket, which the client notices.
    if (!isClosed) socket?.write(bytes);
  };
  Object.assign(protocol, { flushPending });
  return connection;
}
