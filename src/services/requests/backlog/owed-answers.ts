/**
 * Answers what is pending for members, in numbers: entries, copies, and entries that were given up. Never a post's content.
 */

import { isHostedChannel } from '../../../domain/client/addressed.ts';
import { type Member, memberKey, memberOf, principalOf, readMember } from '../../../domain/names.ts';
import { isOpen } from '../../../domain/registry/interval.ts';
import { type Evidence, WARN_AFTER_MS } from '../../../domain/verdict.ts';
import { OWED_MAX } from '../../../domain/wire/ops/admin.ts';
import { setAsideOf, totalOf } from '../../../domain/wire/parked.ts';
import type { ArgsOf, DataOf } from '../../../domain/wire/rail.ts';
import type { Activity, Attendance } from '../../../domain/wire/reports.ts';
import type { Shortfall } from '../../../domain/wire/rows.ts';
import { countPending, withoutConfirmed } from '../../pending/confirmed.ts';
import { placeOf } from '../../pending/still-pending.ts';
import type { Counts, HeldEntry } from '../../ports.ts';
import { allAnswered, answered, eachAnswered } from '../../silence.ts';
import { mergeShortfalls } from '../../writer/shortfalls.ts';
import { lifecycleOf, type RequestPorts } from '../operation.ts';
import { firstThatFit } from '../page-filler.ts';
import type { PeriodParts } from '../period-parts.ts';
import { listBeyondHops } from './sessions.ts';

type Owed = DataOf<'pendingCount'>;

/** The counts of entries and of copies, and the shortfalls. */
export interface Totals {
  readonly owed: Counts;
  readonly held: Counts;
  readonly short: ReadonlyMap<string, Shortfall>;
}

/** Of all members, or of one. */
export async function readTotals(ports: PeriodParts, of: { member?: Member } = {}): Promise<Totals> {
  const [owed, held] = await allAnswered([ports.entries.counts(of), ports.copies.counts(of)]);
  return { owed, held, short: shortfalls(ports, of.member && memberKey(of.member)) };
}

/** What the member's readers have reported, with their longest run. A report may be older than the confirmation of its run. */
export function reportedOf({ reports, members }: PeriodParts, member: Member, pending: number): Attendance & Activity {
  const { running, ...presence } = reports.attendance(principalOf(member));
  const window = members.find(memberKey(member))?.copies;
  // A post that a reader has had keeps its copy for as long as it is pending.
  const isPending = (seq: number): boolean => window?.all.some(({ postSeq }) => postSeq === seq) === true;
  const { runs, quietMs, progress, ...trouble } = reports.activity(principalOf(member), isPending);
  const copies = runs || trouble.stall || trouble.suspects ? window?.all : undefined;
  return {
    ...presence,
    ...trouble,
    ...(copies?.some(({ channel }) => isHostedChannel(channel)) && { mayBeHosted: true }),
    ...(running !== undefined && { running: Math.min(running, pending) }),
    ...(pending > 0 && { runs: runs?.slice(0, 1), quietMs, progress }),
  };
}

/** All that the verdicts on these members need. */
export async function evidenceOf(ports: RequestPorts, totals: Totals, keys: readonly string[]): Promise<Evidence[]> {
  const rowOf = async (key: string): Promise<Evidence> => {
    const member = memberOf(key);
    const { oldest, ...owed } = await owedOf(ports, member, totals);
    const row = { member: key, ...owed, ...reportedOf(ports, member, owed.pending) };
    const isPending = oldest !== undefined && withoutConfirmed(ports, key, [placeOf(oldest)]).length > 0;
    const isUnattended = isPending && ports.waiting.isUnattended(member, oldest);
    return isUnattended ? { ...row, directAgeMs: owed.oldestAgeMs ?? 0 } : row;
  };
  const rows = await eachAnswered(keys, rowOf);
  const late = rows.flatMap(({ member, oldestAgeMs, directAgeMs }) =>
    directAgeMs === undefined && totals.owed.direct?.has(member) && (oldestAgeMs ?? 0) >= WARN_AFTER_MS ? member : [],
  );
  const ages = await ports.waiting.directAges(late, 'checked');
  return rows.map((row) => (ages.has(row.member) ? { ...row, directAgeMs: ages.get(row.member) } : row));
}

/** What is pending for one member. */
export async function owedTo(ports: PeriodParts, member: Member): Promise<Owed> {
  const { oldest: _, ...owed } = await owedOf(ports, member, await readTotals(ports, { member }));
  return owed;
}

/** A page of all members, by key, that have something pending or parked, or did not get some posts because of their quota. */
export async function owedToAll(ports: RequestPorts, args: ArgsOf<'owed'>): Promise<DataOf<'owed'>> {
  const { after = '', limit = OWED_MAX } = args;
  const [totals, floor, beyondHops] = await allAnswered([readTotals(ports), ports.rows.floor(), listBeyondHops(ports)]);
  const { owed, held, short } = totals;
  const keys = new Set([...owed.counts.keys(), ...held.counts.keys(), ...short.keys(), ...setAsideOf(owed).keys()]);
  const all = [...keys].sort().filter((key) => key > after && readMember(key) !== undefined);
  const rows = await evidenceOf(ports, totals, all.slice(0, limit));
  const ofSpace = {
    discarded: floor.row?.discarded,
    invalid: ports.invalid.records,
    stalled: ports.reports.stalled(),
    paused: ports.reports.paused(),
    listeners: ports.reports.listenerList(),
    ...(beyondHops.length > 0 && { beyondHops }),
  };
  const members = firstThatFit(rows, ports.maxPayload(), ofSpace);
  return { members, more: members.length < all.length, ...ofSpace };
}

/** The same of one agent, with all its runs. */
export async function owedToOne(ports: RequestPorts, principal: string): Promise<DataOf<'owed'>> {
  const { member } = await lifecycleOf(ports, principal);
  const [totals, counts] = await allAnswered([readTotals(ports, { member }), ports.parked.counts({ member })]);
  const waitingJobs = totalOf(counts.groups.filter(({ isWaiting }) => isWaiting));
  const parked = totalOf(counts.groups) - waitingJobs;
  const members = (await evidenceOf(ports, totals, [memberKey(member)])).map((row) => ({
    ...row,
    ...(parked > 0 && { parked }),
    ...(waitingJobs > 0 && { waitingJobs }),
    ...(row.runs && { runs: firstThatFit(ports.reports.runsOf(principal), ports.maxPayload(), row) }),
  }));
  return { members, more: false };
}

/** What members did not get because of their quota, summed over their open memberships. `only`: one member's key. */
function shortfalls({ index }: PeriodParts, only?: string): Map<string, Shortfall> {
  const all = new Map<string, Shortfall>();
  for (const { member, row } of only === undefined ? index.memberships() : index.membershipsOf(only)) {
    if (row.shortfall === undefined || !isOpen(row)) continue;
    const key = memberKey(member);
    all.set(key, mergeShortfalls(all.get(key), row.shortfall));
  }
  return all;
}

async function owedOf(
  ports: PeriodParts,
  member: Member,
  { owed, held, short }: Totals,
): Promise<Owed & { oldest: HeldEntry | undefined }> {
  const key = memberKey(member);
  const shortfall = short.get(key);
  const mark = answered(await ports.rows.mark({ member }));
  const { givenUp } = mark.mark;
  const all = await countPending(ports, member, 0, owed.counts.get(key) ?? 0);
  // Entries that have a copy lie before those that were given up, and are still pending.
  const { oldest } = givenUp === undefined ? all : await countPending(ports, member, givenUp.upTo);
  const handedOff = held.counts.get(key) ?? 0;
  // A member that is away has a full window too, but has not read it.
  const consumer = handedOff >= ports.window ? answered(await ports.copies.consumerInfo({ member })) : undefined;
  const isBlocked = consumer?.kind === 'read' && consumer.unconfirmed >= ports.window;
  const isBehind = shortfall !== undefined && (oldest?.entry?.seq ?? shortfall.lastSeq) < shortfall.lastSeq;
  return {
    oldest,
    pending: Math.max(0, all.count - (givenUp?.count ?? 0)),
    handedOff,
    oldestAgeMs: oldest === undefined ? null : Math.max(0, ports.clock.now().wallMs - oldest.storedAt),
    givenUp: givenUp?.count ?? 0,
    ...(owed.parked?.has(key) && { parked: owed.parked.get(key) }),
    ...(owed.waiting?.has(key) && { waitingJobs: owed.waiting.get(key) }),
    ...(isBlocked ? { blocked: true } : {}),
    ...(shortfall === undefined ? {} : { shortfall }),
    ...(isBehind ? { behind: true } : {}),
  };
}
