/** Skips the agent's backlog on one channel. The daemon does that a page at a time. */
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { parseChannel } from '../../domain/names.ts';
import type { Abortable } from '../abort.ts';
import { aWholeNumber, checkArgument } from '../check-options.ts';
import type { Daemon } from '../daemon.ts';

/** The result of `agent.skip()`. */
export interface Skipped {
  /** How many posts were skipped, and so are no longer pending. */
  readonly skipped: number;
  /** How many posts in the range stay pending, because they are addressed to the agent or were already delivered to a reader. */
  readonly kept: number;
}

/**
 * Skips pending posts page by page, and yields the running totals after each page. The daemon's first answer sets the last
 * sequence to skip, so posts that arrive in the meantime cannot keep the loop going.
 * @throws Plane3Error `skip.stalled` if for `timeoutMs` neither the pages advance nor the fan-out that they wait for.
 */
export async function* skipPages(
  daemon: Daemon,
  typed: string,
  named: number,
  { timeoutMs, ...options }: Abortable & { readonly timeoutMs: number },
): AsyncGenerator<Skipped & { readonly more: boolean }> {
  const channel = parseChannel(typed);
  checkArgument('upTo', named, aWholeNumber(0, Number.MAX_SAFE_INTEGER));
  let [skipped, kept] = [0, 0];
  let [floor, advancedAt] = [0, performance.now()];
  for (let page = { upTo: named, after: 0, more: true }; page.more;) {
    const next = await daemon.ask('skipPosts', { channel, upTo: page.upTo, after: page.after }, options);
    const isStill = next.more && next.after <= page.after;
    const writer = isStill ? await daemon.ask('writerFloor', {}, options) : { floor };
    const reached = Math.min(writer.floor, next.upTo);
    if (!isStill || reached > floor) [floor, advancedAt] = [reached, performance.now()];
    if (performance.now() - advancedAt > timeoutMs) throw new Plane3Error('skip.stalled', { channel, count: skipped });
    [skipped, kept, page] = [skipped + next.skipped, kept + next.kept, next];
    yield { skipped, kept, more: page.more };
  }
}
