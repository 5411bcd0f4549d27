/** Names the agents whose workers have reported a pause. */
import { untilText } from '../../domain/client/job.ts';
import type { PausedWorker } from '../../domain/wire/reports.ts';
import type { CheckName } from './checks.ts';
import { type Fact, fact, listFact } from './fact.ts';

export function pausedFact(name: CheckName, workers: readonly PausedWorker[]): Fact {
  if (workers.length === 0) return fact(name, true, [], 'no worker reports a pause');
  const now = Date.now();
  const value = workers.map(({ agent, ms }) => ({ agent, until: now + ms }));
  const lines = value.map(({ agent, until }) => `\n    ${agent}, ${untilText(until, now)}`);
  return listFact(name, false, value, 'these workers pause, because their posts keep failing', lines.join(''));
}
