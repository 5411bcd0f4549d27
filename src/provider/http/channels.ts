/** HTTP handlers for channels. */
import { z } from 'zod';
import { name } from '../../domain/provider/names.ts';
import { dialectOfRequest } from '../dialect/dialect.ts';
import {
  channelMembers,
  createChannel,
  joinChannel,
  leaveChannel,
  listChannels,
  muteChannel,
} from '../engine/channels.ts';
import { bodyOf, ok, Refused } from './answers.ts';
import { actingAgent, callerByHeader } from './callers.ts';
import type { Exchange } from './exchange.ts';

export const noChannel = (): Refused => new Refused(404, 'channel_not_found', 'there is no such channel');

export async function getChannels({ engine, views, request }: Exchange): Promise<Response> {
  const { workspace } = await callerByHeader(engine, request);
  return ok((await listChannels(engine, workspace)).map(views.channel));
}

export async function postChannels({ engine, views, request }: Exchange): Promise<Response> {
  const { workspace } = await callerByHeader(engine, request);
  const body = await bodyOf(request, z.strictObject({ name, topic: z.string().max(2_000).nullish() }));
  const made = await createChannel(engine, { workspace, ...body });
  if (made === undefined) throw new Refused(409, 'channel_already_exists', 'the name is taken');
  return ok(views.newChannel(made), 201);
}

export const postJoin = async (exchange: Exchange): Promise<Response> =>
  ok({ channel: exchange.name, agent_name: await changeMembership(exchange, joinChannel) });

/** A relay broker takes an answer with a body for a failure. */
export async function postLeave(exchange: Exchange): Promise<Response> {
  const agent = await changeMembership(exchange, leaveChannel);
  if (dialectOfRequest(exchange.request) === 'relay') return new Response(null, { status: 204 });
  return ok({ channel: exchange.name, agent_name: agent });
}

/** Returns the name of the agent. */
async function changeMembership(
  { engine, request, name: channel }: Exchange,
  change: typeof joinChannel,
): Promise<string> {
  const caller = await callerByHeader(engine, request);
  const body = await bodyOf(request, z.strictObject({ agent_name: name.optional() }));
  const agent = actingAgent(caller, body.agent_name);
  if (!(await change(engine, { workspace: caller.workspace, channel, agent })))
    throw new Refused(404, 'not_found', 'there is no such channel or agent');
  return agent;
}

export async function postMute({ engine, request, name: channel }: Exchange): Promise<Response> {
  const caller = await callerByHeader(engine, request);
  const body = await bodyOf(request, z.strictObject({ agent_name: name.optional(), muted: z.boolean().optional() }));
  const agent = actingAgent(caller, body.agent_name);
  const muted = body.muted !== false;
  if (!(await muteChannel(engine, { workspace: caller.workspace, channel, agent, muted })))
    throw new Refused(404, 'not_found', 'the agent is no member of such a channel');
  return ok({ channel, agent_name: agent, muted });
}

export async function getMembers({ engine, views, request, name: channel }: Exchange): Promise<Response> {
  const { workspace } = await callerByHeader(engine, request);
  const members = await channelMembers(engine, { workspace, channel });
  if (members === undefined) throw noChannel();
  return ok(members.map(views.member));
}
