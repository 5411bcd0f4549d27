/**
 * A subscription that has got its last answer is _spent_. It ends with the next request of its connection, which saves a
 * write to the socket, and the broker a read.
 */
import type { NatsConnection, Subscription } from '@nats-io/nats-core';

type Spent = Pick<Subscription, 'unsubscribe'>;

/** A connection keeps no more, however long it stays without a request. */
const MOST = 4;

const spent = new WeakMap<NatsConnection, Spent[]>();

/** Messages may still reach the subscription's callback. */
export function spend(connection: NatsConnection, subscription: Spent): void {
  const kept = spent.get(connection) ?? [];
  spent.set(connection, kept);
  kept.push(subscription);
  if (kept.length > MOST) endSpent(connection);
}

/** Call it before a request is sent. */
export function endSpent(connection: NatsConnection): void {
  const kept = spent.get(connection);
  while (kept !== undefined && kept.length > 0) kept.pop()?.unsubscribe();
}
