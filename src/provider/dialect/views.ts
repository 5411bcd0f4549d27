/**
 * The `data` of the HTTP answers that differ between the dialects. A relay client parses an answer by type: it ignores
 * extra keys, and fails on a missing one or on a time that is no ISO string.
 */
import { channelsOf } from '../engine/channels.ts';
import type { Agent } from '../engine/directory.ts';
import type { Engine } from '../engine/engine.ts';
import type { Post, Posted } from '../engine/messages.ts';
import { type Bound, findNode } from '../engine/nodes.ts';
import type { Row } from '../storage/port.ts';
import type { Dialect } from './dialect.ts';

export interface Views {
  workspace(row: Row): object;
  agents(agents: readonly Agent[], workspace: string): Promise<readonly object[]>;
  release(agent: { readonly id: string; readonly name: string }): object;
  node(node: { readonly id: string; readonly token: string }): Promise<object>;
  listedNode(row: Row): object;
  binding(bound: Bound, agent: string): Promise<object>;
  channel(row: Row): object;
  newChannel(row: Row): object;
  member(row: Row): object;
  message(posted: Posted, post: Post): object;
}

const native: Views = {
  workspace: (row) => row,
  agents: async (agents) => agents,
  release: (agent) => agent,
  node: async (node) => node,
  listedNode: (row) => row,
  binding: async ({ agent, node, provider }, name) => ({ agent_id: agent, agent_name: name, node_id: node, provider }),
  channel: ({ topic, ...row }) => ({ ...row, topic: topic ?? undefined }),
  newChannel: ({ id, name, topic }) => ({ id, name, topic: topic ?? undefined }),
  member: (row) => row,
  message: ({ id, recipients }) => ({ id, recipients }),
};

const iso = (seconds: unknown): string => new Date(Number(seconds) * 1_000).toISOString();
const dated = (row: Readonly<Record<string, unknown>>): object => ({ ...row, created_at: iso(row.created_at) });
const joined = (row: Row): object => ({ ...row, role: 'member', joined_at: iso(row.joined_at) });

const relayNode = (row: Row): object => ({
  ...dated(row),
  live: row.status === 'online',
  handlers_live: row.handlers_live !== 0,
  load: row.load ?? 0,
});

const relay = (engine: Engine): Views => ({
  workspace: dated,
  async agents(agents, workspace) {
    const ids = agents.map(({ id }) => id);
    const channels = Map.groupBy(await channelsOf(engine, ids), (row) => row.agent_id);
    return agents.map((agent) => ({
      persona: null,
      ...dated(agent),
      stuck: agent.stuck && { ...agent.stuck, since: iso(agent.stuck.since) },
      workspace_id: workspace,
      channels: (channels.get(agent.id) ?? []).map(({ agent_id: _, ...row }) => joined(row)),
    }));
  },
  release: ({ id, name }) => ({
    invocation_id: `release_${id}`,
    action_name: 'release',
    input: { name },
    status: 'completed',
    created_at: new Date(engine.now()).toISOString(),
  }),
  node: async (node) => ({ ...relayNode(await findNode(engine, node.id)), ...node }),
  listedNode: (row) => ({
    ...relayNode(row),
    last_heartbeat_at: row.last_heartbeat_at && iso(row.last_heartbeat_at),
  }),
  async binding(bound, agent) {
    const { name, kind, role } = await findNode(engine, bound.node);
    const node = { node_name: name, node_kind: kind, node_role: role };
    return { ...(await native.binding(bound, agent)), ...dated(bound.binding), ...node, priority: 0 };
  },
  channel: ({ members, ...row }) => ({ ...dated(row), member_count: members }),
  newChannel: dated,
  member: (row) => ({ ...joined(row), agent_id: row.id, agent_name: row.name, is_muted: row.muted === 1 }),
  message({ id, recipients, createdAt, text }, post) {
    const { name, id: sender = name } = post.sender;
    const message = { id, agent_id: sender, agent_name: name, text, created_at: iso(createdAt) };
    if ('channel' in post) return { ...message, recipients };
    const conversation = ['dm', ...[sender, recipients[0]?.agent_id].sort()].join('_');
    return { id, conversation_id: conversation, message, created_at: message.created_at, recipients };
  },
});

export const viewsOf = (dialect: Dialect, engine: Engine): Views => (dialect === 'relay' ? relay(engine) : native);
