/** The credential of an agent, which may change while it runs. */
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { Credential } from '../services/credential.ts';
import { onAbort } from './abort.ts';

export interface CredentialSource {
  /** Reads the credential again. It rejects with `manager.no-keys` if no newer one will ever come. Unset for a fixed credential. */
  readonly reread?: () => Promise<Credential | undefined>;
  /** Timeout of a request, in milliseconds. */
  readonly timeoutMs: number;
}

export class Credentials {
  /** The credential that was last presented to the broker. */
  shown: Credential;
  /** The source has said that it has no further credential for this agent. */
  isLast = false;
  /** The newest known credential, and the serial number of the read that returned it. */
  #newest: { readonly credential: Credential; readonly read: number };
  #reads = 0;
  readonly #source: CredentialSource;
  readonly #waits = new Map<string, Promise<void>>();
  readonly #closed = new AbortController();

  constructor(credential: Credential, source: CredentialSource) {
    this.shown = credential;
    this.#newest = { credential, read: 0 };
    this.#source = source;
  }

  get mayChange(): boolean {
    return this.#source.reread !== undefined;
  }

  /** Returns the newest credential for a new connection, and remembers it as `shown`. */
  show(): Credential {
    this.shown = this.#newest.credential;
    return this.shown;
  }

  /**
   * Reads the credential again and returns the newest one known. It waits at most for the request timeout; the result of a
   * slower read is kept for the next call.
   * @param purpose Concurrent calls with the same purpose share one read, so that a burst of calls reads only once.
   */
  async newest(purpose: string): Promise<Credential> {
    if (this.mayChange && !this.#waits.has(purpose)) {
      const wait = this.#readInTime().finally(() => this.#waits.delete(purpose));
      this.#waits.set(purpose, wait);
    }
    await this.#waits.get(purpose);
    return this.#newest.credential;
  }

  /**
   * Reads the credential again. The result is ignored if the read fails, is another agent's, or a later read
   * has finished first.
   */
  async read(): Promise<void> {
    const read = ++this.#reads;
    this.isLast = false;
    const credential = await this.#source.reread?.().catch((error: unknown) => {
      this.isLast = error instanceof Plane3Error && error.is('manager.no-keys');
      return undefined;
    });
    if (credential?.publicKey === this.shown.publicKey && read > this.#newest.read) this.#newest = { credential, read };
  }

  /** Ends all waits, whose timers would keep the process alive. */
  close(): void {
    this.#closed.abort();
  }

  async #readInTime(): Promise<void> {
    let late: NodeJS.Timeout | undefined;
    let stopListening = (): void => {};
    await new Promise<void>((end) => {
      late = setTimeout(end, this.#source.timeoutMs);
      stopListening = onAbort(this.#closed.signal, end);
      void this.read().then(end);
    });
    clearTimeout(late);
    stopListening();
  }
}
