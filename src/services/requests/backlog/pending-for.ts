/**
 * Answers `pendingFor`: lists for the operator the members for which a post is pending or parked. Each request checks one
 * page of members.
 */
import { isHostedChannel } from '../../../domain/client/addressed.ts';
import { type Member, readMember } from '../../../domain/names.ts';
import { setAsideOf } from '../../../domain/wire/parked.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import { readChatSubject } from '../../../domain/wire/subjects.ts';
import { answered } from '../../silence.ts';
import type { PeriodParts } from '../period-parts.ts';
import { type Aside, READERS_AT_ONCE } from '../read-turns.ts';
import { briefly, onceListed } from '../short-waits.ts';

export async function pendingFor(
  ports: PeriodParts,
  { seq, after = '' }: ArgsOf<'pendingFor'>,
  aside: Aside,
): Promise<DataOf<'pendingFor'>> {
  const [post] = answered(await ports.posts.between({ after: seq - 1, upTo: seq })).posts;
  const channel = readChatSubject(ports.space, post?.subject ?? '')?.channel;
  const page: DataOf<'pendingFor'> = { members: [], channel, after, more: true };
  if (post !== undefined && !ports.writer.isSettled(seq)) {
    await aside(briefly(ports, ports.writer.settledTo(seq)));
    return page;
  }
  const owed = answered(await ports.entries.counts({}));
  const keys = [...new Set([...owed.counts.keys(), ...setAsideOf(owed).keys()])].filter((key) => key > after).sort();
  for (const key of keys.slice(0, READERS_AT_ONCE)) {
    const member = readMember(key);
    const query = member && { member, channel: await channelToSearch(ports, member, channel), seqs: [seq] };
    const found = query ? await onceListed(ports, aside, () => ports.record.find(query, () => true)) : [];
    if (found === 'unknown') return page;
    for (const { channel, state, delivered, note } of found)
      page.members.push({ member: key, channel, state: note?.waitsFor ? 'waiting' : state, delivered });
    page.after = key;
  }
  return { ...page, more: keys.length > READERS_AT_ONCE };
}

/**
 * Returns the channel on which to search for the post, or undefined for all channels. All are searched if the member has
 * posts from the hosted server: those are numbered separately, so one of them may have the requested number too.
 */
async function channelToSearch(
  { entries }: PeriodParts,
  member: Member,
  channel?: string,
): Promise<string | undefined> {
  const { channels } = answered(await entries.counts({ member }));
  return [...(channels?.keys() ?? [])].some(isHostedChannel) ? undefined : channel;
}
