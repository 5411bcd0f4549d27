/**
 * Lists who is subscribed in an account, according to all known servers of the broker. A client's own claim to be
 * connected proves nothing.
 */
import { AccountScan, type ScanOf, sweepNumbers } from '../../../domain/daemon/sweep.ts';
import { clusterInfoOf, type ObserverConnection, scanAccount } from './account-scan.ts';

export interface Subscriber {
  /** Public key of the connection's credential. */
  readonly user: string;
  readonly subjects: readonly string[];
}

export type SubscribersRead =
  | { kind: 'read'; subscribers: Subscriber[] }
  /** A known server was silent, or an answer was incomplete. That somebody is missing then means nothing. */
  | { kind: 'incomplete'; why: string };

type Seen = { user: string | undefined; subjects: readonly string[] };
const subscriptions: ScanOf<Seen> = {
  subscriptions: true,
  read: ({ authorized_user: user, subscriptions_list: subjects = [] }) => ({ user, subjects }),
};

/** Scans the account once, by the rules of the sweep (`src/domain/daemon/sweep.ts`). */
export async function readSubscribers(observing: ObserverConnection): Promise<SubscribersRead> {
  const { urls } = clusterInfoOf(observing.connection);
  const scan = new AccountScan(sweepNumbers, { urls, expected: [] }, subscriptions);
  const result = await scanAccount(observing, scan, sweepNumbers);
  if (result.kind === 'incomplete') return { kind: 'incomplete', why: result.why };
  const found = new Map<string, Set<string>>();
  for (const { user, subjects } of result.connections) {
    if (user === undefined) continue;
    const known = found.getOrInsert(user, new Set<string>());
    for (const subject of subjects) known.add(subject);
  }
  return { kind: 'read', subscribers: [...found].map(([user, subjects]) => ({ user, subjects: [...subjects] })) };
}
