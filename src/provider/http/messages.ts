/**
 * HTTP handlers for channel posts and direct messages. They answer 201 with each recipient's delivery state, or 200 with
 * the first message if the idempotency key was used before.
 */
import { z } from 'zod';
import { exceedsBytes, isName, name } from '../../domain/provider/names.ts';
import { keyInHeader } from '../dialect/dialect.ts';
import { agentIdOf } from '../engine/directory.ts';
import { type Address, type Post, postMessage } from '../engine/messages.ts';
import { bodyOf, ok, Refused } from './answers.ts';
import { actingAgent, callerByHeader } from './callers.ts';
import { noChannel } from './channels.ts';
import type { Exchange } from './exchange.ts';

const TEXT_CHARACTERS = 256 * 1024;
/** As JSON. With the shortest names, a link needs the rest of 1 MiB for envelopes. What longer ones push over, it skips. */
const TEXT_BYTES = 1024 * 1024 - 1_707;

const message = z.strictObject({
  text: z.string().max(TEXT_CHARACTERS),
  from: name.optional(),
  mode: z.enum(['wait', 'steer']).default('wait'),
  idempotency_key: name.optional(),
});
const direct = message.extend({ to: name });

export const postMessages = (exchange: Exchange): Promise<Response> =>
  send(exchange, message, () => ({ channel: exchange.name }));

export const postDirect = (exchange: Exchange): Promise<Response> => send(exchange, direct, ({ to }) => ({ to }));

async function send<Body extends z.infer<typeof message>>(
  { engine, dispatcher, views, request }: Exchange,
  schema: z.ZodType<Body>,
  addressOf: (body: Body) => Address,
): Promise<Response> {
  const caller = await callerByHeader(engine, request);
  if (caller.kind === 'node') throw new Refused(403, 'forbidden', 'a node does not post');
  const body = await bodyOf(request, schema);
  if (exceedsBytes(JSON.stringify(body.text), TEXT_BYTES))
    throw new Refused(413, 'too_large', `text: is more than ${TEXT_BYTES} bytes as JSON`);
  const idempotencyKey = body.idempotency_key ?? keyInHeader(request);
  if (idempotencyKey !== undefined && !isName(idempotencyKey))
    throw new Refused(400, 'invalid_request', 'Idempotency-Key: must be 1 to 128 bytes without control characters');
  const { workspace } = caller;
  const from = caller.kind === 'agent' ? actingAgent(caller, body.from) : (body.from ?? 'workspace');
  const id = caller.kind === 'agent' ? caller.agent : await agentIdOf(engine, workspace, from);
  const sender = id === undefined ? { name: from } : { id, name: from };
  const post: Post = { ...addressOf(body), workspace, text: body.text, mode: body.mode, sender, idempotencyKey };
  const posted = await postMessage(engine, dispatcher, post);
  if (posted.outcome === 'no_address')
    throw 'channel' in post ? noChannel() : new Refused(404, 'agent_not_found', 'to: there is no such agent');
  return ok(views.message(posted, post), posted.outcome === 'posted' ? 201 : 200);
}
