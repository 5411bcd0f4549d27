/** Who answers `cotal history`: for an agent the daemon, and for the operator the same code in this process. */
import type { AskHistory } from '../../client/history.ts';
import { LIFE_S } from '../../domain/auth/profiles.ts';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import { readHistory } from '../../services/daemon/history/history.ts';
import { natsPosts } from '../../services/nats/streams/posts.ts';
import { operatorScope } from '../../services/reader/access/history-view.ts';
import { orSilent } from '../../services/silence.ts';
import { gatedBroker } from '../shared/admin-rail.ts';
import { asAgent, warningsBesidesDaemon } from '../shared/as-agent.ts';
import type { Call } from '../shared/frame.ts';
import { type Opened, withConnection } from '../shared/open-mesh.ts';

/** Connects, runs `work`, and disconnects. The operator needs no daemon. */
export function withHistory(
  call: Call,
  as: string | undefined,
  work: (ask: AskHistory) => Promise<void>,
): Promise<void> {
  if (as !== undefined) {
    return asAgent(call, as, (agent) => work(agent.historyRequests()), { journal: warningsBesidesDaemon(call.out) });
  }
  const workspace = call.workspace();
  return withConnection(workspace, 'storage', (opened) => work(asOperator(opened, workspace.space)), LIFE_S.storage);
}

function asOperator(opened: Opened, space: string): AskHistory {
  const broker = gatedBroker(opened);
  // No reply is sent, so a page has room for the largest post.
  const ports = { space, posts: natsPosts({ broker, space }), maxPayload: () => 2 * broker.maxPayload };
  return async (args) => {
    const page = await orSilent(readHistory(ports, operatorScope(args.channel), args));
    if (page === 'silent') throw new Plane3Error('store.unanswered', { reason: 'the broker does not answer' });
    return page;
  };
}
