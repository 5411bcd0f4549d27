/** After the loss of a node, a cluster leaves requests unanswered until it has elected new leaders. */
import { setTimeout as pause } from 'node:timers/promises';
import type { NatsConnection } from '@nats-io/nats-core';
import { errorCatalogue, Plane3Error } from '../../../domain/errors/catalogue.ts';

/** An election takes up to 9 s, and may have to be repeated. */
export const ELECTIONS_MS = 30_000;
export const RETRY_MS = 250;

/** How long to wait for elections: not at all on a single server. */
export const electionsOn = ({ info }: NatsConnection): number => (info?.cluster === undefined ? 0 : ELECTIONS_MS);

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
