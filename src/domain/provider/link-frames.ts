/**
 * The frames that a provider link exchanges with its server. Fields that the link acts on are validated; unknown keys
 * are ignored, so that a newer server may send more.
 */
import { z } from 'zod';
import { CURSOR_CAPABILITY, GUIDANCE_CAPABILITY, TIME_CAPABILITY } from './capabilities.ts';
import { guidanceOf } from './guidance.ts';
import { name, type ProviderId } from './names.ts';

const sequence = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);

const deliverSchema = z.looseObject({
  v: z.literal(1),
  type: z.literal('deliver'),
  delivery_id: name,
  agent_id: name,
  agent: name,
  msg_id: name,
  seq: sequence.min(1),
  mode: z.enum(['wait', 'steer']),
  payload: z.looseObject({ type: z.string(), data: z.unknown() }),
  created_at: z.int().min(0).optional().catch(undefined),
});
export type ReceivedDeliver = z.infer<typeof deliverSchema>;

const answerSchema = z.discriminatedUnion('type', [
  z.looseObject({ v: z.literal(1), type: z.literal('reply'), id: z.string(), ok: z.literal(true), data: z.unknown() }),
  z.looseObject({
    v: z.literal(1),
    type: z.literal('error'),
    id: z.string(),
    ok: z.literal(false),
    code: z.string().min(1).max(128),
    message: z.string(),
  }),
]);

export type ReceivedFrame =
  | { readonly kind: 'deliver'; readonly deliver: ReceivedDeliver }
  | { readonly kind: 'reply'; readonly id: string; readonly data: unknown }
  | { readonly kind: 'error'; readonly id: string; readonly error: ReceivedError }
  /** A frame that the link cannot act on. It is counted, logged once per kind, and never answered. */
  | { readonly kind: 'unreadable'; readonly why: string };

export interface ReceivedError {
  readonly code: string;
  readonly message: string;
  /** How long the peer asks us to wait, if it does. Not checked for plausibility yet. */
  readonly guidanceMs: number | null;
}

/** A peer's error message is cut to this length. */
const WORDS = 300;

export function readServerFrame(data: unknown): ReceivedFrame {
  if (typeof data !== 'string') return { kind: 'unreadable', why: 'binary' };
  let value: unknown;
  try {
    value = JSON.parse(data);
  } catch {
    return { kind: 'unreadable', why: 'not-json' };
  }
  const type = typeof value === 'object' && value !== null && 'type' in value ? value.type : undefined;
  if (type === 'deliver') {
    const read = deliverSchema.safeParse(value);
    return read.success ? { kind: 'deliver', deliver: read.data } : { kind: 'unreadable', why: 'deliver' };
  }
  const read = answerSchema.safeParse(value);
  if (!read.success) return { kind: 'unreadable', why: type === 'action.invoke' ? 'action.invoke' : 'shape' };
  if (read.data.type === 'reply') return { kind: 'reply', id: read.data.id, data: read.data.data };
  const { id, code, message } = read.data;
  return { kind: 'error', id, error: { code, message: message.slice(0, WORDS), guidanceMs: guidanceOf(read.data) } };
}

const registerReply = z.looseObject({
  provider: z.looseObject({ name: z.string(), instance_id: z.string() }),
  accepted_capabilities: z.array(z.looseObject({ name: z.string(), accepted: z.boolean() })),
});

/** Accepts a reply to `node.register` only if it is for this provider and instance, and accepts cursors. */
export function judgeRegisterReply(
  data: unknown,
  asked: ProviderId,
): { readonly kind: 'accepted' } | { readonly kind: 'refused'; readonly code: string; readonly message: string } {
  const read = registerReply.safeParse(data);
  if (!read.success)
    return { kind: 'refused', code: 'unreadable_reply', message: 'the reply to node.register has not its shape' };
  const { provider, accepted_capabilities: accepted } = read.data;
  if (provider.name !== asked.name || provider.instance_id !== asked.instance)
    return { kind: 'refused', code: 'provider_mismatch', message: 'the reply is for another provider or instance' };
  if (!accepted.some((each) => each.name === CURSOR_CAPABILITY && each.accepted))
    return { kind: 'refused', code: 'cursor_not_accepted', message: `${CURSOR_CAPABILITY} was not accepted` };
  return { kind: 'accepted' };
}

const cursor = z.looseObject({ agent_id: name, delivery_ack_seq: sequence });
const inventoryReply = z.looseObject({
  rejected_agents: z.array(z.looseObject({ agent_id: z.string(), code: z.string() })).default([]),
  cursors: z.array(cursor).default([]),
});
export type ReceivedInventory = z.infer<typeof inventoryReply>;
export const readInventoryReply = (data: unknown): ReceivedInventory | undefined => inventoryReply.safeParse(data).data;

const agentReply = z.looseObject({ agent_id: name, delivery_ack_seq: sequence });
/** Reads the reply to `agent.register`. The token in it is not kept. */
export const readAgentReply = (data: unknown): { readonly agentId: string; readonly cursor: number } | undefined => {
  const read = agentReply.safeParse(data).data;
  return read && { agentId: read.agent_id, cursor: read.delivery_ack_seq };
};

export interface NodeFacts {
  readonly nodeId: string;
  readonly nodeName: string;
  readonly provider: ProviderId;
  readonly version: string;
  readonly maxAgents: number;
}

const wireProvider = ({ name: provider, instance }: ProviderId) => ({ name: provider, instance_id: instance });

/** The body of a `node.register` frame; the caller adds its id. */
export const registerRequest = ({ nodeId, nodeName, provider, version, maxAgents }: NodeFacts) => ({
  v: 1,
  type: 'node.register',
  name: nodeName,
  node_id: nodeId,
  provider: wireProvider(provider),
  capabilities: [{ name: CURSOR_CAPABILITY }, { name: GUIDANCE_CAPABILITY }, { name: TIME_CAPABILITY }],
  max_agents: maxAgents,
  tags: [],
  version,
});

export const heartbeatFrame = ({ provider }: Pick<NodeFacts, 'provider'>, agents: number) => ({
  v: 1,
  type: 'node.heartbeat',
  provider: wireProvider(provider),
  active_agents: agents,
  handlers_live: false,
});

export const ackFrame = (agent: string, upTo: number) => ({ v: 1, type: 'delivery.ack', agent, up_to_seq: upTo });
