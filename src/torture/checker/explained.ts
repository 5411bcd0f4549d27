/**
 * Checks that everything unusual has an explanation in the histories. Every refusal needs a reason, every unanswered
 * request a fault or a time without a daemon, unless it was only slow. Every daemon that ended must have been killed,
 * asked to end, or have met a condition for which the contract lets it end.
 */
import { coveredByAny } from '../../domain/names.ts';
import { type HistoryRecord, type RecordOf, recordsOf } from '../history.ts';
import { AclTimes } from './acl-times.ts';
import { type Finding, finding } from './finding.ts';
import { TroubleTimes } from './trouble-times.ts';

/** After a fault, this long may pass until connections are back, daemons have restarted and the lease is claimed. */
const RECOVERY_MS = 20_000;
const SLACK_MS = 1_000;

type Refused = RecordOf<'refused'>;

export function unexplained(history: readonly HistoryRecord[]): Finding[] {
  const troubles = new TroubleTimes(history);
  const acls = new AclTimes(history);
  const added = new Map(recordsOf(history, 'added').map((record) => [record.uid, record]));
  const retiring = new Map(recordsOf(history, 'retiring').map((record) => [record.uid, record.at]));
  const refusals = recordsOf(history, 'refused').filter(
    (record) => !isExplained(record, { troubles, acls, added, retiring }) && !wasOnlySlow(record, history),
  );
  return [
    ...refusals.map(({ at, agent, op, channel, code, reason }) =>
      finding('unexplained', at, `${agent} ${op} ${channel}: ${code} (${reason})`),
    ),
    ...ends(history, troubles),
  ];
}

interface Facts {
  readonly troubles: TroubleTimes;
  readonly acls: AclTimes;
  readonly added: ReadonlyMap<string, RecordOf<'added'>>;
  readonly retiring: ReadonlyMap<string, number>;
}

function isExplained(refused: Refused, { troubles, acls, added, retiring }: Facts): boolean {
  const { at, since, uid, channel, code, reason } = refused;
  const grants = added.get(uid);
  const gone = retiring.get(uid);
  if (gone !== undefined && at >= gone) return true;
  const trouble = () =>
    troubles.between(since, at, RECOVERY_MS).length > 0 || troubles.wasUnserved(since - SLACK_MS, at);
  const uncovered = () => acls.mayBeUncovered(uid, channel, since - SLACK_MS, at);
  switch (code) {
    case 'post.denied':
      return grants !== undefined && !coveredByAny(grants.post, channel);
    case 'join.refused':
      return grants !== undefined && !coveredByAny(grants.read, channel);
    case 'post.refused':
      return troubles.between(since, at, RECOVERY_MS).some(({ verb }) => verb === 'fill');
    case 'not-durable':
      return uncovered() || trouble() || reason.includes('live');
    case 'rail.refused':
      return uncovered() || trouble();
    case 'ask.deaf':
    case 'post.unanswered':
    case 'rail.silent':
    case 'client.pull-lost':
    case 'client.closed':
    case 'broker.unreachable':
    case 'client.no-durable':
    case 'not-left':
      return trouble();
    default:
      return false;
  }
}

/**
 * A join or leave takes about ten round trips, which on a busy machine can outlast the agent's short timeout. It was only slow
 * if the daemon stored the membership's row while the agent waited, and the agent soon had the outcome or stopped asking.
 */
function wasOnlySlow(refused: Refused, history: readonly HistoryRecord[]): boolean {
  const { op, uid, channel, reason, since, at, timedOut = reason.includes('timeout') } = refused;
  if (!(op === 'join' || op === 'leave') || !timedOut) return false;
  const wasTakenUp = recordsOf(history, 'membership')
    .filter((row) => row.member.endsWith(uid) && row.channel === channel && row.at >= since && row.at <= at)
    .some(({ state }) => (state === 'left') === (op === 'leave'));
  const endsWait = (record: HistoryRecord): boolean => {
    if (record.kind === 'drained') return true;
    if (record.kind === 'life' || record.kind === 'retiring') return record.uid === uid;
    if (record.kind !== 'standing' || record.uid !== uid || record.channel !== channel) return false;
    return record.state === 'durable' || record.state === 'left';
  };
  return wasTakenUp && history.some((record) => record.at > at && record.at <= at + RECOVERY_MS && endsWait(record));
}

function ends(history: readonly HistoryRecord[], troubles: TroubleTimes): Finding[] {
  // After the end the run itself stops the daemons.
  const over = recordsOf(history, 'drained').at(-1)?.at ?? Number.POSITIVE_INFINITY;
  const ended = recordsOf(history, 'daemon-ended').filter(({ at }) => at <= over);
  return ended.flatMap(({ at, daemon, code, signal, said }) => {
    const around = troubles.between(at - SLACK_MS, at, RECOVERY_MS);
    const hadFault = (...verbs: string[]) => around.some(({ verb }) => verbs.includes(verb));
    const fine =
      (signal === 'SIGKILL' && hadFault('kill')) ||
      // A process that was just started has no signal handler yet.
      ((code === 0 || signal === 'SIGTERM') && hadFault('stop', 'restart', 'deny', 'expire', 'skew')) ||
      // The contract lets a daemon end if the broker is gone, another daemon has the lease, its credential expired, or
      // its start was refused.
      (code === 1 && around.length > 0 && END_WORDS.some((words) => said.includes(words)));
    return fine ? [] : [finding('unexplained', at, `${daemon} ended: code ${code}, signal ${signal}: ${said}`)];
  });
}

const END_WORDS: readonly string[] = ['broker', 'lease', 'credential', 'cannot be used'];
