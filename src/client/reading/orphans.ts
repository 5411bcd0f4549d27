/** Filters out orphans (child jobs whose parent has ended) for `cotal inbox` and MCP, whose users cannot check that themselves. */
import { linkOf } from '../../domain/client/child.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { JobStanding } from '../../domain/wire/ops/jobs.ts';
import type { Surfaced } from './receiver.ts';

/**
 * If the daemon does not answer whether a post is an orphan, the next posts are let through unchecked. That lasts for this
 * fraction of the time that was spent waiting for the answer.
 */
const UNCHECKED_SHARE = 0.1;

/**
 * Checks whether a post is still wanted. `unwanted` means that it is a child job which the daemon has removed, and `silent`
 * means that no daemon has answered.
 */
async function standingOf(post: Surfaced): Promise<JobStanding | 'silent'> {
  if (!post.durable || linkOf(post.message) === undefined) return 'wanted';
  try {
    return (await post.isPending()) ? 'wanted' : 'unwanted';
  } catch (error) {
    if (!(error instanceof Plane3Error)) throw error;
    return error.is('child.unknown') ? 'unknown' : 'silent';
  }
}

/**
 * Skips child jobs whose parent has ended. If no daemon answers, it lets all posts through, and stops checking for a moment so
 * that not every post has to wait for a timeout.
 */
export class OrphanFilter {
  #uncheckedUntil = 0;

  /**
   * Returns true if the post is an orphan, or the daemon cannot tell yet. It calls `retryLater` on such a post, so that the
   * post is delivered again if it turns out not to be an orphan.
   */
  async skips(post: Surfaced): Promise<boolean> {
    const began = performance.now();
    if (began < this.#uncheckedUntil) return false;
    const standing = await standingOf(post);
    const now = performance.now();
    if (standing === 'silent') this.#uncheckedUntil = now + UNCHECKED_SHARE * (now - began);
    const isSkipped = standing === 'unwanted' || standing === 'unknown';
    if (isSkipped) await post.retryLater();
    return isSkipped;
  }
}
