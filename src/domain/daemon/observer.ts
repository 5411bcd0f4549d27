/**
 * Checks the credential of the system observer before anything is claimed on the broker. It must exist, be valid, be
 * for our own accounts, and match the evictor. The evictor may be missing; evictions are then refused by name.
 */
import { type Accounts, eachAccount } from '../auth/accounts.ts';
import type { UserClaims } from '../auth/claims.ts';
import { connectionsSubject } from '../wire/subjects.ts';

export interface ObserverReading {
  readonly observer: UserClaims | undefined;
  readonly evictor: UserClaims | undefined;
  /** According to the delivery credential. */
  readonly accounts: Accounts;
  readonly nowMs: number;
}

/** Why the observer is refused; undefined if it is accepted. */
export function refuseObserver({ observer, evictor, accounts, nowMs }: ObserverReading): string | undefined {
  if (observer === undefined) return 'observer.creds is missing';
  if (observer.exp !== undefined && observer.exp * 1000 <= nowMs) {
    return `observer.creds expired at ${new Date(observer.exp * 1000).toISOString()}`;
  }
  const hidden = eachAccount(accounts).findLast(
    (each) => !observer.nats.pub?.allow?.includes(connectionsSubject(each)),
  );
  if (hidden !== undefined) {
    const whose = hidden === accounts.plane ? 'this daemon belongs' : 'the agents of this space belong';
    return `observer.creds may not look at account ${hidden}, which ${whose} to`;
  }
  if (evictor === undefined) return undefined;
  if (evictor.iss !== observer.iss) return 'observer.creds and evictor.creds are of different rotations';
  if (evictor.exp !== undefined && evictor.exp * 1000 <= nowMs) {
    return `evictor.creds expired at ${new Date(evictor.exp * 1000).toISOString()}`;
  }
  return undefined;
}
