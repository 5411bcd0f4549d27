/** What an answer of `inbox` says besides its posts. An addition that does not fit comes with a later answer. */
import type { Agent } from '../../client/client.ts';
import type { Answer } from './inbox-answer.ts';
import { fitsAnswer } from './shown.ts';

const JOB_NOTES = {
  cancelled: 'Stop working on the jobs in cancelled: their senders took them back. They need no reply or confirm.',
  withdrawn:
    'Stop working on the jobs in withdrawn, unless inbox shows them anew: they were cancelled, removed or done elsewhere. They need no reply or confirm.',
  ended:
    'Stop waiting for the jobs in ended, and tell whoever needs their results. Do not repeat one that was cancelled.',
} as const;

const noting = (answer: Answer, note: string): Answer => ({
  ...answer,
  note: answer.note === undefined ? note : `${answer.note} ${note}`,
});

/**
 * A server outlives its application's conversation, so the model may never have seen the posts that the server has shown.
 * @param hidden How many of those are unconfirmed, and come only with `again`.
 */
export function namingAgain(answer: Answer, hidden: number): Answer {
  const again = `Unconfirmed posts that were shown before: ${hidden}. If you have not seen them, call inbox with again.`;
  return hidden === 0 ? answer : noting(answer, again);
}

/** Names the first of these jobs, as many as fit. */
export function namingJobs<Field extends keyof typeof JOB_NOTES>(
  answer: Answer,
  field: Field,
  jobs: NonNullable<Answer[Field]>,
): Answer {
  for (let count = jobs.length; count > 0; count--) {
    const more = count < jobs.length || answer.more;
    const named = noting({ ...answer, [field]: jobs.slice(0, count), more }, JOB_NOTES[field]);
    if (fitsAnswer(named)) return named;
  }
  return jobs.length === 0 ? answer : { ...answer, more: true };
}

/** A model that reads only the addressed posts does not see that the others fill its quota. */
export async function namingQuota(answer: Answer, agent: Agent): Promise<Answer> {
  const owed = await agent.pendingCount().catch(() => undefined);
  const addressed = owed?.nearQuota && (await agent.countAddressed().catch(() => undefined));
  if (owed === undefined || addressed === undefined || owed.pending <= addressed) return answer;
  const warned = noting(
    answer,
    `${owed.pending - addressed} other posts are pending, near your quota, beyond which you miss posts. Read them with inbox without addressed, or ask your user before you skip them.`,
  );
  return fitsAnswer(warned) ? warned : answer;
}
