/**
 * The in-process server of the provider plane: the HTTP API and the nodes' WebSockets on `node:http` and `ws`, with the
 * registries and the database in the same process.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { closeCodes } from '../../domain/provider/codes.ts';
import type { Journal } from '../../services/ports.ts';
import type { Engine } from '../engine/engine.ts';
import { BODY_BYTES, fault, Refused, tooLarge } from '../http/answers.ts';
import { nodeCaller } from '../http/callers.ts';
import type { Api } from '../http/exchange.ts';
import { Health } from '../http/health.ts';
import { answer, guarded, SOCKET_PATH } from '../http/routes.ts';
import type { Registries } from './registries.ts';
import { wsSocket } from './ws-socket.ts';

export interface Listening {
  readonly url: string;
  /** Closes every socket with a reason, records the departures and ends. */
  stop(): Promise<void>;
  /** Ends at once and cuts all connections without notice. */
  cut(): Promise<void>;
}

/**
 * A request fails if it is sent on an idle connection just as the server closes that. So the client has to close first, which
 * nginx does after at most 75 s, and the pools of Go and reqwest after 90 s.
 */
const KEEP_ALIVE_MS = 100_000;

export async function listen(
  engine: Engine,
  registries: Registries,
  { host, port, journal }: { host: string; port: number; journal: Journal },
): Promise<Listening> {
  const api: Api = { engine, dispatcher: registries, health: new Health(journal), journal };
  const sockets = new WebSocketServer({
    noServer: true,
    perMessageDeflate: false,
    // Above our own limit, so that the registry itself detects a frame that is too big and closes with code 1009.
    maxPayload: engine.limits.frameBytes * 4,
  });
  const server = createServer({ keepAliveTimeout: KEEP_ALIVE_MS }, (incoming, outgoing) => {
    void serve(api, incoming, outgoing);
  });
  // Node's HTTP server no longer tracks a connection once it asks for an upgrade, so we do.
  const upgrades = new Set<Duplex>();
  server.on('upgrade', (incoming, stream, head) => {
    upgrades.add(stream);
    stream.once('close', () => upgrades.delete(stream));
    // A failure after the handshake only costs this connection.
    upgrade(api, registries, sockets, { incoming, stream, head }).catch(() => stream.destroy());
  });
  await new Promise<void>((resolve, reject) => {
    server.once('error', ({ code, message }: NodeJS.ErrnoException) =>
      reject(new Plane3Error('hosted.listen', { host, port, reason: code ?? message })),
    );
    server.listen({ host, port, exclusive: port === 0 }, resolve);
  });
  const { port: taken } = server.address() as AddressInfo;
  return {
    url: `http://${host}:${taken}`,
    cut: () => cut(server, upgrades),
    async stop() {
      await registries.stop();
      await cut(server, upgrades);
    },
  };
}

async function serve(api: Api, incoming: IncomingMessage, outgoing: ServerResponse): Promise<void> {
  const response = await guarded(api.health, async () => answer(api, requestOf(incoming, await collected(incoming))));
  // Do not wait for the rest of a body that was not read to its end.
  if (!incoming.complete) outgoing.setHeader('connection', 'close');
  outgoing.writeHead(response.status, Object.fromEntries(response.headers));
  outgoing.end(await response.text());
}

/**
 * Reads a body up to the size limit, because the sender has not shown a token yet.
 * @throws Refused 413 as soon as the body exceeds the limit; 400 if the sender leaves before its end.
 */
async function collected(incoming: IncomingMessage): Promise<Buffer> {
  if (Number(incoming.headers['content-length'] ?? 0) > BODY_BYTES) throw tooLarge();
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    // Keep the connection open: the refusal must still be written to it.
    for await (const chunk of incoming.iterator({ destroyOnReturn: false })) {
      bytes += (chunk as Buffer).length;
      if (bytes > BODY_BYTES) break;
      chunks.push(chunk as Buffer);
    }
  } catch {
    throw new Refused(400, 'invalid_request', 'the body is incomplete');
  }
  if (bytes > BODY_BYTES) throw tooLarge();
  return Buffer.concat(chunks);
}

/** @throws Refused 400 for a method or URL that Node's parser accepts but the Fetch API does not. */
function requestOf({ method = 'GET', url = '/', headers }: IncomingMessage, body?: Buffer): Request {
  const hasBody = body !== undefined && method !== 'GET' && method !== 'HEAD';
  try {
    return new Request(new URL(url, 'http://hosted'), {
      method,
      headers: Object.entries(headers).flatMap(([key, value]) =>
        value === undefined ? [] : [[key, String(value)] as [string, string]],
      ),
      ...(hasBody ? { body } : {}),
    });
  } catch {
    throw new Refused(400, 'invalid_request', 'the method or the URL of the request is not valid');
  }
}

/** Refuses an invalid request, such as one with a bad token, before the upgrade. A body is not read. */
async function upgrade(
  { engine, health }: Api,
  registries: Registries,
  sockets: WebSocketServer,
  { incoming, stream, head }: { incoming: IncomingMessage; stream: Duplex; head: Buffer },
): Promise<void> {
  stream.on('error', () => stream.destroy());
  let caller: Awaited<ReturnType<typeof nodeCaller>> | undefined;
  const refusal = await guarded(health, async () => {
    const request = requestOf(incoming);
    if (new URL(request.url).pathname !== SOCKET_PATH) return fault(404, 'not_found', 'there is nothing at this path');
    caller = await nodeCaller(engine, request);
    return new Response();
  });
  if (caller === undefined) return refuse(stream, refusal, engine.limits.unboundMs);
  const { workspace, node } = caller;
  sockets.handleUpgrade(incoming, stream, head, (socket) => {
    attach(registries, workspace, node, socket);
    void checkAgain(engine, requestOf(incoming), socket);
  });
}

/**
 * Closes a registered socket if its token is no longer valid. A rotation closes only the sockets that are registered, so
 * it misses one that is just connecting. No frame is read meanwhile.
 */
async function checkAgain(engine: Engine, request: Request, socket: WebSocket): Promise<void> {
  socket.pause();
  try {
    await nodeCaller(engine, request);
  } catch (error) {
    if (error instanceof Refused) socket.close(closeCodes.revoked, 'revoked');
    else socket.terminate();
  }
  socket.resume();
}

/**
 * Answers and closes. It keeps reading and discarding until the peer closes too, because the answer could be lost if we
 * closed at once.
 * @param withinMs after this many milliseconds the connection is destroyed in any case: a peer could keep its half open
 * forever
 */
async function refuse(stream: Duplex, response: Response, withinMs: number): Promise<void> {
  const body = await response.text();
  const late = setTimeout(() => stream.destroy(), withinMs);
  stream.once('close', () => clearTimeout(late));
  stream.resume();
  stream.end(
    `HTTP/1.1 ${response.status} Refused\r\nContent-Type: application/json\r\nConnection: close\r\n` +
      `Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  );
}

function attach(registries: Registries, workspace: string, node: string, socket: WebSocket): void {
  const { registry, sockets, undertake } = registries.of(workspace, node);
  const attached = wsSocket(socket);
  sockets.add(attached);
  registry.opened(attached);
  socket.on('message', (data, isBinary) => {
    const heard = registry.received(attached, isBinary ? data : data.toString());
    // If the registry cannot store the node's state, only this connection is lost.
    heard.catch(() => socket.terminate());
    undertake(heard);
  });
  socket.on('error', () => socket.terminate());
  socket.on('close', () => {
    sockets.delete(attached);
    undertake(registry.closed(attached));
  });
}

/** Ends every connection: sockets, pending or refused upgrades, and requests. */
async function cut(server: Server, upgrades: ReadonlySet<Duplex>): Promise<void> {
  const closed = new Promise<void>((resolve) => {
    server.close(() => resolve());
  });
  for (const stream of upgrades) stream.destroy();
  server.closeAllConnections();
  await closed;
}
