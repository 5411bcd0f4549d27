/** The tools `channels` and `history`. Neither confirms a post. */
import { z } from 'zod';
import { type Agent, Plane3Error } from '../client/client.ts';
import { coveredByAny, typedChannel } from '../domain/names.ts';
import { HISTORY_MAX } from '../domain/wire/rail.ts';
import { pendingOf } from './inbox-answer.ts';
import type { LongPosts } from './long-posts.ts';
import { integer, parameters, READS, within } from './parameters.ts';
import { fitting, LONGEST_ID, pageOf, type Shown, shareOf, shownSchema, shownTo } from './shown.ts';

type Input<Tool extends { inputSchema: z.ZodType }> = z.infer<Tool['inputSchema']>;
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
    truncated: z.boolean().optional(),
  }),
  annotations: READS,
};

export async function channels(agent: Agent): Output<typeof channelsTool> {
  const [rows, others, grant, pending] = await Promise.all([
    agent.memberships().catch(() => null),
    agent.members().catch(() => null),
    agent.grant(),
    pendingOf(agent),
  ]);
  // The daemon names no members of a channel that the agent may no longer read.
  const readable = others && new Set(others.map(({ channel }) => channel));
  const all = (rows ?? [])
    .filter(({ state, channel }) => state !== 'left' && (readable?.has(channel) ?? coveredByAny(grant.read, channel)))
    .map(({ channel }) => channel)
    .sort();
  const [joined, may_read, may_post] = [fitting(all, 1 / 2), fitting(grant.read, 1 / 4), fitting(grant.post, 1 / 4)];
  const room = 1 - shareOf([...joined, ...may_read, ...may_post]);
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
    members?.some(({ others, count }) => others.length < count);
  const lists = { joined: rows && joined, members, may_read, may_post };
  return { you: agent.principal, ...lists, pending, ...(truncated && { truncated }) };
}

export const historyTool = {
  description:
    'The newest posts of a channel, oldest first; your inbox stays as it is. With id: one post, such as a truncated one.',
  inputSchema: parameters({
    channel: z.string().describe('The full name, such as team.plan'),
    limit: within(integer, 1, HISTORY_MAX, 20, 'How many posts at most'),
    id: z.string().optional(),
    seq: integer.optional().describe('With id, if several posts have it'),
    offset: integer.default(0).describe('With id: the next_offset of the part that you have read'),
  }),
  outputSchema: z.object({
    posts: z.array(shownSchema),
    complete: z.boolean().describe('false: not all of it fitted'),
  }),
  annotations: READS,
};

export async function history(
  agent: Agent,
  kept: LongPosts,
  input: Input<typeof historyTool>,
): Output<typeof historyTool> {
  const channel = typedChannel(input.channel);
  // Models fill in "" and 0 for what they do not mean. A post may have the id "", though.
  const [id, seq, offset] = [input.id?.slice(0, LONGEST_ID), input.seq || undefined, Math.max(input.offset, 0)];
  if (id || seq !== undefined || offset > 0) {
    const page = pageOf(await findPost(agent, kept, { channel, id, seq }), offset);
    return { posts: [page], complete: page.truncated !== true };
  }
  const { items, complete, omitted } = await agent.history(channel, { limit: input.limit });
  const posts = fitting(items.map(({ msg, seq }) => pageOf(shownTo(agent, msg, seq), 0, 1 / 4)).reverse()).reverse();
  return { posts, complete: complete && omitted === undefined && posts.length === items.length };
}

/** Looks among the posts that `inbox` truncated, then among the newest of the channel, then in its whole history. */
async function findPost(
  agent: Agent,
  kept: LongPosts,
  { channel, id, seq }: { channel: string; id: string | undefined; seq: number | undefined },
): Promise<Shown> {
  if (id === undefined && seq === undefined) throw new Plane3Error('mcp.offset', {});
  const isMeant = (post: Shown): boolean =>
    (post.id === id || (!id && seq !== undefined)) && (seq ?? post.seq) === post.seq;
  const among = ({ items }: Pick<Awaited<ReturnType<Agent['history']>>, 'items'>): Shown[] =>
    items.map((item) => shownTo(agent, item.msg, item.seq)).filter(isMeant);
  const mayRead = coveredByAny((await agent.grant()).read, channel);
  let found = mayRead ? kept.find(agent.member, channel, id ?? '').filter(isMeant) : [];
  if (found.length === 0) found = among(await agent.history(channel, { limit: HISTORY_MAX }));
  for (let page = { after: Math.max((seq ?? 0) - 1, 0), more: true }; id && found.length === 0 && page.more; ) {
    const next = await agent.thread(channel, id, { after: page.after });
    [page, found] = [next, among(next)];
  }
  const [first] = found;
  if (first !== undefined && found.every((post) => post.seq === first.seq)) return first;
  throw new Plane3Error('post.not-found', { count: found.length, channel, id: id ?? '' });
}
