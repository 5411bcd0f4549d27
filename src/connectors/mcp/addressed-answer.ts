/** Makes the answer of `inbox` with `addressed`: posts that are due again, then new ones from anywhere in the backlog. */
import { setTimeout as pause } from 'node:timers/promises';
import type { AddressedPost, Agent } from '../../client/client.ts';
import { ASK_EVERY_MS } from '../../client/reading/addressed.ts';
import { type Answer, type Asked, BEHIND, furtherAddressed } from './inbox-answer.ts';
import { type Item, type Keeper, receiptOf } from './keeper.ts';
import { WORK_MS } from './parameters.ts';
import { fitting } from './shown.ts';

const SEARCHING = 'Your backlog is long, and the search goes on with your next call.';
const HELD = 'Further posts for you are put off or held by another reader, or have only just come.';

export async function takeAddressed(
  agent: Agent,
  keeper: Keeper,
  asked: Asked,
): Promise<{ items: Item[]; answer: Answer }> {
  const { limit, until, signal, pageOf } = asked;
  const due = keeper.due.filter(({ isAddressed }) => isAddressed);
  const fittingCount = (found: readonly AddressedPost[]): number =>
    fitting([...due.map(({ page }) => page), ...found.map(({ msg, seq }) => pageOf(msg, seq))].slice(0, limit)).length;
  const room = (found: readonly AddressedPost[]): number =>
    fittingCount(found) < due.length + found.length ? -1 : limit - due.length - found.length;

  let { found, end, daemonBehind } = await search(agent, keeper, room, signal);
  while (due.length + found.length === 0 && end === 'complete' && performance.now() < until) {
    await pause(Math.min(ASK_EVERY_MS, Math.max(0, until - performance.now())), undefined, { signal });
    ({ found, end, daemonBehind } = await search(agent, keeper, room, signal));
  }
  const count = fittingCount(found);
  const items = [...due.slice(0, count), ...keeper.keepAhead(agent, found.slice(0, Math.max(0, count - due.length)))];
  const further = await furtherAddressed(agent, keeper, items);
  const behind = daemonBehind && BEHIND;
  const note = end === 'late' ? SEARCHING : end === 'complete' && further.addressed ? HELD : behind;
  const unconfirmed = new Set([...keeper.shown, ...items].map(({ receipt }) => receipt)).size;
  const answer = { you: agent.principal, posts: items.map(({ page }) => page), more: end !== 'complete', ...further };
  return { items, answer: { ...answer, ...(keeper.isExplicit && { unconfirmed }), ...(note && { note }) } };
}

/**
 * Collects the posts that the keeper does not have yet. It asks for no more than the answer has room for, because the keeper may
 * hold what it gets. `late`: the time of a call was not enough for the backlog.
 * @param room How many more posts the answer takes; negative if those that were found do not all fit.
 */
async function search(
  agent: Agent,
  keeper: Keeper,
  room: (found: readonly AddressedPost[]) => number,
  cancelled: AbortSignal,
): Promise<{ found: AddressedPost[]; end: 'complete' | 'enough' | 'late'; daemonBehind?: true | undefined }> {
  const late = AbortSignal.timeout(WORK_MS);
  const signal = AbortSignal.any([cancelled, late]);
  const own = new Set(keeper.held);
  const found: AddressedPost[] = [];
  try {
    for (let after = 0; room(found) >= 0;) {
      // If the answer is full, one further post only shows that there are more.
      const page = await (room(found) > 0
        ? keeper.addressed(agent, { after, limit: room(found), signal })
        : agent.addressed({ after, limit: 1, signal }));
      found.push(...page.items.filter(({ msg, seq }) => !own.has(receiptOf(msg, seq))));
      if (!page.more && room(found) >= 0) return { found, end: 'complete', daemonBehind: page.daemonBehind };
      after = page.after;
    }
    return { found, end: 'enough' };
  } catch (error) {
    if (error !== late.reason) throw error;
    return { found, end: 'late' };
  }
}
