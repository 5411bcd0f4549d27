/** After the loss of a node, a cluster leaves requests unanswered until it has elected new leaders. */
import type { NatsConnection } from '@nats-io/nats-core';

/** An election takes up to 9 s, and may have to be repeated. */
export const ELECTIONS_MS = 30_000;

/** How long to wait for elections: not at all on a single server. */
export const electionsOn = ({ info }: NatsConnection): number => (info?.cluster === undefined ? 0 : ELECTIONS_MS);
