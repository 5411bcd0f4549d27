/**
 * Reports settled copies to the reader or the shared lane. A lane's state learns of each at once. Its machine is told at
 * once only if it then has something to do, because each report is a step of two machines.
 */
import { memberKey } from '../../domain/names.ts';
import type { ConfirmationFact } from '../../machines/reader/reader.machine.ts';
import type { DeliveryServices } from '../daemon/period.ts';
import type { Stoppable } from '../ports.ts';
import { type LaneState, PAUSE_MS } from './lane-state.ts';

/** All other confirmations are reported together after this time. */
const BATCH_DELAY_MS = 250;

/** Whether more confirmations are likely to follow, so that one write can remove the entries of all. */
const mayWait = (lane: LaneState | undefined, batch: number): boolean =>
  lane !== undefined && lane.settled.length < batch && (lane.awaiting.size > 0 || lane.isBusy);

function noteSettled(lane: LaneState): void {
  const now = performance.now();
  if (now - lane.settledAt >= PAUSE_MS) lane.lastReport.times = 0;
  lane.settledAt = now;
}

function takeUnreported(lane: LaneState | undefined): number {
  if (lane === undefined) return 0;
  const { unreported } = lane;
  lane.unreported = 0;
  lane.lastReport = { at: performance.now(), times: lane.lastReport.times + 1 };
  return unreported;
}

export function watchConfirmations(
  { period, tally, numbers }: DeliveryServices,
  tell: (fact: ConfirmationFact) => void,
): Stoppable {
  const { lanes, laneStates, sharedLane, ports } = period();
  const [due, later] = [new Set<string>(), new Set<string>()];
  let soon: NodeJS.Immediate | undefined;
  let timer: NodeJS.Timeout | undefined;
  const servedState = (key: string) => (sharedLane.serves(key) ? laneStates.resting(key) : laneStates.running(key));
  /** For the shared lane; a member's own lane has a state for this wait. */
  const isCollecting = (key: string): boolean => {
    const lane = sharedLane.serves(key) ? laneStates.resting(key) : undefined;
    if (lane === undefined) return false;
    const now = performance.now();
    if (lane.awaiting.size > 0) return now - lane.settledAt < numbers.removalDelayMs;
    return now - lane.settledAt < PAUSE_MS && now - lane.lastReport.at < numbers.removalDelayMs;
  };
  const report = (keys: Set<string>): void => {
    const reported = [...keys].filter((key) => keys !== later || !isCollecting(key));
    for (const key of reported) keys.delete(key);
    if (keys.size > 0) timer = setTimeout(report, BATCH_DELAY_MS, later);
    const counts = new Map(reported.map((key) => [key, takeUnreported(servedState(key))]));
    const members = sharedLane
      .take('copies.confirmed', reported)
      .map((member) => ({ member, count: counts.get(member) ?? 0 }));
    if (members.length > 0) tell({ type: 'confirmations.came', members });
  };
  const subscription = ports.copies.hearSettled({
    bound: () => tell({ type: 'confirmations.bound' }),
    lost: (why) => {
      if (due.size + later.size > 0) report(new Set([...due, ...later]));
      tell({ type: 'confirmations.lost', why });
    },
    settled: ({ member, seq, how }) => {
      const key = memberKey(member);
      const isKnown = lanes.settled({ key, copySeq: seq, how });
      tally.add('copies.settled', how);
      const lane = servedState(key);
      if (lane !== undefined) noteSettled(lane);
      if (isKnown && mayWait(lane, Math.min(numbers.removalBatch, numbers.windowSize))) {
        if (later.size === 0) timer = setTimeout(report, BATCH_DELAY_MS, later);
        later.add(key);
        return;
      }
      if (later.delete(key) && later.size === 0) clearTimeout(timer);
      if (due.size === 0) soon = setImmediate(report, due);
      due.add(key);
    },
  });
  return {
    stop: () => {
      clearImmediate(soon);
      clearTimeout(timer);
      return subscription.stop();
    },
  };
}
