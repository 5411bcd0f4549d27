/** The tool `cancel`, and the state of a job as the tools show it. */
import { z } from 'zod';
import type { Agent, Cancelled, Job } from '../../client/client.ts';
import { JOB_STATES, jobText } from '../../domain/client/job.ts';
import { parameters, WRITES } from './parameters.ts';
import { type Session, sentJob } from './session.ts';
import { LONGEST_ID } from './shown.ts';

export const jobFields = {
  state: z.enum(JOB_STATES),
  since: z.string().optional().describe('Since when it is running'),
  listening: z.boolean().optional().describe('The recipient has an open session, which is told of it'),
  unwakeable: z.boolean().optional().describe('That session cannot be woken now, and may need a prompt of its user'),
};

export const shownJob = ({
  state,
  since,
  listening,
  unwakeable,
}: Job): { state: Job['state']; since?: string; listening?: true; unwakeable?: true } => ({
  state,
  ...(listening && { listening }),
  ...(unwakeable && { unwakeable }),
  ...(since !== undefined && { since: new Date(since).toISOString() }),
});

export const cancelTool = {
  description: 'Take back a question or post that you sent to one agent, so that it stops working on it.',
  inputSchema: parameters({
    to: z.string().describe('The name of that agent'),
    id: z.string().max(LONGEST_ID).describe('The id that ask or post gave you'),
  }),
  outputSchema: z.object({ id: z.string(), cancelled: z.boolean(), ...jobFields, note: z.string() }),
  annotations: { ...WRITES, destructiveHint: true },
};

export async function cancel(
  agent: Agent,
  input: z.infer<typeof cancelTool.inputSchema>,
  session: Session | undefined,
): Promise<z.infer<typeof cancelTool.outputSchema>> {
  // The model is not woken for a cancel of its own.
  const sent = sentJob(input.to, input.id);
  const before = await session?.exchange({ forget: [sent] });
  let job: Cancelled | undefined;
  try {
    job = await agent.cancel(input);
  } finally {
    if (before?.wasWatched && job?.state !== 'gone') await session?.exchange({ watch: sent });
  }
  const next = job.state === 'answered' ? '; ask with this id has the reply' : '';
  return { id: job.id, cancelled: job.cancelled, ...shownJob(job), note: `${jobText(job, Date.now())}${next}` };
}
