/**
 * The worker's entry for requests: serves the HTTP API and passes a node's WebSocket to its Durable Object. Requests
 * from outside can never reach the Durable Object's own paths.
 */

import { closeCodes, type SendResult } from '../../domain/provider/codes.ts';
import { parseLimits } from '../../domain/provider/limits.ts';
import { type Engine, randomId } from '../engine/engine.ts';
import type { Dispatcher } from '../engine/messages.ts';
import { nodeCaller } from '../http/callers.ts';
import { Health } from '../http/health.ts';
import { answer, guarded, SOCKET_PATH } from '../http/routes.ts';
import { d1Storage } from './d1-storage.ts';
import { CONNECT_URL, type Env, objectName, REVOKE_URL, SEND_URL } from './env.ts';
import { workerJournal } from './journal.ts';

const health = new Health(workerJournal);

export const engineOf = (env: Env): Engine => ({
  storage: d1Storage(env.DB),
  limits: parseLimits({ ...env }),
  now: () => Date.now(),
  newId: randomId,
});

export async function serveEdge(request: Request, env: Env): Promise<Response> {
  const engine = engineOf(env);
  const isUpgrade = request.headers.get('upgrade')?.toLowerCase() === 'websocket';
  if (new URL(request.url).pathname !== SOCKET_PATH || !isUpgrade)
    return answer({ engine, dispatcher: dispatcher(env), health, journal: workerJournal }, request);
  return guarded(health, async () => {
    const { workspace, node } = await nodeCaller(engine, request);
    // In the query, because a header loses the blanks around an id.
    const url = `${CONNECT_URL}?${new URLSearchParams({ workspace, node })}`;
    const object = env.NODES.getByName(objectName(workspace, node));
    const response = await object.fetch(url, { headers: { upgrade: 'websocket' } });
    // A rotation closes only the sockets that are registered, so it misses one that is just connecting.
    await nodeCaller(engine, request).catch((error: unknown) => {
      response.webSocket?.accept();
      response.webSocket?.close(closeCodes.revoked, 'revoked');
      throw error;
    });
    return response;
  });
}

function dispatcher(env: Env): Dispatcher {
  const post = async (url: string, body: { readonly workspace: string; readonly node: string }): Promise<unknown> => {
    const object = env.NODES.getByName(objectName(body.workspace, body.node));
    const response = await object.fetch(url, { method: 'POST', body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`the object of the node answered ${response.status}`);
    return response.json();
  };
  return {
    send: async (body) => ((await post(SEND_URL, body)) as { results: readonly SendResult[] }).results,
    revoke: async (body) => void (await post(REVOKE_URL, body)),
  };
}
