/**
 * Requests that no HTTP client makes, written to the socket of the in-process server as they are: each is refused, before
 * any token is looked at, and the server goes on.
 */
import { connect, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import type { Stage } from './support/stage.ts';

const MIB = 1024 * 1024;
const UPGRADE =
  'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==';
const PLAIN = 'Connection: close';

/** Writes that on a connection of its own and no more. Resolves when the server has closed it, with the status that it said. */
const statusOf = (url: string, text: string): Promise<number> =>
  new Promise((resolve, reject) => {
    const { hostname, port } = new URL(url);
    const socket = connect({ host: hostname, port: Number(port) });
    let heard = '';
    socket.on('data', (data) => {
      heard += String(data);
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(Number(/^HTTP\/1\.1 (\d+) /.exec(heard)?.[1])));
    socket.write(text);
  });

/** An upgrade that is refused, by a peer that keeps its own half of the connection open whatever it hears. */
const refusedHalfOpen = (url: string): Promise<Socket> =>
  new Promise((resolve, reject) => {
    const { hostname, port } = new URL(url);
    const socket = connect({ host: hostname, port: Number(port), allowHalfOpen: true });
    let heard = '';
    socket.on('data', (data) => {
      heard += String(data);
    });
    socket.on('error', reject);
    socket.on('end', () => (heard.startsWith('HTTP/1.1 401 ') ? resolve(socket) : reject(new Error(heard))));
    socket.write(`GET /v1/node/ws?token=nt_live_0 HTTP/1.1\r\nHost: hosted\r\n${UPGRADE}\r\n\r\n`);
  });

describe('the hosted server on Node.js', () => {
  let stage: Stage;
  beforeAll(async () => {
    stage = await openInProcess();
  });
  afterAll(() => stage?.close());
  const serves = async () => expect((await fetch(new URL('/health', stage.url))).status).toBe(200);

  it.each([
    ['the request path "//"', 'GET //'],
    ['a URL with credentials', 'GET http://ann:secret@hosted/v1/node/ws'],
    ['the unsupported method TRACE', 'TRACE /v1/node/ws'],
  ])(
    'the hosted server refuses %s with 400, with or without a WebSocket upgrade, and keeps serving',
    async (_, line) => {
      for (const headers of [UPGRADE, PLAIN])
        expect(await statusOf(stage.url, `${line} HTTP/1.1\r\nHost: hosted\r\n${headers}\r\n\r\n`)).toBe(400);
      await serves();
    },
  );

  it('the hosted server answers a WebSocket upgrade with 404 for a wrong path and 401 for a bad token, without awaiting a body', async () => {
    const upgrade = (line: string, more = '') =>
      statusOf(stage.url, `${line} HTTP/1.1\r\nHost: hosted\r\n${UPGRADE}${more}\r\n\r\n`);
    expect(await upgrade('GET /v1/agent')).toBe(404);
    expect(await upgrade('GET /v1/node/ws?token=nt_live_0')).toBe(401);
    expect(await upgrade('POST /v1/node/ws?token=nt_live_0', '\r\nContent-Length: 7')).toBe(401);
    await serves();
  });

  it('the hosted server closes the connection of a refused WebSocket upgrade, even if the peer keeps its side open', async () => {
    const socket = await refusedHalfOpen(stage.url);
    // Only a connection that is closed on both ways resets who still writes.
    await until(
      () => {
        socket.write('still here');
        return socket.destroyed;
      },
      () => ({ written: socket.bytesWritten }),
    );
  });

  it('the hosted server shuts down although a peer whose WebSocket upgrade was refused keeps its side open', async () => {
    const own = await openInProcess({ bounds: roomy });
    const socket = await refusedHalfOpen(own.url);
    await own.close();
    socket.destroy();
  });

  it('the hosted server answers 413 at the first byte above the body limit, without waiting for the end', async () => {
    const post = (header: string, body: string) =>
      statusOf(stage.url, `POST /v1/agents HTTP/1.1\r\nHost: hosted\r\n${PLAIN}\r\n${header}\r\n\r\n${body}`);
    const chunk = (bytes: number) => `${bytes.toString(16)}\r\n${'x'.repeat(bytes)}`;
    expect(await post('Transfer-Encoding: chunked', `${chunk(MIB)}\r\n0\r\n\r\n`)).toBe(401);
    expect(await post('Transfer-Encoding: chunked', chunk(MIB + 1))).toBe(413);
    expect(await post(`Content-Length: ${MIB + 1}`, '')).toBe(413);
    await serves();
  });
});

it('the hosted server keeps an idle connection for longer than proxies and pools do', async ({ onTestFinished }) => {
  const stage = await openInProcess();
  onTestFinished(() => stage.close());
  const { headers } = await fetch(`${stage.url}/health`);
  expect(Number(/timeout=(\d+)/.exec(headers.get('keep-alive'))[1])).toBeGreaterThan(90);
});
