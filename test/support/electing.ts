/** A proxy that makes a single server look like a cluster in which every stream has an election. */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';

const UNAVAILABLE = JSON.stringify({ error: { code: 503, err_code: 10008, description: 'temporarily unavailable' } });
const UNPLACED = JSON.stringify({
  error: { code: 400, err_code: 10005, description: 'no suitable peers for placement, peer offline' },
});
const NO_RESPONDERS = 'NATS/1.0 503\r\n\r\n';

/** Calls `take` with each operation of the protocol: the words of its line, and all its bytes. */
function eachOperation(socket, take) {
  let rest = Buffer.alloc(0);
  socket.on('data', (chunk) => {
    rest = Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf('\r\n'); end >= 0; end = rest.indexOf('\r\n')) {
      const words = rest.toString('utf8', 0, end).trim().split(' ');
      const size = end + 2 + (/^H?(PUB|MSG)$/.test(words[0]) ? Number(words.at(-1)) + 2 : 0);
      if (rest.length < size) return;
      take(words, rest.subarray(0, size));
      rest = rest.subarray(size);
    }
  });
}

/**
 * While `isOn`, a connection's first request on each subject of JetStream is turned away, and listed in `refused`.
 * The second request to create a stream is turned away too, as by a leader that has not heard from every node yet.
 * @param names Those of the connections that are troubled.
 */
export async function startElecting(port: number, names: readonly string[]) {
  const proxy = { url: '', isOn: true, refused: [], close: () => void server.close() };
  const server = createServer((client) => {
    const broker = connect(port, '127.0.0.1');
    for (const [one, other] of [
      [client, broker],
      [broker, client],
    ]) {
      one.setNoDelay();
      one.on('error', () => {}).on('close', () => other.end());
    }
    const [seen, sids] = [new Map(), new Map()];
    let isTroubled = false;
    eachOperation(broker, ([operation], bytes) =>
      client.write(operation === 'INFO' ? String(bytes).replace('{', '{"cluster":"electing",') : bytes),
    );
    eachOperation(client, ([operation, subject = '', reply = ''], bytes) => {
      if (operation === 'CONNECT') isTroubled = names.includes(JSON.parse(String(bytes).slice(operation.length)).name);
      if (operation === 'SUB') sids.set(subject, reply);
      const sid = sids.get(reply) ?? sids.get(reply.replace(/[^.]*$/, '*'));
      const isRequest = /^H?PUB$/.test(operation) && /^\$(JS\.API|KV)\./.test(subject) && sid !== undefined;
      const refusals = subject.startsWith('$JS.API.STREAM.CREATE.') ? [UNAVAILABLE, UNPLACED] : [UNAVAILABLE];
      const count = seen.get(subject) ?? 0;
      const refusal = refusals[count];
      if (!proxy.isOn || !isTroubled || !isRequest || refusal === undefined) return broker.write(bytes);
      seen.set(subject, count + 1);
      proxy.refused.push(subject);
      client.write(
        /^\$(KV|JS\.API\.DIRECT)\./.test(subject)
          ? `HMSG ${reply} ${sid} ${NO_RESPONDERS.length} ${NO_RESPONDERS.length}\r\n${NO_RESPONDERS}\r\n`
          : `MSG ${reply} ${sid} ${refusal.length}\r\n${refusal}\r\n`,
      );
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  proxy.url = `nats://127.0.0.1:${server.address().port}`;
  return proxy;
}
