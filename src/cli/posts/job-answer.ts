/** The command with which a person answers the question that a job waits for. */
import type { JobState } from '../../domain/client/job.ts';
import { nameOf } from '../../domain/client/thread.ts';
import { inWorkspace, optionWords } from '../shared/command-text.ts';
import type { Call } from '../shared/frame.ts';

/** Undefined unless the job is waiting. */
export function answerText({ to, waitsFor }: JobState & { to: string }, shared: Call['shared']): string | undefined {
  if (waitsFor === undefined) return undefined;
  const options = optionWords({ to: nameOf(to), 'reply-to': waitsFor.id, as: waitsFor.to });
  return `to answer: ${inWorkspace(`cotal post ANSWER ${options.join(' ')}`, shared)}`;
}
