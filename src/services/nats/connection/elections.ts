/**
 * How long to wait for a cluster's leader elections. After it has lost a node, a cluster leaves requests unanswered
 * until it has elected new leaders.
 */
import type { NatsConnection } from '@nats-io/nats-core';

/** The longest wait for new leaders. One election takes up to 9 s, and may have to be repeated. */
export const ELECTIONS_MS = 30_000;

/** Returns how many milliseconds to wait for the broker's cluster to elect its leaders. That is 0 for a single server. */
export const electionsOn = ({ info }: NatsConnection): number => (info?.cluster === undefined ? 0 : ELECTIONS_MS);
