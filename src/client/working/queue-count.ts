import type { CountFact } from '../../machines/work/work-pool.machine.ts';
import type { Daemon } from '../daemon.ts';

/** Counts the pending posts for `--until-empty`. If an answer cannot be used, `say` gets a warning, once for each reason. */
export function queueCounter(daemon: Daemon, say?: (line: string) => void) {
  const explained = new Set<string>();
  const explainOnce = (reason: string, why: string): void => {
    if (!explained.has(reason)) say?.(`! the worker cannot end yet: ${why}; "cotal doctor" says more`);
    explained.add(reason);
  };
  return async (signal: AbortSignal): Promise<CountFact> => {
    const answer = await daemon.request('pendingCount', {}, { signal });
    if (answer.kind === 'refused') explainOnce(answer.code, `the daemon refuses to count: ${answer.message}`);
    if (answer.kind === 'denied') explainOnce('denied', 'the broker denies the request for the count');
    if (answer.kind === 'unreadable') explainOnce('unreadable', "the daemon's count cannot be read");
    if (answer.kind !== 'answered') return { type: 'count.other' };
    const { pending, givenUp, daemonBehind } = answer.data;
    if (givenUp > 0) explainOnce('given-up', 'the daemon keeps posts back, because it finds no grant for the agent');
    return { type: pending === 0 && givenUp === 0 && !daemonBehind ? 'count.zero' : 'count.other' };
  };
}
