/** Counts a member's pending posts by channel, from the subjects of INBOX. Never any content. */
import { groupedBy } from '../../../domain/grouped.ts';
import { type Member, principalOf } from '../../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { countBehind, countBeside, settledAbove, waitingToInStore } from '../../pending/behind-waiting.ts';
import { waitingToOf } from '../../pending/collected.ts';
import { answered } from '../../silence.ts';
import { lifecycleOf } from '../operation.ts';
import { firstThatFit } from '../page-filler.ts';
import type { PeriodParts } from '../period-parts.ts';
import { mainSender } from './main-sender.ts';

export async function pendingByChannel(ports: PeriodParts, member: Member): Promise<DataOf<'pendingByChannel'>> {
  return countByChannel(ports, member, (await waitingToInStore(ports, member)) || waitingToOf(ports, member));
}

/** @param after The member has no pending entry up to this sequence. */
async function countByChannel(ports: PeriodParts, member: Member, after: number): Promise<DataOf<'pendingByChannel'>> {
  const settled = await settledAbove(ports, member, 0);
  const [{ counts }, confirmed] = await countBeside(ports, member, settled, () => readCounts(ports, member, after));
  const lastSeq = answered(await ports.posts.frontier()).seq;
  const stale = groupedBy(confirmed, ({ entry }) => entry?.channel);
  const all = [...counts]
    .map(([channel, count]) => ({ channel, pending: count - (stale.get(channel)?.length ?? 0) }))
    .filter(({ pending }) => pending > 0)
    .sort((a, b) => b.pending - a.pending || a.channel.localeCompare(b.channel));
  const channels = firstThatFit(all, ports.maxPayload());
  return { channels, omitted: all.length - channels.length, lastSeq };
}

/** The number of entries on each channel above the sequence `seenTo`, which includes settled ones. */
async function readCounts(
  ports: PeriodParts,
  member: Member,
  after: number,
): Promise<{ counts: ReadonlyMap<string, number>; seenTo: number }> {
  const { channels = new Map<string, number>() } = answered(await ports.entries.counts({ member }));
  // Counting behind the waiting entries takes a request for each channel, and senders choose how many channels there are.
  if (after === 0 || channels.size > ports.window) return { counts: channels, seenTo: 0 };
  return { counts: await countBehind(ports.entries, { member, channels: channels.keys(), after }), seenTo: after };
}

/** The same for the operator, with the sender of most posts on the fullest channel. */
export async function backlogOf(ports: PeriodParts, { principal }: ArgsOf<'backlogOf'>): Promise<DataOf<'backlogOf'>> {
  const { member } = await lifecycleOf(ports, principal);
  const counts = await pendingByChannel(ports, member);
  const [fullest] = counts.channels;
  if (fullest === undefined) return counts;
  const { lastSeq } = answered(await ports.entries.counts({ member }));
  const backlog = { member, channel: fullest.channel, count: fullest.pending };
  const sender = await mainSender(ports.entries, { ...backlog, firstAfter: waitingToOf(ports, member), lastSeq });
  return { ...counts, ...(sender && { sender }), firstWaiting: await firstWaiting(ports, member) };
}

/** Undefined also if large posts that are running fill the page. */
async function firstWaiting(ports: PeriodParts, member: Member): Promise<DataOf<'backlogOf'>['firstWaiting']> {
  const after = (await waitingToInStore(ports, member)) || waitingToOf(ports, member);
  const confirmed = new Set(await settledAbove(ports, member, after));
  const running = new Set(ports.reports.runsOf(principalOf(member)).map(({ seq }) => seq));
  const page = answered(await ports.entries.page({ member, after, limit: confirmed.size + running.size + 1 }));
  const first = page.entries.find(({ seq, entry }) => entry && !confirmed.has(seq) && !running.has(entry.seq));
  if (first?.entry === undefined) return undefined;
  const { channel, seq } = first.entry;
  return { channel, seq, ageMs: Math.max(0, ports.clock.now().wallMs - first.storedAt) };
}
