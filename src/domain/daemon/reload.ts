/**
 * Requested reloads of the daemon's credential, and how one flight answers everyone who waits for it.
 * Credentials are identified by their fingerprint, the SHA-256 of the JWT.
 */

/** A waiting request. `expected`: fingerprint of the credential that the caller signed and stored. */
export interface Reload {
  readonly ticket: string;
  readonly expected: string;
}

export type ReloadAnswer =
  /** The credential is in use; the broker has accepted it. */
  | { readonly kind: 'adopted'; readonly fingerprint: string }
  | { readonly kind: 'starting' }
  /** The store has a different credential than expected. */
  | { readonly kind: 'other'; readonly expected: string; readonly found: string }
  | { readonly kind: 'unusable'; readonly why: string }
  /** The broker did not accept the credential. */
  | { readonly kind: 'unproved'; readonly fingerprint: string; readonly why: string };

export interface Answered {
  readonly ticket: string;
  readonly answer: ReloadAnswer;
}

/** `asked`: requests that wait for this flight. `later`: those that came after it started to read. */
export interface Waiting {
  readonly asked: readonly Reload[];
  readonly later: readonly Reload[];
}

/** Whether to prove the credential that was found: if nobody requested a reload, or somebody expects this one. */
export const isWanted = ({ asked }: Pick<Waiting, 'asked'>, fingerprint: string): boolean =>
  asked.length === 0 || asked.some(({ expected }) => expected === fingerprint);

/** Answers after a flight, and the requests that wait for the next one. */
export interface Settled {
  readonly answers: readonly Answered[];
  readonly left: readonly Reload[];
}

const other =
  (found: string) =>
  ({ ticket, expected }: Reload): Answered => ({ ticket, answer: { kind: 'other', expected, found } });

/** The flight ended with this credential in use. Later requests that expect it are answered too. */
export function succeeded({ asked, later }: Waiting, fingerprint: string): Settled {
  const isFor = ({ expected }: Reload) => expected === fingerprint;
  const adopted = [...asked, ...later]
    .filter(isFor)
    .map(({ ticket }): Answered => ({ ticket, answer: { kind: 'adopted', fingerprint } }));
  const others = asked.filter((reload) => !isFor(reload)).map(other(fingerprint));
  return { answers: [...adopted, ...others], left: later.filter((reload) => !isFor(reload)) };
}

/** Nobody expects the credential in the store, so it is not adopted. */
export const unwanted = ({ asked, later }: Waiting, found: string): Settled => ({
  answers: asked.map(other(found)),
  left: later,
});

/** The flight failed; everyone who waited for it gets the same answer. */
export const failed = ({ asked, later }: Waiting, answer: ReloadAnswer): Settled => ({
  answers: asked.map(({ ticket }) => ({ ticket, answer })),
  left: later,
});
