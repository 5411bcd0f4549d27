/** Counts a member's pending posts by channel, from the subjects of INBOX. Never any content. */
import { groupedBy } from '../../../domain/grouped.ts';
import { type Member, memberKey } from '../../../domain/names.ts';
import type { DataOf } from '../../../domain/wire/rail.ts';
import type { HeldEntry, Posts } from '../../ports.ts';
import { allAnswered, answered } from '../../silence.ts';
import { mainSender } from './main-sender.ts';
import { collectedOf, type OwedPorts } from './owed-answers.ts';
import { firstThatFit } from './page-filler.ts';

type Ports = OwedPorts & { readonly posts: Posts; maxPayload(): number };

export async function pendingByChannel(ports: Ports, member: Member): Promise<DataOf<'pendingByChannel'>> {
  const [confirmed, counts] = await allAnswered([confirmedEntries(ports, member), ports.entries.counts({ member })]);
  const lastSeq = answered(await ports.posts.frontier()).seq;
  const stale = groupedBy(confirmed, ({ entry }) => entry?.channel);
  const all = [...(counts.channels ?? [])]
    .map(([channel, count]) => ({ channel, pending: count - (stale.get(channel)?.length ?? 0) }))
    .filter(({ pending }) => pending > 0)
    .sort((a, b) => b.pending - a.pending || a.channel.localeCompare(b.channel));
  const channels = firstThatFit(all, ports.maxPayload());
  return { channels, omitted: all.length - channels.length, lastSeq };
}

/** The same for the operator, with the sender of most posts on the fullest channel. */
export async function backlogOf(ports: Ports, member: Member): Promise<DataOf<'backlogOf'>> {
  const counts = await pendingByChannel(ports, member);
  const [fullest] = counts.channels;
  if (fullest === undefined) return counts;
  const { lastSeq } = answered(await ports.entries.counts({ member }));
  const sender = await mainSender(ports.entries, { member, channel: fullest.channel, count: fullest.pending, lastSeq });
  return { ...counts, ...(sender && { sender }) };
}

/** A page of the entries that only wait for their removal. */
async function confirmedEntries(ports: Ports, member: Member): Promise<HeldEntry[]> {
  const seqs = collectedOf(ports, memberKey(member));
  if (seqs.size === 0) return [];
  const read = answered(await ports.entries.at({ member, seqs: [...seqs].sort((a, b) => a - b) }));
  return read.kind === 'read' ? read.entries.filter(({ seq }) => seqs.has(seq)) : [];
}
