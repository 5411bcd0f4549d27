/** The answers in `cotal job ID`: those that were given, and the command with which a person gives one. */

import { nameOf } from '../../domain/client/agent-names.ts';
import { directChannel } from '../../domain/client/direct.ts';
import type { JobState } from '../../domain/client/job.ts';
import type { TreeJob } from '../../domain/client/job-tree.ts';
import { quoteOf } from '../../domain/client/quote.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { lastingAs } from '../../domain/errors/passing.ts';
import { shortId } from '../../services/short-id.ts';
import { exactWord, inWorkspace, word } from '../shared/command-text.ts';
import type { Call } from '../shared/frame.ts';
import { ownAgent } from '../shared/own-agent.ts';
import { withHistory } from './history-source.ts';

/** The command with which the agent `as` answers the question `id` of the agent `to`. */
export function answerCommand({ to, id, as }: Record<'to' | 'id' | 'as', string>, shared: Call['shared']): string {
  return inWorkspace(`cotal post ANSWER --to ${word(to)} --reply-to ${exactWord(id) ?? 'ID'} --as ${word(as)}`, shared);
}

/** Undefined unless the job is waiting. */
export function answerText({ to, waitsFor }: JobState & { to: string }, shared: Call['shared']): string | undefined {
  return waitsFor && `to answer: ${answerCommand({ to: nameOf(to), id: waitsFor.id, as: waitsFor.to }, shared)}`;
}

/** The start of each job's answer. It is read as by `cotal history`, so a session or a run gets only what its agent may read. */
export async function quotedAnswers(call: Call, jobs: readonly TreeJob[]): Promise<Map<TreeJob, string>> {
  const quotes = new Map<TreeJob, string>();
  const answered = jobs.filter(({ replySeq }) => replySeq !== undefined);
  if (answered.length === 0) return quotes;
  await withHistory(call, { as: ownAgent(process.env) }, async (ask) => {
    for (const job of answered) {
      const { id, from, replySeq: seq = 0 } = job;
      const range = { after: seq - 1, before: seq + 1, limit: 1 };
      const { items } = await ask({ channel: directChannel(from), ...range }).catch(lastingAs({ items: [] }));
      // If the history was lost, another post may have the number of the answer.
      const answer = items.find(({ msg: { replyTo = '' } }) => replyTo === id || shortId(replyTo) === id);
      if (answer !== undefined) quotes.set(job, quoteOf(answer.msg));
    }
  }).catch((error: unknown) => {
    if (!(error instanceof Plane3Error)) throw error;
  });
  return quotes;
}
