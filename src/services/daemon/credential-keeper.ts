/**
 * Holds the daemon's credential. All code that connects to the broker gets the credential here each time, so that it uses the
 * newest one and never an expired one. A credential counts as expired if its expiry date has passed, or if the broker has
 * rejected it as expired.
 */
import { accountOf } from '../../domain/auth/claims.ts';
import { isExpired, nextLook } from '../../domain/daemon/credential-life.ts';
import { describeError, Plane3Error } from '../../domain/errors/catalogue.ts';
import { type Credential, fingerprintOf, readCreds } from '../credential.ts';
import type { Clock } from '../ports.ts';

export interface CredentialSource {
  /** The file name of the credential, for messages. */
  readonly name: string;
  /** The current text of the creds file; undefined if there is none. */
  read(): Promise<string | undefined>;
}

export type Look =
  /** The source has a credential other than the current one. It becomes the candidate for replacing the current one. */
  | { kind: 'found'; fingerprint: string }
  | { kind: 'unchanged'; fingerprint: string }
  | { kind: 'unusable'; why: string };

export class CredentialKeeper {
  readonly #source: CredentialSource;
  readonly #clock: Clock;
  #current: Credential | undefined;
  #candidate: Credential | undefined;
  #looks = 0;
  /** The last credential that was used with each public user key. A connection must reconnect with the key that it first had. */
  readonly #byKey = new Map<string, Credential>();
  /** Fingerprints of the credentials that the broker has rejected as expired. */
  readonly #expired = new Set<string>();

  constructor({ source, clock }: { source: CredentialSource; clock: Clock }) {
    this.#source = source;
    this.#clock = clock;
  }

  /**
   * Reads the credential with which the daemon starts.
   * @throws Plane3Error `start.credential` if it is missing or has expired, or `credential.unreadable` if it cannot be parsed.
   */
  async begin(): Promise<Credential> {
    const text = await this.#source.read();
    if (text === undefined) throw new Plane3Error('start.credential', { reason: `${this.#source.name} is missing` });
    const credential = readCreds(text, this.#source.name);
    const expired = this.#whyExpired(credential);
    if (expired !== undefined) throw new Plane3Error('start.credential', { reason: expired });
    this.#use(credential);
    return credential;
  }

  /** The current credential, even if it has expired. */
  get current(): Credential {
    if (this.#current === undefined) throw new Error('no credential was read yet');
    return this.#current;
  }

  /**
   * Returns the credential for a new connection to the broker.
   * @throws Plane3Error `credential.expired` if that credential has expired.
   */
  freshest(): Credential {
    return this.#presentable(this.current);
  }

  /**
   * Returns the newest credential with this public user key, for a connection that reconnects.
   * @throws Plane3Error `credential.expired` if that credential has expired.
   */
  freshestOf(publicKey: string): Credential {
    return this.#presentable(this.#byKey.get(publicKey) ?? this.current);
  }

  /** Remembers that the broker has rejected this credential as expired. */
  expired({ jwt }: Pick<Credential, 'jwt'>): void {
    this.#expired.add(fingerprintOf(jwt));
  }

  nextLook(): { isDue: boolean; waitMs: number } {
    return nextLook(this.current.claims, this.#clock.now().wallMs);
  }

  /**
   * Reads the credential from its source again. If it is usable, it becomes the candidate for replacing the current one,
   * unless a later call of this method has begun meanwhile.
   */
  async look(): Promise<Look> {
    const look = ++this.#looks;
    this.#candidate = undefined;
    const { name } = this.#source;
    try {
      const text = await this.#source.read();
      if (text === undefined) return { kind: 'unusable', why: `${name} is missing` };
      const found = readCreds(text, name);
      const expired = this.#whyExpired(found);
      if (expired !== undefined) return { kind: 'unusable', why: expired };
      if (accountOf(found.claims) !== accountOf(this.current.claims)) {
        return { kind: 'unusable', why: `${name} is of another account` };
      }
      if (look === this.#looks) this.#candidate = found;
      const fingerprint = fingerprintOf(found.jwt);
      return { kind: fingerprint === fingerprintOf(this.current.jwt) ? 'unchanged' : 'found', fingerprint };
    } catch (error) {
      return { kind: 'unusable', why: describeError(error).message };
    }
  }

  /** The credential that the last call of `look()` has read. `adopt()` makes it the current one. */
  get candidate(): Credential {
    if (this.#candidate === undefined) throw new Error('no candidate was found');
    return this.#candidate;
  }

  /** Makes the candidate the current credential. */
  adopt(): void {
    this.#use(this.candidate);
  }

  #use(credential: Credential): void {
    this.#current = credential;
    this.#byKey.set(credential.publicKey, credential);
  }

  #presentable(credential: Credential): Credential {
    const why = this.#whyExpired(credential);
    if (why !== undefined) throw new Plane3Error('credential.expired', { reason: why });
    return credential;
  }

  #whyExpired({ jwt, claims }: Credential): string | undefined {
    const { name } = this.#source;
    const at = claims.exp === undefined ? '' : ` at ${new Date(claims.exp * 1000).toISOString()}`;
    if (isExpired(claims, this.#clock.now().wallMs)) return `${name} expired${at}`;
    return this.#expired.has(fingerprintOf(jwt)) ? `the broker has called ${name} expired` : undefined;
  }
}
