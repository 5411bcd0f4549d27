/** Counts a member's pending posts by channel, from the subjects of INBOX. Never any content. */
import type { Member } from '../../../domain/names.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { countByChannel, pendingPage, readConfirmed } from '../../pending/confirmed.ts';
import { answered } from '../../silence.ts';
import { lifecycleOf } from '../operation.ts';
import { firstThatFit } from '../page-filler.ts';
import type { PeriodParts } from '../period-parts.ts';
import { mainSender } from './main-sender.ts';

export async function pendingByChannel(ports: PeriodParts, member: Member): Promise<DataOf<'pendingByChannel'>> {
  const counts = await countByChannel(ports, member);
  const lastSeq = answered(await ports.posts.frontier()).seq;
  const all = [...counts]
    .map(([channel, pending]) => ({ channel, pending }))
    .filter(({ pending }) => pending > 0)
    .sort((a, b) => b.pending - a.pending || a.channel.localeCompare(b.channel));
  const channels = firstThatFit(all, ports.maxPayload());
  return { channels, omitted: all.length - channels.length, lastSeq };
}

/** The same for the operator, with the sender of most posts on the fullest channel. */
export async function backlogOf(ports: PeriodParts, { principal }: ArgsOf<'backlogOf'>): Promise<DataOf<'backlogOf'>> {
  const { member } = await lifecycleOf(ports, principal);
  const counts = await pendingByChannel(ports, member);
  const [fullest] = counts.channels;
  if (fullest === undefined) return counts;
  const { lastSeq } = answered(await ports.entries.counts({ member }));
  const backlog = { member, channel: fullest.channel, count: fullest.pending };
  const confirmed = await readConfirmed(ports, member);
  const running = new Set(ports.reports.runsOf(principal).map(({ seq }) => seq));
  // Large posts that are running may fill the page.
  const page = await pendingPage(ports, { member, after: 0, limit: running.size + 1 }, confirmed);
  const { entry, storedAt = 0 } = page.entries.find((held) => held.entry && !running.has(held.entry.seq)) ?? {};
  const ageMs = Math.max(0, ports.clock.now().wallMs - storedAt);
  const sender = await mainSender(ports.entries, { ...backlog, firstAfter: confirmed.upTo, lastSeq });
  return { ...counts, sender, firstWaiting: entry && { channel: entry.channel, seq: entry.seq, ageMs } };
}
