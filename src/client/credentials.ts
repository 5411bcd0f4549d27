/** The credential of an agent, which may change while it runs. */
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { Credential } from '../services/credential.ts';
import { onAbort } from './abort.ts';

export interface CredentialSource {
  /**
   * Reads the credential again. Rejects with `manager.no-keys` if no newer credential will ever be issued. This function is
   * absent if the credential cannot change.
   */
  readonly reread?: () => Promise<Credential | undefined>;
  /** Timeout of a request, in milliseconds. */
  readonly timeoutMs: number;
}

export class Credentials {
  /** The credential that was last presented to the broker. */
  shown: Credential;
  /** True if the last read failed with `manager.no-keys`, which means that this agent will never get a newer credential. */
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
   * Reads the credential again and returns the newest one known. If the read takes longer than the request timeout, this
   * returns without waiting for it, and the next call gets its result.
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
   * Reads the credential again. The known credential is kept if the read fails, if it returns another agent's credential, or if
   * a read that started later has already finished.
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

  /** Stops waiting for reads of the credential, because the timers of those waits would keep the process alive. */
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
