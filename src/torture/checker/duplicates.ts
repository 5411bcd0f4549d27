/**
 * Finds posts that surfaced to the same lifecycle more than once. At-least-once delivery allows that only for certain
 * reasons, so a repeat without one is a finding.
 */
import { type HistoryRecord, type RecordOf, recordsOf } from '../history.ts';
import { type Finding, finding } from './finding.ts';
import { keyOf } from './posts.ts';
import { TroubleTimes } from './trouble-times.ts';

export type Reason =
  /** It had not been confirmed. */
  | 'unconfirmed'
  /** Its confirmation was not answered and may have been lost. */
  | 'unanswered'
  /**
   * An earlier process of the agent saw it live or as history. A later process, which does not know that, got the copy.
   */
  | 'another-life'
  /**
   * Its sender sent it again, and it reached a later process of the agent, which does not know the first one. It came
   * live, as a copy for another generation of the membership, or after a server had restarted: a restarted server
   * forgets the ids of removed messages.
   */
  | 'sent-again'
  /** It has no id, so it cannot be recognized. */
  | 'empty-id'
  /** Its entry was handed off more than once around a fault, because nobody knew that the first copy was stored. */
  | 'handed-off-again'
  /** The broker was killed or lost power after it had acknowledged the confirmation. */
  | 'broker-killed';

export interface Duplicates {
  readonly count: number;
  readonly reasons: Readonly<Partial<Record<Reason, number>>>;
  readonly findings: readonly Finding[];
}

const RECOVERY_MS = 15_000;

export function duplicates(history: readonly HistoryRecord[]): Duplicates {
  const troubles = new TroubleTimes(history);
  const copies = new Map<string, RecordOf<'copy'>[]>();
  for (const copy of recordsOf(history, 'copy')) {
    const key = `${copy.member.slice(copy.member.lastIndexOf('.') + 1)} ${copy.channel}#${copy.post}`;
    copies.set(key, [...(copies.get(key) ?? []), copy]);
  }
  const reasons: Partial<Record<Reason, number>> = {};
  const findings: Finding[] = [];
  let count = 0;
  for (const [, times] of groupBy(history)) {
    let before: RecordOf<'surfaced'> | undefined;
    let answers: RecordOf<'confirmed'>[] = [];
    for (const again of times) {
      if (again.kind === 'confirmed') {
        answers.push(again);
        continue;
      }
      const since = before;
      const answered = answers;
      before = again;
      answers = [];
      // A live post without an id cannot be matched with anything.
      if (since === undefined || (again.id === '' && again.seq === null)) continue;
      count++;
      const handed = copies.get(`${again.uid} ${again.channel}#${again.seq}`) ?? [];
      const [earlier] = copies.get(`${since.uid} ${since.channel}#${since.seq}`) ?? [];
      const isRejoined = earlier?.generation !== handed[0]?.generation && handed.length > 0;
      const reason = reasonOf({ isRejoined, before: since, again, answers: answered, handed, troubles });
      if (reason !== undefined) reasons[reason] = (reasons[reason] ?? 0) + 1;
      else {
        const what = `${again.agent} saw ${again.channel}#${again.seq} "${again.id}" (${again.source}) again`;
        findings.push(
          finding('duplicate', again.at, `${what}, ${Math.round(again.at - since.at)} ms after (${since.source})`),
        );
      }
    }
  }
  return { count, reasons, findings };
}

function reasonOf(of: {
  before: RecordOf<'surfaced'>;
  again: RecordOf<'surfaced'>;
  answers: readonly RecordOf<'confirmed'>[];
  handed: readonly RecordOf<'copy'>[];
  troubles: TroubleTimes;
  isRejoined: boolean;
}): Reason | undefined {
  const { before, again, answers, handed, troubles } = of;
  if (answers.length === 0) return 'unconfirmed';
  if (answers.every(({ how }) => how === 'unanswered')) return 'unanswered';
  if (again.id === '') return 'empty-id';
  if (answers.every(({ how }) => how !== 'confirmed') && before.life !== again.life) return 'another-life';
  if (again.source === 'live' && before.life !== again.life) return 'sent-again';
  const [first, last] = [handed[0], handed.at(-1)];
  if (first !== undefined && last !== undefined && first !== last && before.life !== again.life) {
    const around = troubles.between(first.at, last.at, RECOVERY_MS);
    if (first.writer !== last.writer || around.length > 0) return 'handed-off-again';
  }
  const ends = troubles
    .between(before.at, again.at)
    .filter(({ verb, target }) => ['kill', 'restart', 'power-cut'].includes(verb) && target.startsWith('broker'));
  if (again.seq !== before.seq && before.life !== again.life && (ends.length > 0 || of.isRejoined)) return 'sent-again';
  return ends.some(({ verb }) => verb !== 'restart') ? 'broker-killed' : undefined;
}

/** Groups what each lifecycle saw and confirmed by post, in the original order. */
function groupBy(history: readonly HistoryRecord[]): Map<string, RecordOf<'surfaced' | 'confirmed'>[]> {
  const groups = new Map<string, RecordOf<'surfaced' | 'confirmed'>[]>();
  for (const record of history) {
    if (record.kind !== 'surfaced' && record.kind !== 'confirmed') continue;
    const key = `${record.uid} ${keyOf(record)}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [record]);
    else group.push(record);
  }
  return groups;
}
