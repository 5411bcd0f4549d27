/** The posts that `cotal inbox --addressed` prints. The daemon shows them, and the other posts stay as they are. */

import { setTimeout as pause } from 'node:timers/promises';
import type { AddressedPost } from '../../client/client.ts';
import { isDaemonAway } from '../../client/patience.ts';
import { ASK_EVERY_MS } from '../../client/reading/addressed.ts';
import { BEHIND_NOTICE } from '../../connectors/warnings/behind-notice.ts';
import type { LookOptions } from './inbox-look.ts';

/**
 * Yields the posts a page at a time.
 * @param isConfirming The caller confirms each page, so each round can begin at the start, where posts may have gone back.
 * @throws Plane3Error as `Agent.addressed`. While it follows, only if the first request fails.
 */
export async function* addressedPages(
  { agent, follow, waitMs, stop, remark }: LookOptions,
  isConfirming: boolean,
): AsyncGenerator<AddressedPost[]> {
  const until = performance.now() + waitMs;
  let [after, hasFound, isLeftPending] = [0, false, false];
  for (let isFirst = true; !stop.aborted; isFirst = false) {
    const page = await agent.addressed({ after, signal: stop }).catch((error: unknown) => {
      if (!stop.aborted && (isFirst || !follow || !isDaemonAway(error))) throw error;
      // The next daemon may serve a restored store, where the position means something else.
      return { items: [], after: 0, more: false, omitted: [] };
    });
    for (const { seq, bytes } of page.omitted ?? []) remark(`! post #${seq} is too large to show (${bytes} bytes)`);
    if (page.items.length > 0) yield page.items;
    hasFound ||= page.items.length > 0;
    isLeftPending ||= (hasFound && !isConfirming) || Boolean(page.omitted?.length);
    after = page.more || isLeftPending ? page.after : 0;
    if (page.more) continue;
    const leftMs = follow ? ASK_EVERY_MS : hasFound ? 0 : until - performance.now();
    if (leftMs <= 0) return 'daemonBehind' in page ? remark(`! ${BEHIND_NOTICE}`) : undefined;
    // Rejects on Ctrl-C; the loop ends then.
    await pause(Math.min(leftMs, ASK_EVERY_MS), undefined, { signal: stop }).catch(() => {});
  }
}
