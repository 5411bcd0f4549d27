/** For readers that show posts to somebody who cannot ask whether they are still wanted. */
import { linkOf } from '../../domain/client/child.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { JobStanding } from '../../domain/wire/rail.ts';
import type { Surfaced } from './receiver.ts';

/** After a check without an answer, posts pass unchecked for this share of the time that it took. */
const UNCHECKED_SHARE = 0.1;

/** `unwanted`: a child job that the daemon has removed. `silent`: no daemon answers. */
export async function standingOf(post: Surfaced): Promise<JobStanding | 'silent'> {
  if (!post.durable || linkOf(post.message) === undefined) return 'wanted';
  try {
    return (await post.isPending()) ? 'wanted' : 'unwanted';
  } catch (error) {
    if (!(error instanceof Plane3Error)) throw error;
    return error.is('child.unknown') ? 'unknown' : 'silent';
  }
}

/** While no daemon answers, every post passes, and not each after a timeout of its own. */
export class OrphanFilter {
  #uncheckedUntil = 0;

  /** Puts off a post that may be an orphan, so that it comes again if the daemon has kept it. @returns Whether it did. */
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
