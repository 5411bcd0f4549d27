/** HTTP handlers for nodes and the workspace. */
import { z } from 'zod';
import { DEFAULT_PROVIDER, isName, name } from '../../domain/provider/names.ts';
import { findWorkspace } from '../engine/directory.ts';
import { bindAgent, createNode, listNodes, removeNode, rotateNodeToken } from '../engine/nodes.ts';
import { bodyOf, ok, Refused } from './answers.ts';
import { callerByHeader, workspaceCaller } from './callers.ts';
import type { Exchange } from './exchange.ts';
import { listQuery, okPage, queryOf } from './pages.ts';

const nodeName = name.refine((text) => !text.includes('/'), 'must not contain /');
const creation = z.strictObject({
  node_id: name,
  name: nodeName,
  kind: z.literal('ws'),
  role: z.literal('broker'),
  version: z.string().max(128),
});

const messages = {
  node_token_proof_required:
    'the node is there; show its token in X-Relaycast-Node-Token, or replace it by POST /v1/nodes/NAME/rotate-token',
  node_id_conflict: 'the node id belongs to another workspace',
  node_name_conflict:
    'another node of this workspace has that name; if it is gone for good, remove it by DELETE /v1/nodes/NAME',
} as const;

export async function postNodes({ engine, views, request }: Exchange): Promise<Response> {
  const workspace = await workspaceCaller(engine, request);
  const body = await bodyOf(request, creation);
  const made = await createNode(engine, {
    workspace,
    node: body.node_id,
    name: body.name,
    role: body.role,
    version: body.version,
    proof: request.headers.get('x-relaycast-node-token') ?? undefined,
  });
  if (made.outcome === 'refused') throw new Refused(409, made.code, messages[made.code]);
  const { node_id: id, ...rest } = body;
  return ok(await views.node({ id, ...rest, token: made.token }), 201);
}

const nodesQuery = listQuery.extend({ capability: name.optional() });

export async function getNodes({ engine, views, request }: Exchange): Promise<Response> {
  const workspace = await workspaceCaller(engine, request);
  const { items, next } = await listNodes(engine, { workspace, ...queryOf(request, nodesQuery) });
  return okPage(items.map(views.listedNode), next);
}

/** Ends a node's token, and the sockets that were opened with it. If that fails halfway, it can be repeated. */
async function revoke(
  { engine, dispatcher, name: node }: Exchange,
  workspace: string,
): Promise<{ readonly id: string; readonly token: string }> {
  const rotated = await rotateNodeToken(engine, { workspace, name: node });
  if (rotated === undefined) throw new Refused(404, 'node_not_found', 'there is no node with this name');
  await dispatcher.revoke({ workspace, node: rotated.id });
  return rotated;
}

export async function postNodeToken(exchange: Exchange): Promise<Response> {
  const workspace = await workspaceCaller(exchange.engine, exchange.request);
  await bodyOf(exchange.request, z.strictObject({}));
  return ok({ ...(await revoke(exchange, workspace)), name: exchange.name });
}

export async function deleteNode(exchange: Exchange): Promise<Response> {
  const workspace = await workspaceCaller(exchange.engine, exchange.request);
  const { id } = await revoke(exchange, workspace);
  await removeNode(exchange.engine, workspace, id);
  return ok({ id, name: exchange.name });
}

/** An agent is on one node, so a `priority` among its nodes decides nothing. */
const binding = z.strictObject({ agent_name: name, session_ref: name.nullish(), priority: z.int().nullish() });
const notFound = ['node_not_found', 'agent_not_found'];

/** `?provider=` names the provider that asks. It is not in the body, where a server that does not know it refuses it. */
export async function postNodeAgents({ engine, views, request, name: node }: Exchange): Promise<Response> {
  const caller = await callerByHeader(engine, request);
  if (caller.kind === 'agent') throw new Refused(403, 'forbidden', 'this takes the key of a workspace or of a node');
  const { agent_name: agent, session_ref: session } = await bodyOf(request, binding);
  const provider = new URL(request.url).searchParams.get('provider') ?? undefined;
  if (provider !== undefined && (!isName(provider) || provider === DEFAULT_PROVIDER))
    throw new Refused(400, 'invalid_request', 'provider: is not valid');
  const bound = await bindAgent(engine, {
    workspace: caller.workspace,
    node,
    agent,
    provider,
    session: session ?? undefined,
    only: caller.kind === 'node' ? caller.node : undefined,
  });
  if (bound.outcome === 'refused')
    throw new Refused(notFound.includes(bound.code) ? 404 : 409, bound.code, 'the agent was not bound');
  return ok(await views.binding(bound, agent));
}

export async function getWorkspace({ engine, views, request }: Exchange): Promise<Response> {
  const { workspace } = await callerByHeader(engine, request);
  return ok(views.workspace(await findWorkspace(engine, workspace)));
}
