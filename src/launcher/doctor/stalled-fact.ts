/** Names the workers that have reported that they cannot settle a post. */
import { terminalText } from '../../domain/terminal-text.ts';
import type { StalledWorker } from '../../domain/wire/reports.ts';
import type { CheckName } from './checks.ts';
import { type Fact, fact, listFact } from './fact.ts';

export function stalledFact(name: CheckName, workers: readonly StalledWorker[]): Fact {
  if (workers.length === 0) return fact(name, true, [], 'no worker reports that it stands still');
  const lines = workers.map(({ agent, host, pid, seq, ms, reason }) => {
    const line = `${agent} (pid ${pid} on ${host}), at #${seq} for ${Math.round(ms / 1_000)} s: ${reason}`;
    // Host and reason are the agent's own words.
    return `\n    ${terminalText(line).replaceAll('\n', ' ')}`;
  });
  return listFact(name, false, workers, 'these workers cannot settle a post', lines.join(''));
}
