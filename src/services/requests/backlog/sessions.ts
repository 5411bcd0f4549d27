/** Answers the listener and the MCP server of an interactive session. No answer has anything that a sender has chosen. */
import { isDirectChannelOf } from '../../../domain/client/direct.ts';
import { type Member, principalOf } from '../../../domain/names.ts';
import { keyIn } from '../../../domain/wire/epoch.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { REPORT_MS } from '../../../domain/wire/reports.ts';
import type { CancelledJob, WakingPost } from '../../../domain/wire/sessions.ts';
import type { Summary } from '../../pending/summary.ts';
import { STALLED_MAX } from '../../presence/reader-reports.ts';
import { Access } from '../../reader/access/access.ts';
import { shortId } from '../../short-id.ts';
import { answered } from '../../silence.ts';
import { firstThatFit } from '../page-filler.ts';
import type { PeriodParts } from '../period-parts.ts';
import type { Aside } from '../read-turns.ts';
import { briefly } from '../short-waits.ts';
import { isGivenBack } from './peek-addressed.ts';

/** Lists the newest posts, so that no number of older ones that stay unconfirmed can hide a new one. */
export async function listWaking(ports: PeriodParts, member: Member): Promise<DataOf<'listWaking'>> {
  const newest = await ports.addressed.newest(member);
  if (newest === undefined) return {};
  const pending = await readable(ports, member, newest.summaries.toReversed());
  const all = pending.map((summary) => ({
    // A broker that loses its newest entries gives their sequences out again within one epoch.
    name: `${keyIn(ports.epoch?.() ?? 0, summary.at)}@${summary.storedAt}`,
    ...stateOf(ports, member, summary, newest.delivered.get(summary.at) === true),
  }));
  const cancelled = firstThatFit(cancelledJobs(ports, member, pending), ports.maxPayload() / 2, []);
  const posts = firstThatFit(all, ports.maxPayload(), cancelled);
  const list = { posts, ...(cancelled.length > 0 && { cancelled }) };
  return { list: { ...list, digest: shortId(JSON.stringify(list)) }, takesUnwakeable: true };
}

/** A post that is pending was not cancelled: a CHAT that has lost its end has given it the sequence of one that was. */
function cancelledJobs({ reports, cancelled }: PeriodParts, member: Member, pending: Summary[]): CancelledJob[] {
  return reports.holds
    .fetched(principalOf(member))
    .filter(({ entry }) => isDirectChannelOf(entry.channel, member.actor) && cancelled.mayBeFinal(entry.seq))
    .filter(({ print }) => !pending.some((post) => post.print === print))
    .map(({ print, holder }) => ({ name: print, holder }));
}

/** The first listening agents with posts that no reader has, and that wake nobody because of their hops. */
export async function listBeyondHops(ports: PeriodParts): Promise<NonNullable<DataOf<'owed'>['beyondHops']>> {
  const agents = (await ports.addressed.beyondHops()).flatMap(({ member, summaries, delivered }) => {
    const agent = principalOf(member);
    const free = summaries.filter(
      (post) => stateOf(ports, member, post, delivered.get(post.at) === true).state === 'free',
    );
    return free.length > 0 && ports.reports.listeners.presence(agent).listening ? { agent, posts: free.length } : [];
  });
  return agents.sort((a, b) => a.agent.localeCompare(b.agent)).slice(0, STALLED_MAX);
}

async function readable(ports: PeriodParts, member: Member, summaries: Summary[]): Promise<Summary[]> {
  if (summaries.length === 0) return [];
  const access = answered(await Access.read(ports.rows, member, summaries));
  return summaries.filter((post) => access.release({ entry: post }) !== undefined);
}

function stateOf(ports: PeriodParts, member: Member, summary: Summary, isDelivered: boolean): Omit<WakingPost, 'name'> {
  const [{ holds, listenedMs }, principal] = [ports.reports, principalOf(member)];
  const isTaken =
    holds.isAwaited(principal, summary) ||
    (isDelivered && !isGivenBack(ports, member, summary.seq)) ||
    (listenedMs < FIRST_HOLDS_MS && summary.storedAt < periodBegan(ports));
  return holds.holdOf(principal, summary) ?? { state: isTaken ? 'taken' : 'free' };
}

/** Only new posts, cancels and changed holds end the wait. Any other change is found at the start of the next request. */
export async function listen(
  ports: PeriodParts,
  member: Member,
  request: ArgsOf<'listen'>,
  aside: Aside,
): Promise<DataOf<'listen'>> {
  const [{ listeners }, principal] = [ports.reports, principalOf(member)];
  if (request.known === undefined) {
    listeners.ended(principal, request.listener);
    return { changed: false };
  }
  const woken = listeners.waits(principal, request).then(() => true);
  const { list } = await listWaking(ports, member);
  if (list?.digest !== request.known) return { changed: true };
  const waiting = briefly(ports, woken, request.waitMs ?? 0);
  await aside(waiting);
  return { changed: (await waiting) === true };
}

/** Every server repeats its holds within this time. */
const FIRST_HOLDS_MS = 1.25 * REPORT_MS.busy.every;

const periodBegan = ({ clock, reports }: PeriodParts): number => clock.now().wallMs - reports.listenedMs;

/**
 * A serving period begins without holds. So until the servers have reported, none gets a post from before the period, and a
 * listener is told that such a post is taken.
 */
export async function awaitHolds(ports: PeriodParts, member: Member, aside: Aside): Promise<void> {
  const { listenedMs } = ports.reports;
  if (listenedMs >= FIRST_HOLDS_MS) return;
  const began = periodBegan(ports);
  const { summaries, more } = await ports.addressed.matching(member, ({ storedAt }) => storedAt < began);
  if (more || summaries.length > 0) await aside(ports.pause(FIRST_HOLDS_MS - listenedMs));
}

export async function reportHolds(
  { addressed, reports }: PeriodParts,
  member: Member,
  report: ArgsOf<'reportHolds'>,
): Promise<DataOf<'reportHolds'>> {
  const prints = new Set(report.posts.map(({ print }) => print));
  const found = prints.size === 0 ? undefined : await addressed.matching(member, ({ print }) => prints.has(print));
  reports.holds.report(principalOf(member), report, found?.summaries ?? []);
  reports.listeners.wake(principalOf(member));
  return { noted: true };
}
