import type { AnyEventObject } from 'xstate';

/** The beginning of some paths: the name of an input, then events. Paths that begin alike get the same object. */
export class Prefix {
  isMarked = false;
  #longer: Map<string | AnyEventObject, Prefix> | undefined;

  followedBy(inputOrEvent: string | AnyEventObject): Prefix {
    this.#longer ??= new Map();
    return this.#longer.getOrInsertComputed(inputOrEvent, () => new Prefix());
  }
}
