/** Counts a member's pending posts by channel, from the subjects of INBOX. Never any content. */
import { groupedBy } from '../../../domain/grouped.ts';
import { type Member, memberKey, principalOf } from '../../../domain/names.ts';
import type { DataOf } from '../../../domain/wire/rail.ts';
import type { HeldEntry, Posts } from '../../ports.ts';
import { allAnswered, answered } from '../../silence.ts';
import { countBehind, waitingToInStore } from './behind-waiting.ts';
import { collectedOf, waitingToOf } from './collected.ts';
import { mainSender } from './main-sender.ts';
import type { OwedPorts } from './owed-ports.ts';
import { firstThatFit } from './page-filler.ts';

type Ports = OwedPorts & { readonly posts: Posts; maxPayload(): number };

export async function pendingByChannel(ports: Ports, member: Member): Promise<DataOf<'pendingByChannel'>> {
  return countByChannel(ports, member, (await waitingToInStore(ports, member)) || waitingToOf(ports, member));
}

/** @param after The member has no pending entry up to this sequence. */
async function countByChannel(ports: Ports, member: Member, after: number): Promise<DataOf<'pendingByChannel'>> {
  const [confirmed, counts] = await (after === 0 ? readAll(ports, member) : readBehind(ports, member, after));
  const lastSeq = answered(await ports.posts.frontier()).seq;
  const stale = groupedBy(confirmed, ({ entry }) => entry?.channel);
  const all = [...counts]
    .map(([channel, count]) => ({ channel, pending: count - (stale.get(channel)?.length ?? 0) }))
    .filter(({ pending }) => pending > 0)
    .sort((a, b) => b.pending - a.pending || a.channel.localeCompare(b.channel));
  const channels = firstThatFit(all, ports.maxPayload());
  return { channels, omitted: all.length - channels.length, lastSeq };
}

/** The entries that only wait for their removal, and the number of entries on each channel, which includes them. */
type Counted = [confirmed: HeldEntry[], counts: ReadonlyMap<string, number>];

async function readAll(ports: Ports, member: Member): Promise<Counted> {
  const [confirmed, { channels }] = await allAnswered([
    confirmedEntries(ports, member, 0),
    ports.entries.counts({ member }),
  ]);
  return [confirmed, channels ?? new Map()];
}

async function readBehind(ports: Ports, member: Member, after: number): Promise<Counted> {
  const { channels = new Map<string, number>() } = answered(await ports.entries.counts({ member }));
  // Counting behind the waiting entries takes a request for each channel, and senders choose how many channels there are.
  if (channels.size > ports.window) return readAll(ports, member);
  const counts = await countBehind(ports.entries, { member, channels: channels.keys(), after });
  // Last, so that entries which a purge removes meanwhile are not subtracted from counts that lack them.
  return [await confirmedEntries(ports, member, after), counts];
}

/** The same for the operator, with the sender of most posts on the fullest channel. */
export async function backlogOf(ports: Ports, member: Member): Promise<DataOf<'backlogOf'>> {
  const counts = await pendingByChannel(ports, member);
  const [fullest] = counts.channels;
  if (fullest === undefined) return counts;
  const { lastSeq } = answered(await ports.entries.counts({ member }));
  const backlog = { member, channel: fullest.channel, count: fullest.pending };
  const sender = await mainSender(ports.entries, { ...backlog, firstAfter: waitingToOf(ports, member), lastSeq });
  return { ...counts, ...(sender && { sender }), firstWaiting: await firstWaiting(ports, member) };
}

/** Undefined also if large posts that are running fill the page. */
async function firstWaiting(ports: Ports, member: Member): Promise<DataOf<'backlogOf'>['firstWaiting']> {
  const after = (await waitingToInStore(ports, member)) || waitingToOf(ports, member);
  const confirmed = new Set([...collectedOf(ports, memberKey(member))].filter((seq) => seq > after));
  const running = new Set(ports.reports.runsOf(principalOf(member)).map(({ seq }) => seq));
  const page = answered(await ports.entries.page({ member, after, limit: confirmed.size + running.size + 1 }));
  const first = page.entries.find(({ seq, entry }) => entry && !confirmed.has(seq) && !running.has(entry.seq));
  if (first?.entry === undefined) return undefined;
  const { channel, seq } = first.entry;
  return { channel, seq, ageMs: Math.max(0, ports.clock.now().wallMs - first.storedAt) };
}

/** The entries above the sequence `after` that only wait for their removal. */
async function confirmedEntries(ports: Ports, member: Member, after: number): Promise<HeldEntry[]> {
  const seqs = new Set([...collectedOf(ports, memberKey(member))].filter((seq) => seq > after));
  const found: HeldEntry[] = [];
  for (let left = [...seqs].sort((a, b) => a - b); left.length > 0; ) {
    const read = answered(await ports.entries.at({ member, seqs: left }));
    if (read.kind !== 'read') return [];
    found.push(...read.entries.filter(({ seq }) => seqs.has(seq)));
    left = left.filter((seq) => seq > read.readTo);
  }
  return found;
}
