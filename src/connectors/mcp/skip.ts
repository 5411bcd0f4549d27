/** The tool `skip`. */
import { z } from 'zod';
import type { Agent } from '../../client/client.ts';
import { typedChannel } from '../../domain/names.ts';
import { noPostsNotice } from '../warnings/history-notices.ts';
import { asPostNumber, integer, parameters, WORK_MS, WRITES } from './parameters.ts';

export const skipTool = {
  description:
    'Skip your pending posts of one channel without reading them; history may still have them. Posts that are for you stay.',
  inputSchema: parameters(
    {
      channel: z.string().describe('The full name, such as team.plan'),
      up_to: integer.describe('The seq of the last post to skip. For all, give the last_seq that channels shows'),
    },
    { up_to: asPostNumber },
  ),
  outputSchema: z.object({
    skipped: z.number(),
    kept: z.number().describe('They stay pending, because they are for you or a reader has had them'),
    more: z.boolean().describe('true: the time was not enough, so call it again'),
    note: z.string().optional(),
  }),
  annotations: { ...WRITES, destructiveHint: true, idempotentHint: true },
};
type Skipped = z.infer<typeof skipTool.outputSchema>;

export async function skip(
  agent: Agent,
  input: z.infer<typeof skipTool.inputSchema>,
  signal: AbortSignal,
): Promise<Skipped> {
  const until = performance.now() + WORK_MS;
  const channel = typedChannel(input.channel);
  let total: Skipped = { skipped: 0, kept: 0, more: false };
  for await (total of agent.skipPages(channel, Math.max(input.up_to, 0), { signal })) {
    if (performance.now() > until) break;
  }
  const note = total.skipped + total.kept === 0 && (await noPostsNotice(agent.historyRequests({ signal }), channel));
  return { ...total, ...(note && { note }) };
}
