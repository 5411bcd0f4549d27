/** A client's connection to the in-memory broker. Each direction keeps its order, and a cut loses what is on its way. */
import type { Pause, Silent } from '../../../src/services/ports.ts';
import type { MemoryBroker } from './broker.ts';
import { type Pace, Wire } from './wire.ts';

export const TIMEOUT_MS = 5_000;

export class Line {
  readonly broker: MemoryBroker;
  readonly pause: Pause;
  readonly #there: (arrive: () => void) => void;
  readonly #back: (arrive: () => void) => void;
  readonly #listeners = new Set<(isUp: boolean) => void>();
  #isCut = false;
  /** Undefined while the line is down. */
  #socket: object | undefined;

  constructor(of: { broker: MemoryBroker; pause: Pause; pace?: Pace }) {
    const wire = new Wire(of);
    this.broker = of.broker;
    this.pause = of.pause;
    this.#there = wire.newsOf('line.there');
    this.#back = wire.newsOf('line.back');
    of.broker.listen(() => this.#changed());
    this.#changed();
  }

  get isUp(): boolean {
    return this.#socket !== undefined;
  }

  listen(listener: (isUp: boolean) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut;
    this.#changed();
  }

  /** Runs `work` at the broker. With `back`, it runs something at the client, any number of times. */
  send(work: (back: (arrive: () => void) => void) => void): void {
    const socket = this.#socket;
    const unlessCut = (arrive: () => void) => () => socket !== undefined && socket === this.#socket && arrive();
    this.#there(unlessCut(() => work((arrive) => this.#back(unlessCut(arrive)))));
  }

  request<T>(work: (answer: (value: T) => void) => void): Promise<T | Silent> {
    if (!this.isUp) return Promise.resolve({ kind: 'silent', why: 'the connection is down' });
    return new Promise((resolve) => {
      this.send((back) => work((value) => back(() => resolve(value))));
      void this.pause(TIMEOUT_MS).then(() => resolve({ kind: 'silent', why: 'timeout' }));
    });
  }

  #changed(): void {
    const isUp = this.broker.isUp && !this.#isCut;
    if (isUp === this.isUp) return;
    this.#socket = isUp ? {} : undefined;
    for (const listener of [...this.#listeners]) listener(isUp);
  }
}
