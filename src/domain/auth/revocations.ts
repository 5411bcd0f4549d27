/**
 * Who is shut out of a space: the revoked users, and the signing keys that were dropped (docs/decisions/keys.md).
 *
 * Agents are signed by numbered keys. A revocation remembers which of them signed its user, and is forgotten when that
 * key is dropped: the broker then refuses the user anyway.
 */

/**
 * Who signed the credentials of a revoked user. `3`: signing key 3. `..3`: unknown, but no later key than 3.
 * `agents`, `plane`: a key of that account which is never dropped.
 */
export type Signer = string;
export const SIGNER = /^(agents|plane|(\.\.)?\d+)$/;
/** Of revocations that were made while a space had only one signing key. */
export const FIRST_SIGNER: Signer = '..0';

export interface Revocations {
  /** User key → seconds since the epoch. Credentials issued up to then are refused. */
  readonly revoked: Readonly<Record<string, number>>;
  /** User key → when its last credential expires. Absent if it never does, or if that is unknown. */
  readonly ends: Readonly<Record<string, number>>;
  /** Absent for `FIRST_SIGNER`. */
  readonly signers: Readonly<Record<string, Signer>>;
  /** Numbers of the signing keys that the broker accepts, ascending. The last one signs new agents. */
  readonly signingKeys: readonly number[];
  readonly droppedKeys: readonly number[];
}

export const NOBODY_REVOKED: Revocations = { revoked: {}, ends: {}, signers: {}, signingKeys: [0], droppedKeys: [] };

/** The time of a revocation that covers every credential of its user, whatever the clock showed at its issue. */
export const FOR_GOOD = 9_999_999_999;
/** A signing key gets a successor once it has this many revocations. */
export const REVOCATIONS_PER_KEY = 1_000;
/** The broker's clock decides when a credential has expired. It is assumed to differ from ours by less than this. */
const CLOCKS_DIFFER_S = 3_600;

export interface Revocation {
  readonly at: number;
  readonly signer: Signer;
  readonly end: number | undefined;
}
export type Listed = readonly [user: string, revocation: Revocation];

export const listOf = ({ revoked, signers, ends }: Revocations): Listed[] =>
  Object.entries(revoked).map(([user, at]) => [user, { at, signer: signers[user] ?? FIRST_SIGNER, end: ends[user] }]);

export function withList(keys: Pick<Revocations, 'signingKeys' | 'droppedKeys'>, list: Iterable<Listed>): Revocations {
  const revoked: Record<string, number> = {};
  const ends: Record<string, number> = {};
  const signers: Record<string, Signer> = {};
  for (const [user, { at, signer, end }] of list) {
    revoked[user] = at;
    if (end !== undefined) ends[user] = end;
    if (signer !== FIRST_SIGNER) signers[user] = signer;
  }
  return { revoked, ends, signers, signingKeys: keys.signingKeys, droppedKeys: keys.droppedKeys };
}

export const newestKey = ({ signingKeys }: Pick<Revocations, 'signingKeys'>): number => signingKeys.at(-1) ?? 0;
const isUnknown = (signer: Signer): boolean => signer.startsWith('..');
/** NaN for a key that is never dropped. */
const numberOf = (signer: Signer): number => Number(isUnknown(signer) ? signer.slice(2) : signer);

/** The signer of a user who has credentials of both. */
export const eitherSigner = (a: Signer, b: Signer): Signer =>
  a === b ? a : `..${Math.max(numberOf(a) || 0, numberOf(b) || 0)}`;

export const mayBeOfPlane = (signer: Signer): boolean => signer === 'plane' || isUnknown(signer);

/**
 * The revocations that one of two accounts needs. Users of the plane expire, so many of unknown origin that never do
 * are agents, and must not fill its JWT too.
 */
export function listFor(account: 'agents' | 'plane', state: Revocations): Listed[] {
  if (account === 'agents') return listOf(state).filter(([, { signer }]) => signer !== 'plane');
  const possible = listOf(state).filter(([, { signer }]) => mayBeOfPlane(signer));
  const likely = possible.filter(([, { signer, end }]) => signer === 'plane' || end !== undefined);
  return possible.length - likely.length > REVOCATIONS_PER_KEY ? likely : possible;
}

/** False once every key that can have signed the user is dropped. */
function isNeeded({ signer, end }: Revocation, signingKeys: readonly number[]): boolean {
  const number = numberOf(signer);
  if (end !== undefined || Number.isNaN(number)) return true;
  return signingKeys.some((each) => (isUnknown(signer) ? each <= number : each === number));
}

export interface Revoking {
  readonly users: readonly string[];
  readonly signer: Signer;
  /** The present, in seconds since the epoch. */
  readonly at: number;
  /** When the last credential of a user was issued, which is after `at` if the clock was set back; or `FOR_GOOD`. */
  readonly issued?: ReadonlyMap<string, number> | undefined;
  /** When the last credential of a user expires. */
  readonly ends?: ReadonlyMap<string, number> | undefined;
}

/** Also forgets users whose credentials expired over an hour ago, but changes the plane's list only if it has to. */
export function revoke(state: Revocations, { users, signer, at, issued, ends }: Revoking): Revocations {
  const list = new Map(listOf(state));
  for (const user of users) {
    const [before, end] = [list.get(user), ends?.get(user)];
    // The credential that followed the last revocation may be dated a second after it.
    const until = Math.max(at, issued?.get(user) ?? 0, before === undefined ? 0 : before.at + 1);
    const lastEnd = before === undefined ? end : end && before.end && Math.max(before.end, end);
    list.set(user, {
      at: Math.min(until, FOR_GOOD),
      signer: eitherSigner(before?.signer ?? signer, signer),
      end: lastEnd,
    });
  }
  const isOver = ({ end, signer: of }: Revocation): boolean =>
    end !== undefined && end + CLOCKS_DIFFER_S < at && (mayBeOfPlane(signer) || !mayBeOfPlane(of));
  return withList(
    state,
    [...list].filter(([, each]) => !isOver(each)),
  );
}

const union = (a: readonly number[], b: readonly number[]): number[] =>
  [...new Set([...a, ...b])].sort((x, y) => x - y);

/** Whoever is shut out by one of the two is shut out by the result. */
export function merge(ours: Revocations, theirs: Revocations): Revocations {
  const droppedKeys = union(ours.droppedKeys, theirs.droppedKeys);
  const signingKeys = union(ours.signingKeys, theirs.signingKeys).filter((each) => !droppedKeys.includes(each));
  const list = new Map<string, Revocation>();
  for (const [user, each] of [...listOf(ours), ...listOf(theirs)]) {
    if (!isNeeded(each, signingKeys)) continue;
    const other = list.get(user);
    list.set(user, other === undefined ? each : later(other, each));
  }
  return withList({ signingKeys, droppedKeys }, list);
}

/** Of two at the same time, one may come from a JWT that does not say who signed the user, or when it expires. */
function later(a: Revocation, b: Revocation): Revocation {
  if (a.at !== b.at) return a.at > b.at ? a : b;
  const known = [a.signer, b.signer].filter((each) => each !== FIRST_SIGNER);
  return {
    at: a.at,
    signer: known.length === 0 ? FIRST_SIGNER : known.reduce(eitherSigner),
    end: Math.max(a.end ?? 0, b.end ?? 0) || undefined,
  };
}

/** Drops signing keys with the revocations of their users. The newest key stays. */
export const dropKeys = (state: Revocations, numbers: readonly number[]): Revocations =>
  merge(state, { ...NOBODY_REVOKED, signingKeys: [], droppedKeys: numbers.filter((each) => each < newestKey(state)) });

/**
 * Adds a signing key. Its number is the time, so that a space that was restored from a backup does not use a key again
 * that signed agents after that backup.
 */
export const addKey = (state: Revocations, nowS: number): Revocations => ({
  ...state,
  signingKeys: [
    ...state.signingKeys,
    Math.max(nowS, ...[...state.signingKeys, ...state.droppedKeys].map((n) => n + 1)),
  ],
});

export const needsNewKey = (state: Revocations): boolean =>
  state.signingKeys.length === 0 ||
  listOf(state).filter(([, { signer, end }]) => end === undefined && numberOf(signer) === newestKey(state)).length >=
    REVOCATIONS_PER_KEY;
