/**
 * A connection that is opened on demand. It is opened at its first use, and again if it has closed, has stopped
 * answering, or is older than `renewAfterMs`.
 */
import type { NatsConnection } from '@nats-io/nats-core';
import { inboxPrefix } from '../../../domain/auth/permissions.ts';
import { messageOf } from '../../../domain/errors/catalogue.ts';
import type { Silent } from '../../ports.ts';
import { GatedBroker } from './gated-broker.ts';

export interface RedialOptions {
  readonly timeoutMs: number;
  /** How long a connection and its credential are used before they are replaced. */
  readonly renewAfterMs: number;
  dial(): Promise<{ readonly connection: NatsConnection; readonly publicKey: string }>;
}

interface Open<Parts> {
  readonly connection: NatsConnection;
  readonly parts: Parts;
  readonly until: number;
}

/**
 * A connection that is opened on demand. Callers do not use it directly, but through objects that `partsOf` builds on
 * each new connection, such as a client of a key-value bucket. `Parts` is their type, and `use` passes them to its
 * callback.
 */
export class Redialled<Parts> {
  readonly #setting: RedialOptions;
  readonly #partsOf: (broker: GatedBroker) => Parts;
  #open: Open<Parts> | undefined;
  #opening: Promise<Open<Parts> | Silent> | undefined;

  constructor(setting: RedialOptions, partsOf: (broker: GatedBroker) => Parts) {
    this.#setting = setting;
    this.#partsOf = partsOf;
  }

  async use<T extends { kind: string }>(work: (parts: Parts) => Promise<T>): Promise<T | Silent> {
    // Concurrent callers share one attempt to connect.
    this.#opening ??= this.#opened().finally(() => {
      this.#opening = undefined;
    });
    const open = await this.#opening;
    if ('kind' in open) return open;
    const outcome = await work(open.parts);
    // If neither the work nor a ping was answered, the connection is dead, and a retry on it would fail too. Closing it
    // makes the next call open a new one.
    if (outcome.kind === 'silent' && !(await this.#answersPing(open)) && this.#open === open) void this.close();
    return outcome;
  }

  async close(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    await open?.connection.close();
  }

  #answersPing({ connection }: Open<Parts>): Promise<boolean> {
    return new Promise((resolve) => {
      const late = setTimeout(resolve, this.#setting.timeoutMs, false);
      connection
        .flush()
        .then(
          () => resolve(true),
          () => resolve(false),
        )
        .finally(() => clearTimeout(late));
    });
  }

  async #opened(): Promise<Open<Parts> | Silent> {
    const { timeoutMs, renewAfterMs } = this.#setting;
    const now = performance.now();
    if (this.#open !== undefined && !this.#open.connection.isClosed() && now < this.#open.until) return this.#open;
    void this.close();
    try {
      const { connection, publicKey } = await this.#setting.dial();
      const gate = () => (connection.isClosed() ? 'the connection is closed' : undefined);
      const broker = new GatedBroker({ connection, inboxPrefix: inboxPrefix(publicKey), timeoutMs, gate });
      this.#open = { connection, parts: this.#partsOf(broker), until: now + renewAfterMs };
      return this.#open;
    } catch (error) {
      return { kind: 'silent', why: `the broker cannot be reached (${messageOf(error)})` };
    }
  }
}
