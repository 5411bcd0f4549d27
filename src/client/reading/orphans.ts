/** Filters out orphans (child jobs whose parent has ended) for `cotal inbox` and MCP, whose users cannot check that themselves. */
import { linkOf } from '../../domain/client/child.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { JobStanding } from '../../domain/wire/rail.ts';
import type { Surfaced } from './receiver.ts';

/** After a check that the daemon did not answer, posts are not checked for this fraction of the time that the check took. */
const UNCHECKED_SHARE = 0.1;

/**
 * Checks whether a post is still wanted. `unwanted` means that the daemon has removed this child job; `silent`,
 * that none answers.
 */
export async function standingOf(post: Surfaced): Promise<JobStanding | 'silent'> {
  if (!post.durable || linkOf(post.message) === undefined) return 'wanted';
  try {
    return (await post.isPending()) ? 'wanted' : 'unwanted';
  } catch (error) {
    if (!(error instanceof Plane3Error)) throw error;
    return error.is('child.unknown') ? 'unknown' : 'silent';
  }
}

/** Skips orphaned child jobs. While no daemon answers, all posts are let through, without each waiting for its own timeout. */
export class OrphanFilter {
  #uncheckedUntil = 0;

  /** Returns true for a post that is or may be an orphan. It calls `retryLater`, so the post comes again if the daemon keeps it. */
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
