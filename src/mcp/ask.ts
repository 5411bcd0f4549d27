/** The tool `ask`. It hears the reply itself, so the agent need not be a member of the channel. */
import { z } from 'zod';
import { type Agent, Plane3Error, type Posted } from '../client/client.ts';
import { postWarnings } from '../client/post-warnings.ts';
import { mentionsIn } from '../domain/client/mentions.ts';
import { parameters, WRITES, within } from './parameters.ts';
import { destination, destinationOf } from './post.ts';
import { fitting, LONGEST_ID, pageOf, shownSchema, shownTo } from './shown.ts';

export const askTool = {
  description:
    'Ask one agent (to) or a channel, and wait for the first reply. If none comes in time, call it again with the id: the question is not asked twice.',
  inputSchema: parameters({
    ...destination,
    text: z.string().describe('Not empty'),
    from: z.string().optional().describe('With channel: take only the reply of this agent'),
    context_id: z.string().optional().describe('Names a conversation'),
    id: z.string().max(LONGEST_ID).optional().describe('Only for waiting again: the id of the earlier call'),
    wait_seconds: within(z.number(), 0, 40, 40, 'How long to wait for the reply'),
  }),
  outputSchema: z.object({
    id: z.string(),
    outcome: z
      .enum(['answered', 'waiting', 'parked', 'no-reply', 'gone'])
      .describe('waiting: a reply may still come. After parked, no-reply or gone, none will'),
    reply: shownSchema.optional(),
    note: z.string().optional(),
    warnings: z.array(z.string()).optional(),
  }),
  annotations: WRITES,
};
type Answer = z.infer<typeof askTool.outputSchema>;

export async function ask(
  agent: Agent,
  input: z.infer<typeof askTool.inputSchema>,
  signal: AbortSignal,
): Promise<Answer> {
  const { text, from, context_id: contextId } = input;
  const where = destinationOf(input);
  const request = { ...where, text, mentions: mentionsIn(text), ...(contextId && { contextId }) };
  let id = input.id ?? '';
  let warnings = Promise.resolve<string[]>([]);
  const onAsked = (posted: Posted): void => {
    id = posted.id;
    if (!posted.duplicate) warnings = postWarnings(agent, 'channel' in where ? where.channel : '', posted);
  };
  try {
    // The application may miss this result, and a long reply is cut.
    const options = { waitMs: input.wait_seconds * 1_000, signal, onAsked, keepPending: true, ...(from && { from }) };
    const reply = await agent.ask({ ...request, ...(id && { id }) }, options);
    return { id, outcome: 'answered', reply: pageOf(shownTo(agent, reply, null), 0, 3 / 4) };
  } catch (error) {
    if (!(error instanceof Plane3Error && ['ask.timeout', 'ask.unanswered'].includes(error.code))) throw error;
    const [{ outcome = 'waiting' }, told] = [Object(error.facts), fitting(await warnings, 1 / 2)];
    return { id, outcome, note: error.message.slice(0, 1_000), ...(told.length > 0 && { warnings: told }) };
  }
}
