/** Who answers `cotal history`: for an agent the daemon, and for the operator the same code in this process. */
import type { AskHistory, AskTrimmed } from '../../client/history.ts';
import { LIFE_S } from '../../domain/auth/profiles.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { natsPosts } from '../../services/nats/streams/posts.ts';
import { operatorScope } from '../../services/reader/access/history-view.ts';
import { readHistory } from '../../services/requests/history/history.ts';
import { historyTrimmed } from '../../services/requests/history/trimmed.ts';
import { orSilent } from '../../services/silence.ts';
import { gatedBroker } from '../shared/admin-rail.ts';
import { asAgent, warningsBesidesDaemon } from '../shared/as-agent.ts';
import type { Call } from '../shared/frame.ts';
import { type Opened, withConnection } from '../shared/open-mesh.ts';

/** Who reads: the agent `as`, or else the operator, who may ask for the `direct` posts too. */
export interface HistoryReader {
  readonly as?: string | undefined;
  readonly direct?: boolean | undefined;
}

/** Connects, runs `work`, and disconnects. The operator needs no daemon. */
export function withHistory<T>(
  call: Call,
  { as, direct = false }: HistoryReader,
  work: (ask: AskHistory, askTrimmed: AskTrimmed) => Promise<T>,
): Promise<T> {
  const run = ({ ask, askTrimmed }: Source): Promise<T> => work(ask, askTrimmed);
  if (as !== undefined) {
    return asAgent(call, as, (agent) => run(agent.historySource()), { journal: warningsBesidesDaemon(call.out) });
  }
  const workspace = call.workspace();
  return withConnection(
    workspace,
    'storage',
    (opened) => run(asOperator(opened, workspace.space, direct)),
    LIFE_S.storage,
  );
}

export type Source = { ask: AskHistory; askTrimmed: AskTrimmed };

function asOperator(opened: Opened, space: string, direct: boolean): Source {
  const broker = gatedBroker(opened);
  // No reply is sent, so a page has room for the largest post.
  const ports = { space, posts: natsPosts({ broker, space }), maxPayload: () => 2 * broker.maxPayload };
  return {
    ask: (args) => orUnanswered(readHistory(ports, operatorScope(args, { direct }), args)),
    askTrimmed: (args) => orUnanswered(historyTrimmed(ports, operatorScope(args, { direct }), args)),
  };
}

async function orUnanswered<T>(reading: Promise<T>): Promise<T> {
  const answer = await orSilent(reading);
  if (answer === 'silent') throw new Plane3Error('store.unanswered', { reason: 'the broker does not answer' });
  return answer;
}
