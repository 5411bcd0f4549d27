/**
 * Counts a worker's replies to all that follows from one question. Hops bound only the length of a chain: among three
 * or more workers it branches at every reply.
 */
import { createHash } from 'node:crypto';
import type { Surfaced } from '../client/client.ts';
import { hopsOf } from '../domain/client/reply.ts';
import { replyId } from './reply.ts';

export interface Chain {
  replies: number;
}

const REMEMBERED_IDS = 20_000;

export class Chains {
  readonly #byId = new Map<string, Chain>();

  /** A post without hops begins a chain. */
  of(post: Surfaced): Chain {
    const { id, replyTo } = post.message;
    const keyOf = (each: string): string => createHash('sha256').update(`${post.channel} ${each}`).digest('base64');
    const parent = hopsOf(post.message) > 0 && replyTo ? keyOf(replyTo) : undefined;
    const chain = (parent && this.#byId.get(parent)) || { replies: 0 };
    for (const key of [...(parent ? [parent] : []), keyOf(id), keyOf(replyId(post))]) {
      this.#byId.delete(key);
      this.#byId.set(key, chain);
    }
    for (const oldest of this.#byId.keys()) {
      if (this.#byId.size <= REMEMBERED_IDS) break;
      this.#byId.delete(oldest);
    }
    return chain;
  }
}
