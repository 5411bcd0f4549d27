/** The requests whose children have failed in each slot since it last confirmed a post. */
import { linkOf } from '../../domain/client/child.ts';
import type { Message } from '../../domain/wire/message.ts';

/** For each slot. The children of a request arrive close together, so the oldest request is forgotten. */
const MOST_REQUESTS = 64;

/** Undefined if the post is no child. A link names the parent exactly, and a job further up only by its id. */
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
