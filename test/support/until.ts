import { setTimeout as pause } from 'node:timers/promises';

const ASK_AGAIN_MS = { least: 10, most: 100, afterSlowAnswer: 1_000, inLongWait: 3_000 };

/** Asking takes processor time from what is awaited: a long wait, and a condition that starts a process, ask less often. */
const pauseAfter = (waitedMs: number, askedMs: number): number =>
  Math.max(
    ASK_AGAIN_MS.least,
    Math.min(waitedMs / 10, ASK_AGAIN_MS.most),
    Math.min(askedMs, ASK_AGAIN_MS.afterSlowAnswer),
    Math.min(5 * askedMs, waitedMs / 4, ASK_AGAIN_MS.inLongWait),
  );

/**
 * Waits until the condition gives something that is neither undefined, null nor false, and returns it.
 * @param condition Asked again and again; what it throws counts as "not yet" and is told when the time is up.
 * @param diagnostics What to say when the time is up: everything that helps to see why.
 */
export async function until<T>(
  condition: () => T | Promise<T>,
  diagnostics: string | (() => unknown),
  timeoutMs = 30_000,
): Promise<Exclude<T, undefined | null | false>> {
  const begun = performance.now();
  let last: unknown;
  for (;;) {
    const asked = performance.now();
    try {
      const value = await condition();
      if (value !== undefined && value !== null && value !== false) {
        return value as Exclude<T, undefined | null | false>;
      }
      last = value;
    } catch (error) {
      last = error;
    }
    const now = performance.now();
    if (now > begun + timeoutMs) {
      const said = typeof diagnostics === 'string' ? diagnostics : await diagnostics();
      throw new Error(
        `not within ${timeoutMs} ms: ${typeof said === 'string' ? said : JSON.stringify(said, undefined, 2)} (last: ${String(last)})`,
      );
    }
    await pause(pauseAfter(now - begun, now - asked));
  }
}
