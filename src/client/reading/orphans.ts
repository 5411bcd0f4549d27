/** For readers that show posts to somebody who cannot ask whether they are still wanted. */
import { linkOf } from '../../domain/client/child.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { Surfaced } from './receiver.ts';

/**
 * Whether the post is a child job that must not be shown: the daemon has removed it, or does not know yet whether it is wanted.
 * While no daemon answers, every post may be shown.
 */
export async function mayBeOrphan(post: Surfaced): Promise<boolean> {
  if (!post.durable || linkOf(post.message) === undefined) return false;
  try {
    return !(await post.isPending());
  } catch (error) {
    if (!(error instanceof Plane3Error)) throw error;
    return error.is('child.unknown');
  }
}

/** Puts such a post off, so that it comes again if the daemon has kept it. @returns Whether it did. */
export async function skipIfOrphan(post: Surfaced): Promise<boolean> {
  const isSkipped = await mayBeOrphan(post);
  if (isSkipped) await post.retryLater();
  return isSkipped;
}
