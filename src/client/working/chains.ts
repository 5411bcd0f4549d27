/**
 * Counts a worker's replies in each chain: all the posts that follow from one question. The limit on hops bounds only a chain's
 * length, and with three or more workers a chain also branches at every reply.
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

  /** Returns the chain that the post belongs to. A post that is no worker's reply (it has no hops) starts a new chain. */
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

  /** A Map keeps the order of insertion, so its first key is the one that was used longest ago. */
  #remember(key: string, chain: Chain): void {
    this.#byId.delete(key);
    this.#byId.set(key, chain);
    for (const oldest of this.#byId.keys()) {
      if (this.#byId.size <= REMEMBERED_IDS) break;
      this.#byId.delete(oldest);
    }
  }
}
