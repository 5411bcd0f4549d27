/** Makes the answer of `inbox`: posts that are due again, then as many new ones as fit, and what else is pending. */

import { z } from 'zod';
import type { Agent, Message, PendingCount } from '../../client/client.ts';
import { endedJobSchema } from '../../domain/listen/exchange.ts';
import { coveredByAny, isSameMember } from '../../domain/names.ts';
import { BEHIND_NOTICE } from '../warnings/behind-notice.ts';
import { heldNotice, isAllHeld } from '../warnings/held-notice.ts';
import { type Checked, type Item, type Keeper, receiptOf } from './keeper.ts';
import { fitting, mostThatFit, type Shown, shareOf, shownSchema } from './shown.ts';

export const MAX_POSTS = 20;
/** How long to wait for posts that are pending but not handed off yet. */
const HAND_OFF_MS = 2_000;
const ON_THE_WAY = 'Posts are pending, but still on their way.';
export const BEHIND: string = `Call again soon: ${BEHIND_NOTICE}.`;
const HELD = 'If that reader has crashed, they come within a minute.';
const BLOCKED = 'Further posts wait until you confirm some.';
/** How many pending posts are looked at, to know how many fit into an answer. */
const PEEK_POSTS = 3 * MAX_POSTS;
const MAX_PEEK = 200;

const fetchedJobs = z.array(z.object({ id: z.string(), from: z.string() })).optional();

export const answerSchema = z.object({
  you: z.string(),
  posts: z.array(shownSchema),
  more: z.boolean().nullable().describe('null: unknown'),
  addressed: z.number().optional().describe('At least so many further posts are for you'),
  unconfirmed: z.number().optional().describe('Posts that you were shown and have to confirm, including these'),
  cancelled: fetchedJobs.describe('Jobs that you were shown, and that their senders took back'),
  withdrawn: fetchedJobs.describe('Jobs that you were shown, and that are no longer pending'),
  ended: z.array(endedJobSchema).optional().describe('Jobs that you have handed out, and that get no reply'),
  note: z.string().optional(),
});
export type Answer = z.infer<typeof answerSchema>;

export interface Asked {
  readonly limit: number;
  /** Until when to wait for a post, by `performance.now()`. */
  readonly until: number;
  readonly signal: AbortSignal;
  /** A daemon that hangs would cost each further request a timeout, and applications end a call after a minute. */
  readonly checked: Checked;
  /** A post as an answer would show it. */
  pageOf(message: Message, seq: number): Shown;
}

/** Null if it is unknown. */
export const pendingOf = (agent: Agent): Promise<PendingCount | null> => agent.pendingCount().catch(() => null);

export async function takeAnswer(
  agent: Agent,
  keeper: Keeper,
  asked: Asked,
): Promise<{ items: Item[]; answer: Answer }> {
  const { limit, until, signal } = asked;
  const mayAsk = asked.checked === 'checked';
  const [known, delivered = 0, next] = await Promise.all([
    mayAsk ? pendingOf(agent) : null,
    agent.deliveredCount(),
    mayAsk ? lookAhead(agent, keeper, asked) : undefined,
  ]);
  const due = keeper.due;
  const share = 1 - shareOf(due.map(({ page }) => page));
  const fits = next && Math.max(due.length === 0 ? 1 : 0, mostThatFit(next, share));
  // Without a look it takes all: posts that went back keep their order only if the next call takes them all.
  const wanted =
    due.length >= limit || share <= 0 ? 0 : fits === undefined ? MAX_POSTS : Math.min(fits, limit - due.length);
  const awaited = (known?.pending ?? 0) - keeper.aheadCount;
  const isComing = awaited > 0 && !isAllHeld({ ...known, pending: awaited, held: delivered });
  const waitMs = Math.max(isComing ? HAND_OFF_MS : 0, due.length > 0 ? 0 : until - performance.now());
  const taken = wanted === 0 ? [] : await keeper.take(agent, { limit: wanted, waitMs, signal });
  const all = [...due, ...taken];
  const posts = fitting(all.slice(0, limit).map(({ page }) => page));
  const left = all.slice(posts.length);
  // "No posts" must be known, so then a silent daemon is an error.
  const count = async (): Promise<PendingCount | null> => (mayAsk ? pendingOf(agent) : null);
  const owed = posts.length === 0 ? await agent.pendingCount() : await count();
  const own = keeper.isExplicit ? keeper.held.length : taken.length;
  const rest: Pick<Answer, 'more' | 'note'> =
    left.length > 0
      ? { more: true }
      : await restOf(agent, keeper, { owed, own, isFull: taken.length === wanted, isEmpty: posts.length === 0 });
  const unconfirmed = keeper.isExplicit && { unconfirmed: own - left.filter(({ page }) => !page.repeated).length };
  const items = all.slice(0, posts.length);
  const further = owed !== null && (rest.more || rest.note) && (await furtherAddressed(agent, keeper, items));
  const behind = owed?.daemonBehind && { note: BEHIND };
  return { items, answer: { you: agent.principal, posts, ...behind, ...rest, ...further, ...unconfirmed } };
}

/** Counts the addressed posts besides those that the model has seen, or sees now. Nothing if the daemon does not say. */
export async function furtherAddressed(
  agent: Agent,
  keeper: Keeper,
  items: readonly Item[],
): Promise<Pick<Answer, 'addressed'>> {
  const count = await agent.countAddressed().catch(() => undefined);
  const seen = [...keeper.shown, ...items.filter(({ page }) => !page.repeated)].filter((item) => item.isAddressed);
  return count === undefined ? {} : { addressed: Math.max(0, count - seen.length) };
}

/** The posts that a pull would bring; undefined if the daemon does not show them. */
async function lookAhead(
  agent: Agent,
  keeper: Keeper,
  { pageOf }: Asked,
): Promise<{ someOf: Shown[]; next: Shown[] } | undefined> {
  const held = new Set(keeper.held);
  const page = await agent.peek({ limit: Math.min(PEEK_POSTS + held.size, MAX_PEEK) }).catch(() => undefined);
  if (page === undefined) return undefined;
  const others = page.items.filter(({ msg, seq }) => !held.has(receiptOf(msg, seq)));
  const posts = (delivered: boolean): Shown[] =>
    others.filter((item) => item.delivered === delivered).map(({ msg, seq }) => pageOf(msg, seq));
  return { someOf: posts(true), next: posts(false) };
}

/** Checks the posts that an answer would take from the server's memory, before either way to read makes that answer. */
export async function checkKept(agent: Agent, keeper: Keeper): Promise<Checked> {
  const [checked = 'checked'] = await Promise.all([keeper.withdrawEnded?.(agent), authorizeDue(agent, keeper)]);
  return checked;
}

/** This needs no daemon: the broker has just accepted the credential, so its grant is the current one. */
async function authorizeDue(agent: Agent, keeper: Keeper): Promise<void> {
  if (keeper.due.length === 0) return;
  const [{ read }, rows] = await Promise.all([agent.grant(), agent.memberships().catch(() => [])]);
  const isWithdrawn = ({ member, page: { channel, seq } }: Item): boolean =>
    !isSameMember(member, agent.member) ||
    !coveredByAny(read, channel) ||
    rows.some((row) => row.channel === channel && row.state === 'left' && (seq ?? 0) <= (row.leaveCursor ?? 0));
  keeper.withdraw(keeper.due.filter(isWithdrawn).map(({ receipt }) => receipt));
}

/** What is pending besides the posts that this server has. Unless the take was full, no returned post was waiting. */
async function restOf(
  agent: Agent,
  { aheadCount, isExplicit }: Keeper,
  { owed, own, isFull, isEmpty }: { owed: PendingCount | null; own: number; isFull: boolean; isEmpty: boolean },
): Promise<Pick<Answer, 'more' | 'note'>> {
  if (owed === null) return { more: null };
  const { pending } = owed;
  // Posts that are confirmed by being shown are about to leave the window.
  const blocked = isExplicit || own === 0 ? owed.blocked : undefined;
  const delivered = (await agent.deliveredCount()) ?? own;
  // The daemon may have withdrawn some of them.
  const kept = Math.min(own - aheadCount, delivered);
  if (pending <= kept + aheadCount) return { more: false };
  if (blocked && kept >= owed.handedOff) return { more: false, note: BLOCKED };
  if (isFull) return { more: true };
  const counts = { pending: pending - kept, held: delivered - kept };
  if (isAllHeld({ pending, blocked, held: delivered }) && counts.held > 0) {
    return { more: false, note: `${heldNotice(counts)}. ${HELD}` };
  }
  return { more: true, ...(isEmpty && { note: ON_THE_WAY }) };
}
