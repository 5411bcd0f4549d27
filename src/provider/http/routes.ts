/**
 * Routes of the provider plane's HTTP API. They use the Fetch API, so Node and the Cloudflare Worker share them.
 * Unknown paths get 404, the socket's path without an upgrade 426, and a database failure 503, after which the client
 * may retry.
 */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { dialectOfRequest } from '../dialect/dialect.ts';
import { viewsOf } from '../dialect/views.ts';
import {
  getAgent,
  getAgents,
  getSelf,
  patchAgent,
  postAgents,
  postRelease,
  postRotateToken,
  postSkip,
  postTakeover,
  postUndeliverable,
} from './agents.ts';
import { fault, ok, Refused } from './answers.ts';
import { getChannels, getMembers, postChannels, postJoin, postLeave, postMute } from './channels.ts';
import type { Api, Exchange } from './exchange.ts';
import type { Health } from './health.ts';
import { postDirect, postMessages } from './messages.ts';
import { deleteNode, getNodes, getWorkspace, postNodeAgents, postNodes, postNodeToken } from './nodes.ts';

type Handler = (exchange: Exchange) => Promise<Response>;

const table: readonly (readonly [method: string, path: RegExp, handler: Handler])[] = [
  ['GET', /^\/v1\/agents$/, getAgents],
  ['POST', /^\/v1\/agents$/, postAgents],
  ['POST', /^\/v1\/agents\/release$/, postRelease],
  ['GET', /^\/v1\/agents\/([^/]+)$/, getAgent],
  ['PATCH', /^\/v1\/agents\/([^/]+)$/, patchAgent],
  ['POST', /^\/v1\/agents\/([^/]+)\/takeover$/, postTakeover],
  ['POST', /^\/v1\/agents\/([^/]+)\/rotate-token$/, postRotateToken],
  ['POST', /^\/v1\/agents\/([^/]+)\/skip$/, postSkip],
  ['POST', /^\/v1\/agents\/([^/]+)\/undeliverable$/, postUndeliverable],
  ['GET', /^\/v1\/agent$/, getSelf],
  ['GET', /^\/v1\/nodes$/, getNodes],
  ['POST', /^\/v1\/nodes$/, postNodes],
  ['POST', /^\/v1\/nodes\/([^/]+)\/agents$/, postNodeAgents],
  ['POST', /^\/v1\/nodes\/([^/]+)\/rotate-token$/, postNodeToken],
  ['DELETE', /^\/v1\/nodes\/([^/]+)$/, deleteNode],
  ['GET', /^\/v1\/channels$/, getChannels],
  ['POST', /^\/v1\/channels$/, postChannels],
  ['POST', /^\/v1\/channels\/([^/]+)\/join$/, postJoin],
  ['POST', /^\/v1\/channels\/([^/]+)\/leave$/, postLeave],
  ['POST', /^\/v1\/channels\/([^/]+)\/mute$/, postMute],
  ['GET', /^\/v1\/channels\/([^/]+)\/members$/, getMembers],
  ['POST', /^\/v1\/channels\/([^/]+)\/messages$/, postMessages],
  ['POST', /^\/v1\/dm$/, postDirect],
  ['GET', /^\/v1\/workspace$/, getWorkspace],
  ['GET', /^\/health$/, ({ engine, health }) => health.check(engine).then(() => ok({ status: 'ok' }))],
];

export const SOCKET_PATH = '/v1/node/ws';

export async function answer(api: Api, request: Request): Promise<Response> {
  const { pathname } = new URL(request.url);
  if (pathname === SOCKET_PATH) return fault(426, 'upgrade_required', 'this path takes a WebSocket');
  const matches = table.flatMap(([method, path, handler]) => {
    const match = path.exec(pathname);
    return match === null ? [] : [{ method, handler, part: match[1] ?? '' }];
  });
  // Both servers leave out the body of the answer to a HEAD.
  const asked = request.method === 'HEAD' ? 'GET' : request.method;
  const route = matches.find(({ method }) => method === asked);
  // For any other request there is nothing at a path that only removes.
  if (route === undefined && matches.every(({ method }) => method === 'DELETE'))
    return fault(404, 'not_found', 'there is nothing at this path');
  if (route === undefined) return fault(405, 'method_not_allowed', `${request.method} is not served at this path`);
  const name = decoded(route.part);
  if (name === undefined) return fault(400, 'invalid_request', 'the path is not well encoded');
  const views = viewsOf(dialectOfRequest(request), api.engine);
  return guarded(api.health, () => route.handler({ ...api, request, name, views }));
}

/** Turns a handler's refusals and failures into responses. Failures are logged. */
export async function guarded(health: Health, work: () => Promise<Response>): Promise<Response> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof Refused) return error.response;
    if (error instanceof Plane3Error && error.code === 'storage.conflict')
      return fault(409, 'conflict', 'another request came first');
    health.failed(error);
    if (error instanceof Plane3Error) return fault(503, 'storage_failed', 'the database did not carry it out');
    return fault(500, 'unexpected', 'the request failed in a way nobody expected');
  }
}

function decoded(part: string): string | undefined {
  try {
    return decodeURIComponent(part);
  } catch {
    return undefined;
  }
}
