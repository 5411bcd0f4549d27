/** While the nodes of a cluster start, `CONSUMER.INFO` can say for a moment that an existing consumer is missing. */
import type { NatsConnection } from '@nats-io/nats-core';
import { electionsOn } from '../connection/elections.ts';
import { repeated } from '../connection/retry.ts';

const DOUBT_MS = 3_000;

/** Asks about a consumer. On a cluster, it counts as missing only if the broker keeps saying so for `DOUBT_MS`. */
export const askOfConsumer = <T>(
  connection: NatsConnection,
  ask: () => Promise<T>,
  isMissing: (answer: T) => boolean,
): Promise<T> => repeated(electionsOn(connection) === 0 ? 0 : DOUBT_MS, ask, isMissing, 0);
