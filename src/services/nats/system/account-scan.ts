/** Asks the broker which connections an account has. The result is complete only if every known server has answered. */
import { createInbox, type NatsConnection } from '@nats-io/nats-core';
import type { ClusterInfo } from '../../../domain/daemon/known-servers.ts';
import type { AccountScan, ScanResult, SweepNumbers } from '../../../domain/daemon/sweep.ts';
import { readJson } from '../../../domain/wire/message.ts';
import { connectionsSubject } from '../../../domain/wire/subjects.ts';

/** A connection that may list the connections of an account. */
export interface ObserverConnection {
  readonly connection: NatsConnection;
  readonly inboxPrefix: string;
  /** Public key of the account. */
  readonly account: string;
  /** Called after each answer of a server, while the scan may still wait for others. */
  answered?(): void;
}

const NO_RESPONDERS = 503;

/** What the server told this connection about its cluster. */
export function clusterInfoOf(connection: NatsConnection): ClusterInfo {
  const { server_id: serverId = '', connect_urls: urls } = connection.info ?? {};
  return { address: connection.getServer(), serverId, urls };
}

export async function scanAccount<T>(
  observing: ObserverConnection,
  scan: AccountScan<T>,
  numbers: Pick<SweepNumbers, 'settleMs' | 'capMs'>,
): Promise<ScanResult<T>> {
  do await askPage(observing, scan, numbers);
  while (scan.turn());
  return scan.result();
}

/** Asks every server for one page. Ends when all servers known to owe one have answered, or after `capMs`. */
function askPage<T>(
  { connection, inboxPrefix, account, answered }: ObserverConnection,
  scan: AccountScan<T>,
  { settleMs, capMs }: Pick<SweepNumbers, 'settleMs' | 'capMs'>,
): Promise<void> {
  return new Promise((resolve) => {
    let settle: NodeJS.Timeout | undefined;
    let over = false;
    const end = () => {
      over = true;
      clearTimeout(settle);
      clearTimeout(cap);
      subscription.unsubscribe();
      resolve();
    };
    const lose = (why: string) => {
      if (over) return;
      scan.fail(why);
      end();
    };
    const subscription = connection.subscribe(createInbox(inboxPrefix), {
      callback: (error, message) => {
        if (error !== null) return lose(error.message);
        if (message.headers?.code === NO_RESPONDERS) return lose('no server answered');
        scan.take(readJson(message.data));
        answered?.();
        if (scan.isSettled) return end();
        clearTimeout(settle);
        // Unknown servers get only `settleMs`. If a known server is silent or owes a page, only the cap ends the wait.
        if (scan.question().offset === 0 && scan.silence === undefined) settle = setTimeout(end, settleMs);
      },
    });
    // Only now, because `subscribe` throws on a closed connection, and `end` needs the subscription.
    const cap = setTimeout(end, capMs);
    void connection.closed().then(() => lose('the connection of the observer was lost'));
    connection.publish(connectionsSubject(account), JSON.stringify(scan.question()), {
      reply: subscription.getSubject(),
    });
  });
}
