/**
 * Waits for a new credential while the broker refuses the current one. That happens when a grant is narrowed, because the old
 * credential is revoked before the new one is written. The wait is limited by time and not by a number of attempts, because the
 * pace of reconnects depends on TLS, the servers and the network.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import type { Credential } from '../services/credential.ts';
import { REFUSALS } from '../services/nats/connection/connect.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { isRefusedCredential } from '../services/nats/connection/driver-errors.ts';
import type { Credentials } from './credentials.ts';

const WAIT_MS = 15_000;

/** A series of consecutive refusals of the credential. */
interface Streak {
  readonly timer: NodeJS.Timeout;
  count: number;
  last: { readonly credential: Credential; readonly error: Error };
  isOverdue: boolean;
}

export class RenewalWait {
  /** The broker's last refusal. It is set when this class gives up waiting and closes the connection. */
  refusal: Error | undefined;
  readonly #credentials: Credentials;
  #connection!: NatsConnection;
  #streak: Streak | undefined;

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  /**
   * True until the broker has been refusing the credential for `WAIT_MS`. After that, its refusals close the connection, as
   * they do when the credential cannot change.
   */
  get isPatient(): boolean {
    return this.#streak?.isOverdue !== true;
  }

  /**
   * Reads the credential again after each connection error. Closes the connection if the broker refuses the current credential
   * and no new one will ever be issued.
   */
  follow(connection: NatsConnection): void {
    this.#connection = connection;
    const endStreak = (): void => {
      clearTimeout(this.#streak?.timer);
      this.#streak = undefined;
    };
    watchOf(connection).hear({ reconnected: endStreak, closed: endStreak, error: (error) => void this.#hear(error) });
  }

  async #hear(error: Error): Promise<void> {
    if (isRefusedCredential(error)) this.#count(error);
    await this.#credentials.read();
    if (this.#credentials.isLast && watchOf(this.#connection).isRefused()) this.#giveUp(error);
  }

  #count(error: Error): void {
    const last = { credential: this.#credentials.shown, error };
    this.#streak ??= {
      timer: setTimeout(() => void this.#expire(), WAIT_MS).unref(),
      count: 0,
      last,
      isOverdue: false,
    };
    this.#streak.count++;
    this.#streak.last = last;
  }

  async #expire(): Promise<void> {
    const streak = this.#streak;
    const newest = await this.#credentials.newest('refusal');
    if (streak === undefined || streak !== this.#streak) return;
    streak.isOverdue = true;
    if (streak.count >= REFUSALS && newest.jwt === streak.last.credential.jwt) this.#giveUp(streak.last.error);
  }

  #giveUp(refusal: Error): void {
    this.refusal ??= refusal;
    void this.#connection.close();
  }
}
