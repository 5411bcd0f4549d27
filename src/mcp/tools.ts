/** The tools `post`, `channels` and `history`. None of them confirms a post. */
import { z } from 'zod';
import { type Agent, Plane3Error } from '../client/client.ts';
import { postWarnings } from '../client/post-warnings.ts';
import { mentionsIn } from '../domain/client/mentions.ts';
import { typedChannel } from '../domain/names.ts';
import { HISTORY_MAX } from '../domain/wire/rail.ts';
import { pendingOf } from './inbox.ts';
import { longPosts } from './long-posts.ts';
import { fitting, LONGEST_ID, pageOf, type Shown, shownSchema, shownTo } from './shown.ts';

type Input<Tool extends { inputSchema: z.ZodType }> = z.infer<Tool['inputSchema']>;
type Output<Tool extends { outputSchema: z.ZodType }> = Promise<z.infer<Tool['outputSchema']>>;

const channelName = z.string().describe('The full name, such as team.plan');
const names = z.array(z.string());

export const postTool = {
  description:
    'Post to a channel. Its members get the post even if they are away now. @name in the text mentions an agent.',
  inputSchema: z.strictObject({
    channel: channelName,
    text: z.string().min(1),
    mention: names.optional().describe('Names of further agents to mention'),
    id: z.string().max(LONGEST_ID).optional().describe('Only for trying again: posts with the same id count as one'),
  }),
  outputSchema: z.object({
    id: z.string(),
    seq: z.number().nullable(),
    duplicate: z.boolean().describe('A post with this id was stored before, so this text was not'),
    delivery: z
      .enum(['durable', 'queued', 'live', 'unknown'])
      .describe('durable: every member gets it; queued: later; live: only connected and mentioned agents'),
    warnings: names.optional(),
  }),
  annotations: { destructiveHint: false },
};

export async function post(agent: Agent, input: Input<typeof postTool>): Output<typeof postTool> {
  const { text, mention = [], id } = input;
  const channel = typedChannel(input.channel);
  const posted = await agent.post({ channel, text, mentions: [...mention, ...mentionsIn(text)], ...(id && { id }) });
  const warnings = fitting(await postWarnings(agent, channel, posted), 3 / 4);
  return { ...posted, ...(warnings.length > 0 && { warnings }) };
}

export const channelsTool = {
  description:
    'Who you are, your channels and permissions, and how many posts wait for you. In patterns, * is one part of a name and > the rest. null means unknown.',
  inputSchema: z.strictObject({}),
  outputSchema: z.object({
    you: z.string(),
    joined: names.nullable(),
    may_read: names,
    may_post: names,
    pending: z.number().nullable(),
    truncated: z.boolean().optional(),
  }),
  annotations: { readOnlyHint: true },
};

export async function channels(agent: Agent): Output<typeof channelsTool> {
  const [rows, grant, pending] = await Promise.all([
    agent.memberships().catch(() => null),
    agent.grant(),
    pendingOf(agent),
  ]);
  const all = (rows ?? [])
    .filter(({ state }) => state !== 'left')
    .map(({ channel }) => channel)
    .sort();
  const [joined, may_read, may_post] = [fitting(all, 1 / 2), fitting(grant.read, 1 / 4), fitting(grant.post, 1 / 4)];
  const truncated = [joined, may_read, may_post].flat().length < [all, grant.read, grant.post].flat().length;
  return { you: agent.principal, joined: rows && joined, may_read, may_post, pending, ...(truncated && { truncated }) };
}

export const historyTool = {
  description:
    'The newest posts of a channel, oldest first; your inbox stays as it is. With id: one post, such as a truncated one.',
  inputSchema: z
    .strictObject({
      channel: channelName,
      limit: z.int().min(1).max(HISTORY_MAX).default(20),
      id: z.string().max(LONGEST_ID).optional(),
      seq: z.int().optional().describe('With id, if several posts have it'),
      offset: z.int().min(0).default(0).describe('With id: the next_offset of the part that you have read'),
    })
    .refine(
      ({ id, seq, offset }) => id !== undefined || (seq === undefined && offset === 0),
      'offset and seq need an id',
    ),
  outputSchema: z.object({
    posts: z.array(shownSchema),
    complete: z.boolean().describe('false: not all of it fitted'),
  }),
  annotations: { readOnlyHint: true },
};

export async function history(agent: Agent, input: Input<typeof historyTool>): Output<typeof historyTool> {
  const channel = typedChannel(input.channel);
  if (input.id !== undefined) {
    const page = pageOf(await findPost(agent, channel, input.id, input.seq), input.offset);
    return { posts: [page], complete: page.truncated !== true };
  }
  const { items, complete, omitted } = await agent.history(channel, { limit: input.limit });
  const posts = fitting(items.map(({ msg, seq }) => pageOf(shownTo(agent, msg, seq), 0, 1 / 4)).reverse()).reverse();
  return { posts, complete: complete && omitted === undefined && posts.length === items.length };
}

async function findPost(agent: Agent, channel: string, id: string, seq?: number): Promise<Shown> {
  const isMeant = (post: Shown): boolean => post.id === id && (seq === undefined || post.seq === seq);
  let found = longPosts(agent.member, channel, id).filter(isMeant);
  if (found.length === 0) {
    const { items } = await agent.history(channel, { limit: HISTORY_MAX });
    found = items.map((item) => shownTo(agent, item.msg, item.seq)).filter(isMeant);
  }
  const [first] = found;
  if (first !== undefined && found.every((post) => post.seq === first.seq)) return first;
  throw new Plane3Error('post.not-found', { count: found.length, channel, id });
}
