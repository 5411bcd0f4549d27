/**
 * Ranks the members for the inspector's page, which asks every second. So all are judged by the store's counts and the daemon's
 * memory, and only the first are read from the store.
 */
import type { MemberBacklog, Ranking, RankingAnswer } from '../../../domain/inspector/overview.ts';
import { memberKey, memberOf, principalOf, readMember } from '../../../domain/names.ts';
import { isOpen } from '../../../domain/registry/interval.ts';
import { type Judged, judged, needsLook, WARN_AFTER_MS, worstFirst } from '../../../domain/verdict.ts';
import { setAsideOf } from '../../../domain/wire/parked.ts';
import type { Run } from '../../../domain/wire/reports.ts';
import { estimatePending } from '../../pending/confirmed.ts';
import { orSilent } from '../../silence.ts';
import type { RequestPorts } from '../operation.ts';
import type { PeriodParts } from '../period-parts.ts';
import { evidenceOf, readTotals, reportedOf, type Totals } from './owed-answers.ts';

/** Each listed member costs up to four requests to the broker. */
const MAX_RANKED = 50;

/** `doubt`: how likely it is that a read of the store finds a fault which the estimate lacks; 0 if it cannot. */
type Estimate = Judged & { readonly doubt: number };

/** While the writer fails, the backlogs are incomplete, so the ranking is `unknown`. `cotal pending` has no figures then either. */
export async function ranking(ports: RequestPorts, search: string): Promise<RankingAnswer> {
  if (ports.writer.uncopied !== 0) return { kind: 'unknown', why: 'posts cannot be fanned out' };
  const ranked = await orSilent(rankMembers(ports, search));
  return ranked === 'silent' ? { kind: 'unknown', why: 'the broker does not answer' } : ranked;
}

/** The members that stand worst, among those that match `search`. */
async function rankMembers(ports: RequestPorts, search: string): Promise<Ranking> {
  const totals = await readTotals(ports);
  const { counts, direct = [] } = totals.owed;
  const joined = channelsByMember(ports);
  const directAges = await ports.waiting.directAges([...direct], 'remembered');
  const all = [...new Set([...joined.keys(), ...counts.keys(), ...setAsideOf(totals.owed).keys()])]
    .filter((key) => readMember(key) !== undefined)
    .sort()
    .map((key) => estimateOf(ports, totals, key, directAges.get(key)))
    .sort(worstFirst);

  const isMatch = ({ member }: Judged): boolean =>
    matches(search.toLowerCase(), principalOf(memberOf(member)).toLowerCase(), joined.get(member) ?? []);
  const matching = all.filter(isMatch);
  const doubtful = all.filter(({ doubt }) => doubt > 0).sort((a, b) => b.doubt - a.doubt);
  const keys = new Set([matching, doubtful].flatMap((list) => list.slice(0, MAX_RANKED).map(({ member }) => member)));
  const read = (await evidenceOf(ports, totals, [...keys])).map((row): MemberBacklog => {
    const channels = (joined.get(row.member) ?? []).sort();
    const runs = row.runs?.map(withoutNote);
    const progress = row.progress && { ...row.progress, stalest: withoutNote(row.progress.stalest) };
    return judged({ ...row, runs, progress, channels, phase: ports.members.find(row.member)?.phase ?? 'unknown' });
  });
  const unread = all.filter(({ member }) => !keys.has(member));
  return {
    kind: 'read',
    entries: all.reduce((sum, { pending }) => sum + pending, 0),
    total: all.length,
    behind: all.filter(({ pending }) => pending > 0).length,
    waitingJobs: [...(totals.owed.waiting?.values() ?? [])].reduce((sum, count) => sum + count, 0),
    needLook: [...read, ...unread].filter(needsLook).length,
    mayBeMore: unread.some(({ doubt }) => doubt > 0),
    matching: matching.length,
    members: read.filter(isMatch).sort(worstFirst).slice(0, MAX_RANKED),
  };
}

/** The page shows a name without `local.`, so that part only counts in a whole name. `#` may lead a channel. */
function matches(search: string, principal: string, channels: readonly string[]): boolean {
  if (principal === search || principal.replace(/^local\./, '').includes(search)) return true;
  return channels.some((channel) => channel.toLowerCase().includes(search.replace(/^#/, '')));
}

const withoutNote = ({ note: _, ...run }: Run): Run => run;

function estimateOf(ports: PeriodParts, { owed, held, short }: Totals, key: string, directAgeMs?: number): Estimate {
  const pending = estimatePending(ports, [key], owed.counts.get(key) ?? 0);
  const estimate = judged({
    member: key,
    pending,
    handedOff: held.counts.get(key) ?? 0,
    oldestAgeMs: null,
    givenUp: ports.members.find(key)?.position.mark.givenUp?.count ?? 0,
    parked: owed.parked?.get(key),
    directAgeMs,
    ...reportedOf(ports, memberOf(key), pending),
  });
  if (pending === 0 || needsLook(estimate)) return { ...estimate, doubt: 0 };
  const isQuiet = (estimate.quietMs ?? 0) >= WARN_AFTER_MS;
  const isFull = estimate.handedOff >= ports.window;
  // A member that is merely away has a full window too.
  const isLikely = isQuiet || estimate.abandoned || short.has(key) || (isFull && estimate.readers !== 0);
  return { ...estimate, doubt: isLikely ? 2 : Number(isFull) };
}

function channelsByMember({ index }: PeriodParts): Map<string, string[]> {
  const all = new Map<string, string[]>();
  for (const { channel, member, row } of index.memberships()) {
    const key = memberKey(member);
    if (isOpen(row)) all.set(key, [...(all.get(key) ?? []), channel]);
  }
  return all;
}
