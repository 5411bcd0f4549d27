/** HTTP handlers for agents. */

import { z } from 'zod';
import { shallow } from '../../domain/provider/json.ts';
import { name } from '../../domain/provider/names.ts';
import { dialectOfRelease, isBrokerCleanup, releasesTwice } from '../dialect/dialect.ts';
import { type Views, viewsOf } from '../dialect/views.ts';
import {
  type Agent,
  changeAgent,
  createAgent,
  findAgent,
  listAgents,
  releaseAgent,
  rotateToken,
} from '../engine/directory.ts';
import { dispatchInvocation } from '../engine/messages.ts';
import { recordUndeliverable, skipDeliveries } from '../engine/stuck.ts';
import { bodyOf, ok, Refused } from './answers.ts';
import { callerByHeader, workspaceCaller } from './callers.ts';
import type { Exchange } from './exchange.ts';
import { listQuery, okPage, queryOf } from './pages.ts';

const METADATA_BYTES = 16 * 1024;
const small = <T extends z.ZodType>(schema: T): T =>
  schema.refine((value) => JSON.stringify(value).length <= METADATA_BYTES, `must be at most ${METADATA_BYTES} bytes`);
const object = z.record(z.string(), z.unknown());
const metadata = small(shallow(object));
const persona = small(z.string());

const creation = z.strictObject({
  name,
  type: name.default('agent'),
  metadata: metadata.optional(),
  persona: persona.optional(),
  // The size is checked before the items, because each wrong item takes time and memory.
  skills: small(shallow(z.unknown())).pipe(z.array(object)).optional(),
  capabilities: metadata.optional(),
  auto_join_general: z.boolean().optional(),
});
const change = z.strictObject({
  type: name.optional(),
  metadata: metadata.optional(),
  persona: persona.nullish(),
  status: z.enum(['online', 'offline']).optional(),
});
const remark = z.string().max(2_000).nullish();
const takeover = z.strictObject({
  expected_agent_id: name,
  actor: remark,
  reason: remark,
  session_ref: remark,
  node_id: remark,
});
const sequence = z.int().min(1);
const skip = z.strictObject({ seq: sequence, through: sequence.optional(), actor: remark, reason: remark });
const undeliverable = z.strictObject({ seq: sequence, reason: remark });
const release = z.strictObject({
  name,
  reason: remark,
  /** A release always frees the name. */
  delete_agent: z.boolean().nullish(),
  expected_token_hash: z
    .string()
    .regex(/^[0-9a-f]{64}$/, 'must be a SHA-256 in lower-case hexadecimal')
    .optional(),
});

const absent = () => new Refused(404, 'agent_not_found', 'there is no such agent');

const another = (field: string): Refused =>
  new Refused(409, 'agent_identity_mismatch', `${field}: is not that of the agent with this name`);

function present(agent: Agent | undefined): Agent {
  if (agent === undefined) throw absent();
  return agent;
}

const shown = async (views: Views, agent: Agent, workspace: string) => (await views.agents([agent], workspace))[0];

export async function postAgents({ engine, views, request }: Exchange): Promise<Response> {
  const workspace = await workspaceCaller(engine, request);
  const body = await bodyOf(request, creation);
  const made = await createAgent(engine, {
    workspace,
    name: body.name,
    type: body.type,
    metadata: body.metadata ?? {},
    profile: { persona: body.persona, skills: body.skills, capabilities: body.capabilities },
    joinGeneral: body.auto_join_general !== false,
  });
  if (made.outcome === 'taken') throw new Refused(409, 'agent_already_exists', 'the name is taken');
  const agent = present(await findAgent(engine, { workspace, name: body.name }));
  return ok({ ...(await shown(views, agent, workspace)), token: made.token }, 201);
}

export async function getAgent({ engine, views, request, name: agent }: Exchange): Promise<Response> {
  const { workspace } = await callerByHeader(engine, request);
  const found = await findAgent(engine, { workspace, name: agent });
  return ok(await shown(views, present(found), workspace));
}

export async function getAgents({ engine, views, request }: Exchange): Promise<Response> {
  const workspace = await workspaceCaller(engine, request);
  const { items, next } = await listAgents(engine, { workspace, ...queryOf(request, listQuery) });
  return okPage(await views.agents(items, workspace), next);
}

export async function getSelf({ engine, views, request }: Exchange): Promise<Response> {
  const caller = await callerByHeader(engine, request);
  if (caller.kind !== 'agent') throw new Refused(403, 'forbidden', 'this takes the token of an agent');
  const found = await findAgent(engine, caller);
  return ok(await shown(views, present(found), caller.workspace));
}

export async function patchAgent({ engine, views, request, name: agent }: Exchange): Promise<Response> {
  const caller = await callerByHeader(engine, request);
  if (caller.kind === 'node' || (caller.kind === 'agent' && caller.name !== agent))
    throw new Refused(403, 'forbidden', 'an agent changes itself only');
  const body = await bodyOf(request, change);
  const found = await changeAgent(engine, { ...body, workspace: caller.workspace, name: agent });
  return ok(await shown(views, present(found), caller.workspace));
}

/** Gives an agent a new token, if it is the one that the caller expects under that name. */
export const postTakeover = (exchange: Exchange): Promise<Response> => rotate(exchange, takeover);

export const postRotateToken = (exchange: Exchange): Promise<Response> => rotate(exchange, z.strictObject({}));

async function rotate(
  { engine, request, name: agent }: Exchange,
  schema: z.ZodType<{ expected_agent_id?: string }>,
): Promise<Response> {
  const workspace = await workspaceCaller(engine, request);
  const { expected_agent_id: expected, ...detail } = await bodyOf(request, schema);
  const { id } = present(await findAgent(engine, { workspace, name: agent }));
  if (expected !== undefined && expected !== id) throw another('expected_agent_id');
  const rotated = await rotateToken(engine, { agent: id, detail });
  if (rotated === undefined) throw absent();
  return ok({ agent_id: id, name: agent, token: rotated.token, audit_id: rotated.event });
}

/** Moves an agent's cursor past its next delivery, or past all up to `through`. */
export async function postSkip({ engine, journal, request, name: agent }: Exchange): Promise<Response> {
  const workspace = await workspaceCaller(engine, request);
  const { seq, through = seq, ...detail } = await bodyOf(request, skip);
  if (through < seq) throw new Refused(400, 'invalid_request', 'through: must not be below seq');
  const { id } = present(await findAgent(engine, { workspace, name: agent }));
  const skipped = await skipDeliveries(engine, { agent: id, seq, through, detail });
  if (skipped.outcome === 'refused') throw new Refused(409, 'delivery_not_skippable', skipped.why);
  journal.tell('delivery.skipped', { workspace, agent, agentId: id, seq, through, auditId: skipped.event });
  return ok({ agent_id: id, name: agent, delivery_ack_seq: through, audit_id: skipped.event });
}

/** A node says that it cannot pass a delivery on to one of its agents, before it acknowledges it. */
export async function postUndeliverable({ engine, journal, request, name: agent }: Exchange): Promise<Response> {
  const caller = await callerByHeader(engine, request);
  const { workspace } = caller;
  const { seq, reason } = await bodyOf(request, undeliverable);
  const { id, location_node_id: node } = present(await findAgent(engine, { workspace, name: agent }));
  if (caller.kind !== 'node' || caller.node !== node)
    throw new Refused(403, 'forbidden', 'this takes the token of the node that the agent is on');
  const event = await recordUndeliverable(engine, { agent: id, seq, detail: { actor: node, reason } });
  if (event !== undefined)
    journal.tell('delivery.skipped', { workspace, agent, agentId: id, seq, through: seq, auditId: event });
  return ok({ agent_id: id, name: agent, audit_id: event ?? null });
}

/** Releases an agent. If the agent is on a node that serves the action `release`, that action is invoked too. */
export async function postRelease({ engine, dispatcher, request }: Exchange): Promise<Response> {
  const workspace = await workspaceCaller(engine, request);
  const body = await bodyOf(request, release);
  const dialect = dialectOfRelease(request, body);
  const isCleanup = isBrokerCleanup(body);
  const released = await releaseAgent(engine, {
    workspace,
    name: body.name,
    tokenHash: body.expected_token_hash,
    isCleanup,
  });
  if (released.outcome === 'other_token') throw another('expected_token_hash');
  // A relay broker's worker is unknown if it is newer than a restored backup.
  if (released.outcome === 'unknown' && !isCleanup) throw absent();
  if (released.outcome === 'released_before' && !releasesTwice(dialect)) throw absent();
  if (released.outcome === 'released' && released.node !== undefined)
    await dispatchInvocation(engine, dispatcher, {
      workspace,
      node: released.node,
      action: 'release',
      input: { name: body.name },
      agent: { id: released.id, name: body.name },
    });
  const id = released.outcome === 'unknown' ? body.name : released.id;
  return ok(viewsOf(dialect, engine).release({ id, name: body.name }));
}
