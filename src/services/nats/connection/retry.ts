/** Retries work after a temporary failure, within a time limit. */
import { setTimeout as pause } from 'node:timers/promises';
import { errorCatalogue, Plane3Error } from '../../../domain/errors/catalogue.ts';

export const RETRY_MS = 250;

/**
 * Repeats `work` for up to `limitMs`, and returns its last outcome. The work must be safe to repeat.
 * @param mayPass Whether an outcome is a temporary failure, after which the work is repeated.
 * @param firstCountsMs The first attempt uses up at most this much of the limit, however long it takes.
 */
export async function repeated<T>(
  limitMs: number,
  work: () => Promise<T>,
  mayPass: (outcome: T) => boolean,
  firstCountsMs: number = Number.POSITIVE_INFINITY,
): Promise<T> {
  const beganAt = performance.now();
  let outcome = await work();
  const deadline = Math.max(beganAt, performance.now() - firstCountsMs) + limitMs;
  while (performance.now() < deadline && mayPass(outcome)) {
    await pause(RETRY_MS);
    outcome = await work();
  }
  return outcome;
}

/**
 * Like `repeated`, for work that fails by throwing. By default it retries after a `Plane3Error` of the kind `retry`.
 */
export async function patiently<T>(limitMs: number, work: () => Promise<T>, mayPass = isRetry): Promise<T> {
  const [outcome] = await repeated(
    limitMs,
    () => Promise.allSettled([work()]),
    ([each]) => each.status === 'rejected' && mayPass(each.reason),
  );
  if (outcome.status === 'rejected') throw outcome.reason;
  return outcome.value;
}

export const isRetry = (error: unknown): boolean =>
  error instanceof Plane3Error && errorCatalogue[(error as Plane3Error).code].kind === 'retry';
