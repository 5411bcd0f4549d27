/**
 * Posts messages (rules 7 and 9). The message, its sequence numbers and its delivery rows are stored in one batch, so
 * that every number has a row and none is used twice.
 *
 * Then each row is offered to the registry of its agent's node. A row changes from `queued` to `delivered` only if the
 * registry wrote the frame. Otherwise it stays queued and records the reason.
 */

import type { SendResult } from '../../domain/provider/codes.ts';
import { byteLength } from '../../domain/provider/names.ts';
import type { DeliverFrame, DeliveryMode, SendableFrame } from '../../domain/provider/server-frames.ts';
import { isConflict, numberIn, type Row, type Statement, sql, textIn } from '../storage/port.ts';
import { deliveredMark, deliverFrame, refusedMark } from './deliveries.ts';
import { type Engine, type ProviderAt, seconds } from './engine.ts';
import { invoke, returnPending, takeInvocation } from './invocations.ts';

/** Reaches the registry of a node. Its methods reject if they cannot. */
export interface Dispatcher {
  /** Sends frames to one provider. The results are in the order of the frames. */
  send(request: ProviderAt & { readonly frames: readonly SendableFrame[] }): Promise<readonly SendResult[]>;
  /** Closes every socket of the node, because its token has ended. */
  revoke(node: Omit<ProviderAt, 'provider'>): Promise<void>;
}

/** The name of a channel, or of the agent that a direct message is for. */
export type Address = { readonly channel: string } | { readonly to: string };

export type Post = Address & {
  readonly workspace: string;
  readonly text: string;
  readonly mode: DeliveryMode;
  /** Who posts: an agent, or a name given by a caller with the workspace key. */
  readonly sender: { readonly id?: string; readonly name: string };
  /** Identifies a post of this sender to this address, so that sending it again does not post it twice. */
  readonly idempotencyKey?: string | undefined;
};

export interface Recipient {
  readonly agent: string;
  readonly agent_id: string;
  readonly seq: number;
  readonly state: 'delivered' | 'queued' | 'dead_lettered';
  /** Why it is not delivered. */
  readonly reason?: string;
}

export interface Posted {
  /** `repeated`: the sender already used this key at this address. This is that post, with the state of its rows now. */
  readonly outcome: 'posted' | 'repeated';
  readonly id: string;
  readonly text: string;
  /** Unix seconds. */
  readonly createdAt: number;
  readonly recipients: readonly Recipient[];
}

export type PostOutcome = Posted | { readonly outcome: 'no_address' };

interface Audience {
  /** Null for a direct message. */
  readonly channelId: string | null;
  /** Selects the ids of the recipients. */
  readonly recipients: Statement;
}

/** Size of the messages in one request to a registry. A Durable Object has to hold all of it in memory. */
const OFFERED_BYTES = 4 * 1024 * 1024;

const rowsOf = (message: string) =>
  sql`SELECT d.id, d.seq, d.status, d.mode, d.last_dispatch_error, d.message_id, d.created_at, a.id AS agent_id,
      a.name AS agent_name, a.location_type, a.location_node_id, a.provider_name
    FROM deliveries d JOIN agents a ON a.id = d.agent_id WHERE d.message_id = ${message} ORDER BY a.name`;

export async function postMessage(
  engine: Engine,
  dispatcher: Pick<Dispatcher, 'send'>,
  post: Post,
): Promise<PostOutcome> {
  const audience = await audienceOf(engine, post);
  if (audience === undefined) return { outcome: 'no_address' };
  const known = await repeated(engine, post, audience);
  if (known !== undefined) return known;
  const id = engine.newId('msg');
  const now = seconds(engine);
  const address = 'channel' in post ? { channel: post.channel } : { to: post.to };
  const data = JSON.stringify({ ...address, from: post.sender.name, text: post.text });
  try {
    const rows = await write(engine, post, { ...audience, id, data, now });
    const recipients = await dispatch(engine, dispatcher, { workspace: post.workspace, data, rows });
    return { outcome: 'posted', id, text: post.text, createdAt: now, recipients };
  } catch (error) {
    const winner = isConflict(error) ? await repeated(engine, post, audience) : undefined;
    if (winner === undefined) throw error;
    return winner;
  }
}

/** Returns undefined if there is no such channel or agent. */
async function audienceOf(engine: Engine, post: Post): Promise<Audience | undefined> {
  if ('to' in post) {
    const recipients = sql`SELECT id FROM agents
      WHERE workspace_id = ${post.workspace} AND name = ${post.to} AND released_at IS NULL`;
    const [agent] = await engine.storage.query(recipients);
    return agent && { channelId: null, recipients };
  }
  const [channel] = await engine.storage.query(
    sql`SELECT id FROM channels WHERE workspace_id = ${post.workspace} AND name = ${post.channel}`,
  );
  const channelId = textIn(channel, 'id');
  if (channelId === undefined) return undefined;
  const recipients = sql`SELECT m.agent_id FROM channel_members m JOIN agents r ON r.id = m.agent_id
    WHERE m.channel_id = ${channelId} AND m.muted = 0 AND r.released_at IS NULL
      AND r.id IS NOT ${post.sender.id ?? null}`;
  return { channelId, recipients };
}

/**
 * A key counts for one sender and channel: two senders may choose the same one, and the same text on two channels is two
 * posts. The text is not compared, because a repeat with another one is most likely a mistake.
 * The query must use the same expressions as the indexes `messages_by_key` and `direct_messages_by_key`.
 */
async function repeated(engine: Engine, post: Post, { channelId }: Audience): Promise<Posted | undefined> {
  if (post.idempotencyKey === undefined) return undefined;
  const address =
    'to' in post ? sql`channel_id IS NULL AND json_extract(data, '$.to') = ${post.to}` : sql`channel_id = ${channelId}`;
  const sender = post.sender.id ?? `name:${post.sender.name}`;
  const [row] = await engine.storage.query(
    sql`SELECT id, data, created_at FROM messages WHERE workspace_id = ${post.workspace} AND ${address}
      AND coalesce(sender_id, 'name:' || json_extract(data, '$.from')) = ${sender}
      AND idempotency_key = ${post.idempotencyKey}`,
  );
  if (row === undefined) return undefined;
  const id = String(row.id);
  const { text } = JSON.parse(String(row.data)) as { text: string };
  const recipients = (await engine.storage.query(rowsOf(id))).map(recipientNow);
  return { outcome: 'repeated', id, text, createdAt: Number(row.created_at), recipients };
}

/** The state of a row of a post that is repeated. */
function recipientNow(row: Row): Recipient {
  if (row.status === 'delivered' || row.status === 'acked') return recipientOf(row, { delivered: true });
  const recipient = recipientOf(row, { delivered: false, reason: textIn(row, 'last_dispatch_error') ?? 'not_ready' });
  return row.status === 'queued' ? recipient : { ...recipient, state: 'dead_lettered' };
}

/** One batch: stores the message, assigns each recipient its next number, and adds and returns the delivery rows. */
async function write(
  engine: Engine,
  post: Post,
  { id, channelId, recipients, data, now }: Audience & { id: string; data: string; now: number },
): Promise<readonly Row[]> {
  const results = await engine.storage.batch([
    sql`INSERT INTO messages (id, workspace_id, channel_id, sender_id, type, data, idempotency_key, created_at)
      VALUES (${id}, ${post.workspace}, ${channelId}, ${post.sender.id ?? null}, 'message', ${data},
        ${post.idempotencyKey ?? null}, ${now})`,
    sql`UPDATE agents SET delivery_seq = delivery_seq + 1 WHERE id IN (${recipients})`,
    sql`INSERT INTO deliveries (id, workspace_id, message_id, agent_id, seq, mode, created_at)
      SELECT 'dlv_' || lower(hex(randomblob(12))), workspace_id, ${id}, id, delivery_seq, ${post.mode}, ${now}
      FROM agents WHERE id IN (${recipients})`,
    rowsOf(id),
  ]);
  return results[3] ?? [];
}

const unreachable = { delivered: false, reason: 'node_unreachable' } as const;

/** Offers the rows of a message to the registries of their nodes, and stores the results. */
async function dispatch(
  engine: Engine,
  dispatcher: Pick<Dispatcher, 'send'>,
  { workspace, data, rows }: { workspace: string; data: string; rows: readonly Row[] },
): Promise<readonly Recipient[]> {
  const results = new Map<Row, SendResult | { delivered: false; reason: string }>();
  const routes = new Map<string, Row[]>();
  for (const row of rows) {
    const route =
      textIn(row, 'location_type') === 'via_node'
        ? JSON.stringify([textIn(row, 'location_node_id'), textIn(row, 'provider_name')])
        : '';
    routes.getOrInsert(route, []).push(row);
  }
  await Promise.all(
    [...routes].map(async ([route, routed]) => {
      if (route === '') {
        for (const row of routed) results.set(row, { delivered: false, reason: 'self_connected' });
        return;
      }
      const [node = '', provider = ''] = JSON.parse(route) as string[];
      const atOnce = Math.ceil(OFFERED_BYTES / byteLength(data));
      for (let from = 0; from < routed.length; from += atOnce) {
        const some = routed.slice(from, from + atOnce);
        const frames = some.map((row) => frameOf(row, data));
        const answers = await dispatcher.send({ workspace, node, provider, frames }).catch(() => undefined);
        if (answers === undefined) return;
        for (const [index, row] of some.entries()) results.set(row, answers[index] ?? unreachable);
      }
    }),
  );
  const recipients = rows.map((row) => recipientOf(row, results.get(row) ?? unreachable));
  await note(engine, rows, recipients);
  return recipients;
}

/** If this write fails or is lost, the rows stay queued and the registry finds them again. */
async function note(engine: Engine, rows: readonly Row[], recipients: readonly Recipient[]): Promise<void> {
  const delivered = rows.filter((_, index) => recipients[index]?.state === 'delivered').map((row) => String(row.id));
  const refused = rows.flatMap((row, index) => {
    const reason = recipients[index]?.reason;
    return reason === undefined ? [] : [{ id: String(row.id), reason }];
  });
  const statements = [
    ...(delivered.length > 0 ? [deliveredMark(engine, delivered)] : []),
    ...(refused.length > 0 ? [refusedMark(engine, refused)] : []),
  ];
  if (statements.length > 0) await engine.storage.batch(statements, { mayBeLost: true }).catch(() => undefined);
}

const frameOf = (row: Row, data: string): DeliverFrame =>
  deliverFrame({
    delivery: String(row.id),
    agent: String(row.agent_id),
    name: String(row.agent_name),
    message: String(row.message_id),
    seq: numberIn(row, 'seq') ?? 0,
    mode: String(row.mode),
    type: 'message',
    data,
    createdAt: Number(row.created_at),
  });

const recipientOf = (row: Row, result: SendResult | { delivered: false; reason: string }): Recipient => ({
  agent: String(row.agent_name),
  agent_id: String(row.agent_id),
  seq: numberIn(row, 'seq') ?? 0,
  state: result.delivered ? 'delivered' : 'queued',
  ...(result.delivered ? {} : { reason: result.reason }),
});

/**
 * Invokes an action of a node. The invocation is stored as pending, marked as dispatched, then offered to the node's
 * registry. If the registry does not write it, it becomes pending again and is sent when its provider registers.
 * @returns false if no provider serves the action
 */
export async function dispatchInvocation(
  engine: Engine,
  dispatcher: Dispatcher,
  request: Parameters<typeof invoke>[1],
): Promise<boolean> {
  const made = await invoke(engine, request);
  if (made === undefined) return false;
  const at = { workspace: request.workspace, node: request.node, provider: made.provider };
  const frame = await takeInvocation(engine, at, made.id);
  if (frame === undefined) return true;
  const answers = await dispatcher.send({ ...at, frames: [frame] }).catch(() => undefined);
  if (answers?.[0]?.delivered !== true) await returnPending(engine, at, [made.id]);
  return true;
}
