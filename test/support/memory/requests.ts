/** Passes requests on the rails to one of the responders. */
import type { RailName } from '../../../src/domain/wire/subjects.ts';

export interface RawRequest {
  readonly rail: RailName;
  readonly subject: string;
  readonly reply: string;
  readonly data: Uint8Array;
  answer(data: Uint8Array): void;
}

export class Requests {
  readonly #responders = new Set<(request: RawRequest) => void>();
  #next = 0;

  respond(responder: (request: RawRequest) => void): () => void {
    this.#responders.add(responder);
    return () => this.#responders.delete(responder);
  }

  /** Passes the request to one responder, like a queue group. False if there is none. */
  send(request: RawRequest): boolean {
    const all = [...this.#responders];
    const one = all[this.#next++ % Math.max(1, all.length)];
    one?.(request);
    return one !== undefined;
  }
}
