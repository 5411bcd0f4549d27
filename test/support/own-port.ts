/**
 * A port that stays free while its broker is down. The kernel may give one of its ephemeral ports to any other test meanwhile,
 * so each of Vitest's workers has a range below those.
 */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';

const PORTS = 500;
const FIRST = 10_000 + (Number(process.env.VITEST_POOL_ID ?? 0) % 8) * PORTS;

let turn = randomInt(PORTS);

export async function ownPort(): Promise<number> {
  for (let tries = 0; tries < PORTS; tries++) {
    const port = FIRST + (turn++ % PORTS);
    const server = createServer().listen(port, '127.0.0.1');
    try {
      await once(server, 'listening');
    } catch {
      continue;
    }
    await server[Symbol.asyncDispose]();
    return port;
  }
  throw new Error(`no port from ${FIRST} to ${FIRST + PORTS - 1} is free`);
}
