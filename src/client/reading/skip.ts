/** Skips the agent's backlog on one channel. The daemon does that a page at a time. */
import { parseChannel } from '../../domain/names.ts';
import type { Abortable } from '../abort.ts';
import { aWholeNumber, checkArgument } from '../check-options.ts';
import type { Daemon } from '../daemon.ts';

export interface Skipped {
  /** How many posts were skipped, and so are no longer pending. */
  readonly skipped: number;
  /** How many posts in the range stay pending, because they are addressed to the agent or were already delivered to a reader. */
  readonly kept: number;
}

/**
 * Skips pending posts page by page, and yields the running totals after each page. The daemon's first answer sets the last
 * sequence to skip, so posts that arrive in the meantime cannot keep the loop going.
 */
export async function* skipPages(
  daemon: Daemon,
  typed: string,
  named: number,
  options: Abortable,
): AsyncGenerator<Skipped & { readonly more: boolean }> {
  const channel = parseChannel(typed);
  checkArgument('upTo', named, aWholeNumber(0, Number.MAX_SAFE_INTEGER));
  let [skipped, kept] = [0, 0];
  for (let page = { upTo: named, after: 0, more: true }; page.more; ) {
    const next = await daemon.ask('skipPosts', { channel, upTo: page.upTo, after: page.after }, options);
    [skipped, kept, page] = [skipped + next.skipped, kept + next.kept, next];
    yield { skipped, kept, more: page.more };
  }
}
