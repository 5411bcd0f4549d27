/**
 * Keeps posts in the order of their calls while some are not ready to be sent, because they still need an
 * address, a wider credential, or a subscription to replies. Each recipient of direct posts has its own queue
 * (a "line"), and all ordinary channels share one.
 */
import { recipientOf } from '../../domain/client/direct.ts';

export interface Place {
  /** Gives up this place in the queue as soon as all earlier places are given up, and then calls `pass`. */
  leave(pass?: () => void): void;
}

interface Link {
  isFirst: boolean;
  /** The callback that was given to `leave`. Undefined until the post that holds this place is ready to be sent. */
  pass?: () => void;
  next?: Link;
}

export class Lines {
  /** The last place of each non-empty queue, by recipient. The key `undefined` stands for all ordinary channels. */
  readonly #last = new Map<string | undefined, Link>();

  join(channel: string): Place {
    const line = recipientOf(channel);
    const ahead = this.#last.get(line);
    const link: Link = { isFirst: ahead === undefined };
    if (ahead !== undefined) ahead.next = link;
    this.#last.set(line, link);
    return {
      leave: (pass = () => {}) => {
        link.pass = pass;
        if (link.isFirst) this.#advance(line, link);
      },
    };
  }

  #advance(line: string | undefined, first: Link): void {
    let link: Link | undefined = first;
    for (; link?.pass !== undefined; link = link.next) link.pass();
    if (link === undefined) this.#last.delete(line);
    else link.isFirst = true;
  }
}
