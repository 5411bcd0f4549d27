/** Repeats work whose failure may pass, within a time limit. */
import { setTimeout as pause } from 'node:timers/promises';
import { errorCatalogue, Plane3Error } from '../../../domain/errors/catalogue.ts';

export const RETRY_MS = 250;

/**
 * Repeats `work`, which must be safe to repeat, while `mayPass` holds of its outcome. Returns the last outcome.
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

/** The same for work that throws. By default it is repeated after errors of kind `retry`. */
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
