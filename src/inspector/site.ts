/**
 * A read-only HTTP server for this machine. It protects itself against other machines and other web pages:
 *
 *   - it listens only on 127.0.0.1, unless it is given another address;
 *   - on 127.0.0.1 it refuses a `Host` that is no loopback name, which stops DNS rebinding. Any port passes, because
 *     a tunnel such as `ssh -L` has its own;
 *   - it refuses an `Origin` other than the address at which it was reached, for requests and for WebSockets;
 *   - it refuses every method except GET and HEAD;
 *   - connections, headers and times are limited, so that a slow client cannot block others.
 */
import { createServer, type IncomingMessage, type Server, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { messageOf } from '../domain/errors/catalogue.ts';
import type { DoorFact } from '../machines/inspector/door.machine.ts';
import type { Stoppable } from '../services/ports.ts';

export interface Answer {
  readonly status: number;
  /** Content type of the body. Default: plain text. */
  readonly type?: string;
  readonly body: string | Uint8Array;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Site {
  /** Answers a request. Undefined means that the path does not exist. */
  answer(path: string): Answer | undefined | Promise<Answer | undefined>;
  /** Takes over the socket, or returns a refusal. */
  upgrade?(path: string, request: IncomingMessage, socket: Duplex, head: Buffer): Answer | undefined;
}

const LOOPBACK = '127.0.0.1';
const LOOPBACK_HOST = /^(?:127\.0\.0\.1|localhost|\[::1\])(?::\d{1,5})?$/i;
const MAX_SOCKETS = 64;
const HEADERS_MS = 5_000;
const IDLE_MS = 10_000;

const defaultHeaders: Readonly<Record<string, string>> = {
  'Cache-Control': 'no-store',
  'X-Content-Type-Options': 'nosniff',
  'Referrer-Policy': 'no-referrer',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'X-Frame-Options': 'DENY',
};

export const refusal = (status: number, why: string): Answer => ({ status, body: `${why}\n` });

/** Refuses a request that was not meant for this address, or comes from another page. */
function checkHostAndOrigin(request: IncomingMessage, port: number, isLocal: boolean): Answer | undefined {
  const { host = '', origin } = request.headers;
  const direct = [`${LOOPBACK}:${port}`, `localhost:${port}`];
  const isForwarded = LOOPBACK_HOST.test(host) && !direct.includes(host);
  // Through a tunnel, accept only the tunnel's own origin. On the browser's machine, another program may listen on our port.
  const ours = isForwarded ? [host] : direct;
  if (isLocal && !ours.includes(host)) return refusal(421, 'this port answers to its loopback address alone');
  if (origin !== undefined && !ours.some((name) => origin === `http://${name}`)) {
    return refusal(403, 'another page may not look in here');
  }
  return undefined;
}

/** Opens the port, and answers requests until it is stopped. Port 0 stands for any free one. */
export function openSite(of: {
  readonly host?: string;
  readonly port: number;
  readonly site: Site;
  readonly tell: (fact: DoorFact) => void;
  /** Called with the reason when a request was refused. */
  readonly refused: (why: string) => void;
}): Stoppable {
  const { site, tell, refused, host = LOOPBACK } = of;
  const sockets = new Set<Duplex>();
  let port = of.port;
  let stopped = false;

  const judge = (request: IncomingMessage): Answer | undefined => {
    if (request.method !== 'GET' && request.method !== 'HEAD') return refusal(405, 'here one may only look');
    return checkHostAndOrigin(request, port, host === LOOPBACK || host === 'localhost');
  };
  const noted = (answer: Answer): Answer => {
    if (answer.status === 403 || answer.status === 405 || answer.status === 421) refused(String(answer.body).trim());
    return answer;
  };

  const server: Server = createServer(
    { headersTimeout: HEADERS_MS, requestTimeout: HEADERS_MS },
    (request, response) => {
      const work = async (): Promise<Answer> => judge(request) ?? (await site.answer(pathOf(request))) ?? NOTHING;
      void work()
        .catch((error: unknown) => refusal(500, messageOf(error)))
        .then((answer) => {
          const { status, type = 'text/plain; charset=utf-8', body, headers = {} } = noted(answer);
          response.writeHead(status, { ...defaultHeaders, 'Content-Type': type, ...headers });
          response.end(request.method === 'HEAD' ? undefined : body);
        });
    },
  );
  server.maxConnections = MAX_SOCKETS;
  server.keepAliveTimeout = IDLE_MS;
  server.on('connection', (socket: Socket) => {
    sockets.add(socket);
    // Open connections must not keep the process running.
    socket.unref();
    socket.once('close', () => sockets.delete(socket));
  });
  server.on('upgrade', (request, socket, head) => {
    socket.on('error', () => {});
    const answer =
      judge(request) ?? (site.upgrade === undefined ? NOTHING : site.upgrade(pathOf(request), request, socket, head));
    if (answer !== undefined) refuseUpgrade(socket, noted(answer));
  });
  server.on('clientError', (_error, socket) => socket.destroy());
  server.on('error', (error: NodeJS.ErrnoException) => {
    if (stopped) return;
    const why = error.code ?? error.message;
    tell(server.listening ? { type: 'door.lost', why } : { type: 'door.refused', why });
  });
  // Without `exclusive`, all workers of `node:cluster` that ask for a free port get the same one.
  server.listen({ host, port: of.port, exclusive: of.port === 0 }, () => {
    const address = server.address();
    if (stopped || address === null || typeof address === 'string') return;
    port = address.port;
    tell({ type: 'door.opened', port });
  });
  server.unref();

  return {
    stop: () =>
      new Promise((resolve) => {
        stopped = true;
        server.close(() => resolve());
        for (const socket of sockets) socket.destroy();
      }),
  };
}

const NOTHING = refusal(404, 'there is nothing here');

const pathOf = (request: IncomingMessage): string => request.url ?? '/';

/** Answers a refused upgrade and closes the socket. */
function refuseUpgrade(socket: Duplex, { status, body }: Answer): void {
  const text = typeof body === 'string' ? body : '';
  socket.end(
    `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}\r\nConnection: close\r\nContent-Type: text/plain; charset=utf-8\r\n` +
      `Content-Length: ${Buffer.byteLength(text)}\r\n\r\n${text}`,
  );
}
