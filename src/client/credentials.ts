/** The credential of an agent, which may change while it runs. */
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { Credential } from '../services/credential.ts';
import { onAbort } from './abort.ts';

export interface CredentialSource {
  /** Reads the credential anew. Undefined if it cannot change. With `manager.no-keys` it says that none will follow. */
  readonly reread?: () => Promise<Credential | undefined>;
  /** Timeout of a request, in milliseconds. */
  readonly timeoutMs: number;
}

export class Credentials {
  /** What the broker was last shown. */
  shown: Credential;
  /** The source has said that it has no further credential for this agent. */
  isLast = false;
  /** With the number of the read that gave it. */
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

  /** For a new connection. */
  show(): Credential {
    this.shown = this.#newest.credential;
    return this.shown;
  }

  /**
   * Waits for a read, at most for the request timeout. A read that ends later counts for the next call.
   * @param purpose Calls with the same one share a read, so that a burst reads once.
   */
  async newest(purpose: string): Promise<Credential> {
    if (this.mayChange && !this.#waits.has(purpose)) {
      const wait = this.#readInTime().finally(() => this.#waits.delete(purpose));
      this.#waits.set(purpose, wait);
    }
    await this.#waits.get(purpose);
    return this.#newest.credential;
  }

  /** A read counts for nothing if it fails, gives the credential of another agent, or was overtaken by a later one. */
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
