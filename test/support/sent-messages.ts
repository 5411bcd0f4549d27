/** A way to a broker without TLS, on which the messages that clients send are counted by their kind. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';

/**
 * By `ping`, `pull`, `ack`, `row`, `other`, or the name of an operation of the daemon. A pull that has the broker look into
 * the stream also counts as a `look`.
 */
export type Sent = Record<string, number>;

export interface CountedWay {
  readonly url: string;
  /** What was sent since the last `reset`. */
  sent(): Sent;
  reset(): void;
  /** Keeps what the clients send from the broker, until the returned function is called. It is counted at once. */
  hold(): () => void;
  /** Takes no further connection. */
  close(): void;
}

/** A request to the daemon is counted by the line of its body, which names the operation. */
function kindOf(line: string): string | undefined {
  if (line === 'PING') return 'ping';
  if (line.includes('"no_wait":true,"expires"')) return 'look';
  const subject = /^H?PUB (\S+)/.exec(line)?.[1];
  if (subject === undefined) return /^\{"op":"(\w+)"/.exec(line)?.[1];
  if (subject.includes('.ctl.delivery.')) return undefined;
  if (subject.startsWith('$JS.API.CONSUMER.MSG.NEXT.')) return 'pull';
  if (subject.startsWith('$JS.API.DIRECT.GET.')) return 'row';
  return subject.startsWith('$JS.ACK.') ? 'ack' : 'other';
}

export async function countedWayTo(url: string): Promise<CountedWay> {
  const { hostname, port } = new URL(url);
  let sent: Sent = {};
  const toBroker = new Set<Socket>();
  const server = createServer({ noDelay: true }, (client) => {
    const broker = connect({ host: hostname, port: Number(port), noDelay: true });
    toBroker.add(broker);
    const cut = (): void => {
      toBroker.delete(broker);
      client.destroy();
      broker.destroy();
    };
    for (const socket of [client, broker]) socket.on('error', cut).on('close', cut);
    const lines = createInterface({ input: client }).on('error', cut);
    lines.on('line', (line) => {
      const kind = kindOf(line);
      if (kind !== undefined) sent[kind] = (sent[kind] ?? 0) + 1;
    });
    client.pipe(broker).pipe(client);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `nats://127.0.0.1:${(server.address() as AddressInfo).port}`,
    sent: () => ({ ...sent }),
    reset: () => {
      sent = {};
    },
    hold: () => {
      for (const socket of toBroker) socket.cork();
      return () => {
        for (const socket of toBroker) socket.uncork();
      };
    },
    close: () => void server.close(),
  };
}
