import type { CountFact } from '../../machines/work/work-pool.machine.ts';
import type { Daemon } from '../daemon.ts';

/** How long the worker waits for pending posts before it says so. */
const SILENT_WAIT_MS = 10_000;

/**
 * Counts the pending posts for `--until-empty`. If the worker cannot end, `say` gets a warning, once for each reason.
 * Call `noteBusy` whenever the worker takes a post, runs one or pauses, because it is then not waiting for posts.
 */
export function queueCounter(daemon: Daemon, say?: (line: string) => void) {
  const explained = new Set<string>();
  let waitingSince: number | undefined;
  const noteBusy = (): void => {
    waitingSince = undefined;
  };
  const explainOnce = (reason: string, why: string): void => {
    if (!explained.has(reason)) say?.(`! the worker cannot end yet: ${why}; "cotal doctor" says more`);
    explained.add(reason);
  };
  const count = async (signal: AbortSignal): Promise<CountFact> => {
    const answer = await daemon.request('pendingCount', {}, { signal });
    if (answer.kind === 'refused') explainOnce(answer.code, `the daemon refuses to count: ${answer.message}`);
    if (answer.kind === 'denied') explainOnce('denied', 'the broker denies the request for the count');
    if (answer.kind === 'unreadable') explainOnce('unreadable', "the daemon's count cannot be read");
    if (answer.kind !== 'answered') return { type: 'count.other' };
    const { pending, givenUp, daemonBehind } = answer.data;
    if (givenUp > 0) explainOnce('given-up', 'the daemon keeps posts back, because it finds no grant for the agent');
    waitingSince = pending === 0 ? undefined : (waitingSince ?? performance.now());
    if (waitingSince !== undefined && performance.now() - waitingSince >= SILENT_WAIT_MS) {
      explainOnce('held', 'it waits for pending posts that it cannot take, such as those that another reader holds');
    }
    return { type: pending === 0 && givenUp === 0 && !daemonBehind ? 'count.zero' : 'count.other' };
  };
  return { count, noteBusy };
}
