/**
 * Remembers, for each slot, the top-level requests whose child jobs have failed since the slot last confirmed a post. That lets
 * a worker recognize a post as the sibling of one that has just failed.
 */
import { linkOf } from '../../domain/client/child.ts';
import type { Message } from '../../domain/wire/message.ts';

/**
 * How many requests are remembered for each slot. The oldest can be forgotten, since a request's children
 * arrive close together.
 */
const MOST_REQUESTS = 64;

/**
 * Returns a key for the top-level request that a child job belongs to; undefined if the post is no child. A child's link
 * identifies its parent exactly, but a request further up only by its id.
 */
function requestOf(message: Message): string | undefined {
  const link = linkOf(message);
  if (link === undefined) return undefined;
  const { above, request, channel, seq, id } = link;
  const isBelowChild = above.length > 1 && request !== '';
  return JSON.stringify(isBelowChild ? [above[0], request] : [message.from.id, channel, seq, id]);
}

export class Streaks {
  readonly #requests = new Map<string, readonly string[]>();

  hasSibling(slot: string, message: Message): boolean {
    const failed = this.#requests.get(slot);
    const request = failed && requestOf(message);
    return request !== undefined && failed?.includes(request) === true;
  }

  add(slot: string, message: Message): void {
    const request = requestOf(message);
    if (request === undefined) return;
    const others = this.#requests.get(slot)?.filter((each) => each !== request) ?? [];
    this.#requests.set(slot, [...others, request].slice(-MOST_REQUESTS));
  }

  end(slot: string): void {
    this.#requests.delete(slot);
  }
}
