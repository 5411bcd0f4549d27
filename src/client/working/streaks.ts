/**
 * A worker pauses when several posts in a row fail, but failed child jobs of the same top-level request count as one failure. To
 * recognize such siblings, this remembers the requests whose children have failed. It does so for each slot (a `worker` actor,
 * which runs one post at a time), until that slot confirms a post.
 */
import { linkOf } from '../../domain/client/child.ts';
import type { Message } from '../../domain/wire/message.ts';

/**
 * How many top-level requests with a failed child job are remembered for each `worker` actor. It is safe to forget the oldest,
 * because the children of one request arrive close together.
 */
const MOST_REQUESTS = 64;

/**
 * Returns a key for the top-level request that a child job belongs to, or undefined if the post is not a child job. If that
 * request is the child's parent, the key identifies its post exactly. For a deeper child, only the request's id and the agent
 * that works on it are known.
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
