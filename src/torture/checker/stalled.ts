/**
 * Checks that work goes on by itself. Within a bound of the last fault's end, each worker finishes a new job, each asker
 * gets the answer to a new question, and each call from before has ended.
 */
import { type HistoryRecord, recordsOf } from '../history.ts';
import { type Finding, finding } from './finding.ts';

export interface Resumption {
  /** What it means if this does not happen. */
  readonly lack: string;
  /** When it happened; infinite if it has not. */
  readonly at: number;
}

const NEVER = Number.POSITIVE_INFINITY;

/** Everything that has to happen after the faults have ended at `since`. */
export function resumptions(history: readonly HistoryRecord[], since: number): Resumption[] {
  return recordsOf(history, 'started').flatMap(({ party, role }) => {
    const own = history.filter((record) => 'party' in record && record.party === party);
    return role === 'worker' ? ofWorker(party, own, since) : ofAsker(party, own, since);
  });
}

function ofWorker(party: string, own: readonly HistoryRecord[], since: number): Resumption[] {
  const fresh = new Set(recordsOf(own, 'ran').flatMap(({ at, id }) => (at >= since ? [id] : [])));
  const finished = recordsOf(own, 'worked').find(({ id, outcome }) => outcome === 'confirmed' && fresh.has(id));
  const ends = new Map(recordsOf(own, 'worked').map(({ id, at }) => [id, at]));
  // The other slots of a worker would hide one that stands still.
  const unended = recordsOf(own, 'ran').filter(({ at, id }) => at < since && !ends.has(id));
  return [
    { lack: `${party} finished no new job`, at: finished?.at ?? NEVER },
    ...unended.map(({ id }) => ({ lack: `${party} did not settle the job ${id}`, at: NEVER })),
  ];
}

function ofAsker(party: string, own: readonly HistoryRecord[], since: number): Resumption[] {
  const ends = recordsOf(own, 'asked');
  const endedAt = new Map(ends.map(({ call, at }) => [call, at]));
  const earlier = recordsOf(own, 'asking').filter(({ at }) => at < since);
  const lastEarlier = earlier.at(-1)?.call ?? 0;
  const answered = ends.find(({ call, answer }) => call > lastEarlier && answer !== undefined);
  const calls = earlier.map(({ call, to }) => ({
    lack: `call ${call} of ${party} to ${to} did not end`,
    at: endedAt.get(call) ?? NEVER,
  }));
  return [{ lack: `${party} got no new answer`, at: answered?.at ?? NEVER }, ...calls.filter(({ at }) => at >= since)];
}

/**
 * Finds the participants that did not resume their work in time after a fault. `slowestMs` is the longest time to
 * resume among those that did.
 */
export function stalled(history: readonly HistoryRecord[]): { findings: Finding[]; slowestMs: number } {
  const findings: Finding[] = [];
  let slowestMs = 0;
  for (const { at: since, boundMs } of recordsOf(history, 'stretch')) {
    const inTime = history.filter(({ at }) => at <= since + boundMs);
    for (const { lack, at } of resumptions(inTime, since)) {
      if (at === NEVER)
        findings.push(finding('stalled', since, `${lack} within ${boundMs / 1_000} s of the last fault`));
      else slowestMs = Math.max(slowestMs, at - since);
    }
  }
  return { findings, slowestMs };
}
