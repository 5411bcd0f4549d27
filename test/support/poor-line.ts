/** A loopback proxy that is a poor line: each direction has a rate and a delay, and holds the sender back like a full link. */
import { once } from 'node:events';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';

const SLICES_PER_SECOND = 20;

export class PoorLine {
  bytesPerSecond = Number.POSITIVE_INFINITY;
  /** One way. */
  delayMs = 0;
  /** Whether all that clients send is lost, while the broker still reaches them. */
  isDeadOutwards = false;
  /** How many connections it has accepted. */
  accepted = 0;
  url = '';
  readonly #sockets: Socket[] = [];
  readonly #server = createServer({ noDelay: true });

  /** @param url Of a broker on this machine. */
  static async to(url: string): Promise<PoorLine> {
    const line = new PoorLine();
    line.#server.on('connection', (client) => line.#join(client, Number(new URL(url).port)));
    await once(line.#server.listen(0, '127.0.0.1'), 'listening');
    line.url = `nats://127.0.0.1:${(line.#server.address() as AddressInfo).port}`;
    return line;
  }

  #join(client: Socket, port: number): void {
    const broker = createConnection({ port, host: '127.0.0.1', noDelay: true });
    this.accepted++;
    this.#sockets.push(client, broker);
    const end = (): void => {
      client.destroy();
      broker.destroy();
    };
    Promise.race([this.#carry(client, broker, () => this.isDeadOutwards), this.#carry(broker, client)]).then(end, end);
  }

  async #carry(from: Socket, to: Socket, isLost = () => false): Promise<void> {
    let written = Promise.resolve();
    for await (let rest of from) {
      while (rest.length > 0 && to.writable && !isLost()) {
        const slice = rest.subarray(0, this.bytesPerSecond / SLICES_PER_SECOND);
        rest = rest.subarray(slice.length);
        await pause((1_000 * slice.length) / this.bytesPerSecond);
        written = Promise.all([written, pause(this.delayMs)]).then(() => void (to.writable && to.write(slice)));
      }
    }
    await written;
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
  }
}
