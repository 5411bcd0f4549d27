/** Signs a credential of the manager itself again and again, so that its connection has a valid one to reconnect with. */
import type { NatsConnection } from '@nats-io/nats-core';
import { isOwnDue, ownCheckMs } from '../domain/manager/renewal.ts';
import type { Credential } from '../services/credential.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';

/** Ends with the connection. A renewal that fails is repeated at the next check. */
export function keepRenewed(connection: NatsConnection, current: () => Credential, renew: () => Promise<void>): void {
  const check = (): void => {
    if (isOwnDue(current().claims, Date.now())) renew().catch(() => {});
  };
  const timer = setInterval(check, ownCheckMs(current().claims)).unref();
  // Timers do not count the time during which the machine was suspended, so the broker may notice an expiry first.
  watchOf(connection).hear({ lost: check, closed: () => clearInterval(timer) });
}
