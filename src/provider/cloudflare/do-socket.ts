/** A registry socket on a hibernatable WebSocket. Its record is the socket's attachment, which survives hibernation. */
import type { NodeSocket, SocketRecord } from '../registry/ports.ts';

export function objectSocket(socket: WebSocket): NodeSocket {
  return {
    get isOpen() {
      return socket.readyState === WebSocket.OPEN;
    },
    send(text) {
      try {
        socket.send(text);
        return true;
      } catch {
        return false;
      }
    },
    close(code, reason) {
      try {
        socket.close(code, reason);
      } catch {
        // Already closed.
      }
    },
    readRecord: () => (socket.deserializeAttachment() as SocketRecord | null) ?? undefined,
    writeRecord: (record) => socket.serializeAttachment(record),
  };
}
