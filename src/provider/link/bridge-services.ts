/** What the parts of a bridge work with. */
import type { HostedDaemon, HostedInbox, Unanswered } from '../../domain/provider/hosted-inbox.ts';
import type { MarkStore } from '../../domain/provider/marks.ts';
import type { WithdrawalStore } from '../../domain/provider/withdrawals.ts';
import type { Journal } from '../../services/ports.ts';
import type { Tally } from '../../services/tally.ts';

export interface BridgeServices {
  readonly inbox: HostedInbox;
  readonly daemon: HostedDaemon;
  readonly space: string;
  readonly node: string;
  readonly marks: MarkStore;
  readonly withdrawals: WithdrawalStore;
  readonly journal: Journal;
  readonly tally: Tally;
  /** The longest time between two checks of waiting entries, and the pause after a failure, in milliseconds. */
  readonly pollMs: number;
}

/** The space has not answered a request, which ends the round. */
export class NoAnswer extends Error {}

const isUnanswered = (answer: { kind: string }): answer is Unanswered => answer.kind === 'silent';

/** @throws NoAnswer */
export function answered<T extends { kind: string }>(answer: T | Unanswered): T {
  if (isUnanswered(answer)) throw new NoAnswer(answer.why);
  return answer;
}
