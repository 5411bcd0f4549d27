/**
 * Which standing credentials `up` renews, and why. Observer and evictor are always renewed together. If only the
 * evictor is missing, that is a deliberate setup (refuse new connections, but evict nobody) and is not changed.
 */
import type { Accounts } from './accounts.ts';
import { accountOf, type UserClaims } from './claims.ts';
import { permissionsOf } from './permissions.ts';
import { accountOfProfile, type Profile } from './profiles.ts';

/** A credential as it was found; `why` says why it is unreadable. */
export type FoundCredential =
  | { readonly kind: 'missing' }
  | { readonly kind: 'unreadable'; readonly why: string }
  | { readonly kind: 'found'; readonly claims: UserClaims };

export interface AskedOfCredentials {
  readonly accounts: Accounts;
  /** Public key of the system account. */
  readonly system: string;
  readonly nowMs: number;
  /** Share of its lifetime that a credential must have left (0 to 1). */
  readonly least: number;
}

/** The credentials that a daemon uses all the time. */
export const STANDING = ['delivery', 'observer', 'evictor'] as const;

/** An evictor that is missing beside an observer was removed on purpose. */
export const wantsEvictor = (observer: FoundCredential, evictor: FoundCredential, createsEvictor = true): boolean =>
  evictor.kind !== 'missing' || (createsEvictor && observer.kind === 'missing');

/** The profiles of the standing credentials. */
export const standingProfiles = ({ space, accounts }: { space: string; accounts: Accounts }) =>
  ({
    delivery: { profile: 'delivery', space },
    observer: { profile: 'observer', accounts },
    evictor: { profile: 'evictor' },
  }) as const;

/** Why a credential must be renewed; undefined if it is good. */
export function whyStale(found: FoundCredential, profile: Profile, asked: AskedOfCredentials): string | undefined {
  if (found.kind !== 'found') return found.kind === 'missing' ? 'missing' : found.why;
  const { claims } = found;
  const account = { ...asked.accounts, system: asked.system }[accountOfProfile(profile.profile)];
  if (accountOf(claims) !== account) return 'of another account';
  if (!hasPermissionsOf(claims, profile)) return 'has outdated permissions';
  return whyEnding(claims, asked.nowMs, asked.least);
}

/** When a credential was issued, and when it expires, in seconds since the epoch. */
export type Life = { readonly iat: number; readonly exp?: number | undefined };

/** Says so if a credential has less than the share `least` of its lifetime left. */
export function whyEnding({ exp, iat }: Life, nowMs: number, least: number): string | undefined {
  if (exp === undefined) return undefined;
  const left = exp * 1000 - nowMs;
  if (left <= 0) return `expired at ${new Date(exp * 1000).toISOString()}`;
  return left < (exp - iat) * 1000 * least ? `expires at ${new Date(exp * 1000).toISOString()}` : undefined;
}

/** False for a credential that another version of plane3 issued, if the profile has changed since. */
function hasPermissionsOf({ sub, nats }: UserClaims, profile: Profile): boolean {
  const { publish, subscribe } = permissionsOf(profile, sub);
  return nats.pub?.allow?.join(' ') === publish.join(' ') && nats.sub?.allow?.join(' ') === subscribe.join(' ');
}

/** Why observer and evictor must both be renewed; undefined if they are good. */
export function whyRenewPair(
  { observer, evictor }: { observer: FoundCredential; evictor: FoundCredential },
  asked: AskedOfCredentials,
): string | undefined {
  const stale = whyStale(observer, { profile: 'observer', accounts: asked.accounts }, asked);
  if (stale !== undefined) return `observer.creds: ${stale}`;
  if (evictor.kind === 'missing') return undefined;
  const late = whyStale(evictor, { profile: 'evictor' }, asked);
  return late === undefined ? undefined : `evictor.creds: ${late}`;
}
