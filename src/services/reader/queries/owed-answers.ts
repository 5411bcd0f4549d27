/**
 * Answers what is pending for members, in numbers: entries, copies, and entries that were given up. Never any content.
 */

import type { MemberBacklog, Ranking } from '../../../domain/inspector/overview.ts';
import { type Member, memberKey, principalOf, readMember } from '../../../domain/names.ts';
import { isOpen } from '../../../domain/registry/interval.ts';
import type { DataOf } from '../../../domain/wire/rail.ts';
import type { Attendance } from '../../../domain/wire/reports.ts';
import type { LaneMark, Shortfall } from '../../../domain/wire/rows.ts';
import type { Counts, HeldEntry } from '../../ports.ts';
import { allAnswered, answered } from '../../silence.ts';
import { mergeShortfalls } from '../../writer/shortfalls.ts';
import { pendingBehindWaiting, waitingToInStore } from './behind-waiting.ts';
import { collectedOf } from './collected.ts';
import type { OwedPorts } from './owed-ports.ts';

type Owed = DataOf<'pendingCount'>;

/** A report may be older than the confirmation of its run. */
export function attendanceOf({ reports }: OwedPorts, member: Member, { pending }: Owed): Attendance {
  const { running, ...presence } = reports.attendance(principalOf(member));
  return running === undefined ? presence : { ...presence, running: Math.min(running, pending) };
}

/** What is pending for one member. */
export async function owedTo(ports: OwedPorts, member: Member): Promise<Owed> {
  const [owed, held] = await allAnswered([ports.entries.counts({ member }), ports.copies.counts({ member })]);
  const key = memberKey(member);
  return owedOf(ports, { member, owed, held, shortfall: shortfalls(ports, key).get(key) });
}

/** A page of all members, by key, that have something pending or parked, or did not get some posts because of their quota. */
export async function owedToAll(
  ports: OwedPorts,
  { after, limit }: { after: string; limit: number },
): Promise<DataOf<'owed'>> {
  const [owed, held] = await allAnswered([ports.entries.counts({}), ports.copies.counts({})]);
  const short = shortfalls(ports);
  const keys = new Set([...owed.counts.keys(), ...held.counts.keys(), ...short.keys(), ...(owed.parked?.keys() ?? [])]);
  const all = [...keys].sort().filter((key) => key > after);
  const members: DataOf<'owed'>['members'] = [];
  for (const key of all.slice(0, limit)) {
    const member = readMember(key);
    if (member === undefined) continue;
    const answer = await owedOf(ports, { member, owed, held, shortfall: short.get(key) });
    members.push({ member: key, ...answer, ...attendanceOf(ports, member, answer) });
  }
  return { members, more: all.length > limit };
}

/** Each listed member costs up to three requests to the broker. */
const MAX_RANKED = 50;

/** The members with the most entries, among those with `search` in their principal or in one of their channels. */
export async function rankMembers(ports: OwedPorts, search: string): Promise<Ranking> {
  const [owed, held] = await allAnswered([ports.entries.counts({}), ports.copies.counts({})]);
  const short = shortfalls(ports);
  const joined = channelsByMember(ports);
  const all = [...new Set([...joined.keys(), ...owed.counts.keys(), ...(owed.parked?.keys() ?? [])])]
    .sort()
    .flatMap((key) => {
      const member = readMember(key);
      const channels = (joined.get(key) ?? []).sort();
      const count = Math.max(0, (owed.counts.get(key) ?? 0) - collectedOf(ports, key).size);
      return member === undefined ? [] : [{ key, member, channels, count }];
    });
  const fits = (text: string) => text.toLowerCase().includes(search.toLowerCase());
  const matching = all.filter(({ member, channels }) => fits(`${member.owner}.${member.actor}`) || channels.some(fits));
  const parkedOf = ({ key }: { key: string }) => owed.parked?.get(key) ?? 0;
  const listed = matching.sort((a, b) => b.count + parkedOf(b) - a.count - parkedOf(a)).slice(0, MAX_RANKED);
  const members = await allAnswered(
    listed.map(async ({ key, member, channels }): Promise<MemberBacklog> => {
      const answer = await owedOf(ports, { member, owed, held, shortfall: short.get(key) });
      const phase = ports.members.find(key)?.phase ?? 'unknown';
      return { member: key, channels, phase, ...answer, ...attendanceOf(ports, member, answer) };
    }),
  );
  return {
    kind: 'read',
    entries: all.reduce((sum, { count }) => sum + count, 0),
    total: all.length,
    behind: all.filter(({ count }) => count > 0).length,
    matching: matching.length,
    members,
  };
}

function channelsByMember({ index }: OwedPorts): Map<string, string[]> {
  const all = new Map<string, string[]>();
  for (const { channel, member, row } of index.memberships()) {
    const key = memberKey(member);
    if (isOpen(row)) all.set(key, [...(all.get(key) ?? []), channel]);
  }
  return all;
}

/** What members did not get because of their quota, summed over their open memberships. `only`: one member's key. */
function shortfalls({ index }: OwedPorts, only?: string): Map<string, Shortfall> {
  const all = new Map<string, Shortfall>();
  for (const { member, row } of only === undefined ? index.memberships() : index.membershipsOf(only)) {
    if (row.shortfall === undefined || !isOpen(row)) continue;
    const key = memberKey(member);
    all.set(key, mergeShortfalls(all.get(key), row.shortfall));
  }
  return all;
}

/** How many posts are pending for a member that has so many entries, and the oldest of them. */
async function pendingOf(
  ports: OwedPorts,
  member: Member,
  stored: number,
  givenUp: LaneMark['givenUp'],
): Promise<{ count: number; oldest: HeldEntry | undefined }> {
  const key = memberKey(member);
  const state = givenUp === undefined ? ports.members.known(key) : undefined;
  if (state?.isInDeepBacklog) return pendingBehindWaiting(ports.entries, state);
  const waitingTo = givenUp === undefined ? await waitingToInStore(ports, member) : 0;
  if (waitingTo > 0) return pendingBehindWaiting(ports.entries, { member, settled: { waitingTo, all: [] } });
  const settled = collectedOf(ports, key);
  const first = answered(await ports.entries.page({ member, after: givenUp?.upTo ?? 0, limit: settled.size + 1 }));
  // A removal may have overtaken the counts, or be on its way.
  const known = ports.members.known(key)?.pendingIfBusy;
  // Large entries may fill the page before it reaches a pending one.
  const lastIfCut = first.more ? first.entries.at(-1) : undefined;
  const oldest = known === 0 ? undefined : (first.entries.find(({ seq }) => !settled.has(seq)) ?? lastIfCut);
  return { count: known ?? Math.max(0, stored - (givenUp?.count ?? 0) - settled.size), oldest };
}

async function owedOf(
  ports: OwedPorts,
  { member, owed, held, shortfall }: { member: Member; owed: Counts; held: Counts; shortfall: Shortfall | undefined },
): Promise<Owed> {
  const key = memberKey(member);
  const mark = answered(await ports.rows.mark({ member }));
  const { givenUp } = mark.mark;
  const { count, oldest } = await pendingOf(ports, member, owed.counts.get(key) ?? 0, givenUp);
  const handedOff = held.counts.get(key) ?? 0;
  // A member that is away has a full window too, but has not read it.
  const consumer = handedOff >= ports.window ? answered(await ports.copies.consumerInfo({ member })) : undefined;
  const isBlocked = consumer?.kind === 'read' && consumer.unconfirmed >= ports.window;
  const isBehind = shortfall !== undefined && (oldest?.entry?.seq ?? shortfall.lastSeq) < shortfall.lastSeq;
  return {
    pending: count,
    handedOff,
    oldestAgeMs: oldest === undefined ? null : Math.max(0, ports.clock.now().wallMs - oldest.storedAt),
    givenUp: givenUp?.count ?? 0,
    ...(owed.parked?.has(key) && { parked: owed.parked.get(key) }),
    ...(isBlocked ? { blocked: true } : {}),
    ...(shortfall === undefined ? {} : { shortfall }),
    ...(isBehind ? { behind: true } : {}),
  };
}
