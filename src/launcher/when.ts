/** Polls a condition, and calls `tell` once when it holds. Each check starts only after the previous one has ended. */
import type { Stoppable } from '../services/ports.ts';

export function when(everyMs: number, isSo: () => boolean | Promise<boolean>, tell: () => unknown): Stoppable {
  const look = async (): Promise<void> => {
    const isNow = await isSo();
    // Polling was stopped in the meantime.
    if (timer === undefined) return;
    if (isNow) tell();
    else timer = setTimeout(() => void look(), everyMs);
  };
  let timer: NodeJS.Timeout | undefined = setTimeout(() => void look(), 0);
  return {
    stop: async () => {
      clearTimeout(timer);
      timer = undefined;
    },
  };
}
