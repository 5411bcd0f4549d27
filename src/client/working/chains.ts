/**
 * Counts a worker's replies in each chain, so that workers cannot flood a channel by answering each other. A chain is
 * all the posts that follow from one question. Limiting its length is not enough: with three or more workers, every
 * reply gets several replies.
 */
import { createHash } from 'node:crypto';
import { hopsOf } from '../../domain/client/reply.ts';
import type { Surfaced } from '../reading/receiver.ts';
import { replyId } from './reply.ts';

export interface Chain {
  replies: number;
}

const REMEMBERED_IDS = 20_000;

export class Chains {
  readonly #byId = new Map<string, Chain>();

  /**
   * Returns the chain of replies that the post belongs to. A post without `hops` is not a worker's reply, and starts a new one.
   */
  of(post: Surfaced, principal: string): Chain {
    const { id, replyTo } = post.message;
    const keyOf = (each: string): string => createHash('sha256').update(`${post.channel} ${each}`).digest('base64');
    const parent = hopsOf(post.message) > 0 && replyTo ? keyOf(replyTo) : undefined;
    const known = parent === undefined ? undefined : this.#byId.get(parent);
    const chain = known ?? { replies: 0 };
    if (parent !== undefined) this.#remember(parent, chain);
    this.#remember(keyOf(id), chain);
    this.#remember(keyOf(replyId(post, principal)), chain);
    return chain;
  }

  /**
   * Remembers the chain of a post, and forgets the least recently used keys. Those come first, as a Map keeps insertion order.
   */
  #remember(key: string, chain: Chain): void {
    this.#byId.delete(key);
    this.#byId.set(key, chain);
    for (const oldest of this.#byId.keys()) {
      if (this.#byId.size <= REMEMBERED_IDS) break;
      this.#byId.delete(oldest);
    }
  }
}
