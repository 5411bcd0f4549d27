/** The tool `channels`. It confirms no post. */
import { z } from 'zod';
import type { Agent } from '../../client/client.ts';
import { coveredByAny } from '../../domain/names.ts';
import { pendingOf } from './inbox-answer.ts';
import { parameters, READS } from './parameters.ts';
import { fitting, shareOf } from './shown.ts';

type Output<Tool extends { outputSchema: z.ZodType }> = Promise<z.infer<Tool['outputSchema']>>;

const names = z.array(z.string());

export const channelsTool = {
  description:
    'Who you are, your channels and their other members, your permissions, and how many posts wait for you. In patterns, * is one part of a name and > the rest. null means unknown.',
  inputSchema: parameters({}),
  outputSchema: z.object({
    you: z.string(),
    joined: names.nullable(),
    members: z.array(z.object({ channel: z.string(), others: names, count: z.number() })).nullable(),
    may_read: names,
    may_post: names,
    pending: z.number().nullable(),
    pending_by_channel: z.array(z.object({ channel: z.string(), pending: z.number() })).optional(),
    last_seq: z.number().optional().describe('Give it to skip as up_to, to skip all that a channel has pending now'),
    truncated: z.boolean().optional(),
  }),
  annotations: READS,
};

export async function channels(agent: Agent): Output<typeof channelsTool> {
  const [rows, others, grant, pending] = await Promise.all([
    agent.memberships().catch(() => null),
    agent.members().catch(() => null),
    agent.grant(),
    pendingOf(agent).then((owed) => owed?.pending ?? null),
  ]);
  // The daemon names no members of a channel that the agent may no longer read.
  const readable = others && new Set(others.map(({ channel }) => channel));
  const backlog = pending ? await agent.pendingByChannel().catch(() => undefined) : undefined;
  const fullest = fitting(backlog?.channels ?? [], 1 / 4);
  const rest = 1 - shareOf(fullest);
  const all = (rows ?? [])
    .filter(({ state, channel }) => state !== 'left' && (readable?.has(channel) ?? coveredByAny(grant.read, channel)))
    .map(({ channel }) => channel)
    .sort();
  const [joined, may_read, may_post] = [
    fitting(all, rest / 2),
    fitting(grant.read, rest / 4),
    fitting(grant.post, rest / 4),
  ];
  const room = rest - shareOf([...joined, ...may_read, ...may_post]);
  const counts = fitting(
    (others ?? []).map(({ channel, count }) => ({ channel, others: [], count })),
    room,
  );
  const each = (room - shareOf(counts)) / counts.length;
  const members =
    others
      ?.slice(0, counts.length)
      .map(({ channel, others, count }) => ({ channel, others: fitting(others, each), count })) ?? null;
  const truncated =
    [joined, may_read, may_post, counts].flat().length < [all, grant.read, grant.post, others ?? []].flat().length ||
    fullest.length < (backlog?.channels.length ?? 0) ||
    members?.some(({ others, count }) => others.length < count);
  const lists = { joined: rows && joined, members, may_read, may_post };
  const byChannel = backlog && { pending_by_channel: fullest, last_seq: backlog.lastSeq };
  return { you: agent.principal, ...lists, pending, ...byChannel, ...(truncated && { truncated }) };
}
