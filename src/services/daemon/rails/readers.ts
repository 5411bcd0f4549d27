/**
 * Handles the requests in which a client announces that it is about to read posts, or reports what its readers are doing. Also
 * works out, from an agent's requests on `ctl.delivery`, whether its client is one that announces its reads.
 */
import { memberKey } from '../../../domain/names.ts';
import { clientOf } from '../../../domain/wire/rail.ts';
import type { Announcement } from '../../../domain/wire/reports.ts';
import type { RoutingIndex } from '../../../domain/writer/routing.ts';
import type { Pause, RailRequest } from '../../ports.ts';
import type { ReaderDemand } from '../../reader/members/reader-demand.ts';
import type { ReaderReports } from '../../reader/queries/reader-reports.ts';
import type { ReaderHandlers } from './rail-work.ts';

/**
 * `trackClient` may delay a reply until an agent's copies are stored in DLV. It checks for that at most this many times, which
 * takes far less time than a client waits for a reply.
 */
const MAX_POLLS = 100;
const POLL_MS = 20;

export interface ReaderPorts {
  readonly demand: ReaderDemand;
  readonly reports: ReaderReports;
  readonly index: Pick<RoutingIndex, 'classOf'>;
  /**
   * Asks the daemon's reader to turn as many of the member's entries into copies as the member may have now. Returns whether
   * more copies will follow.
   */
  readonly requestHandOff: (key: string) => boolean;
}

/**
 * Records that the agent is about to read, and asks for its copies to be stored. Returns whether more copies are on their way.
 */
function announce({ demand, requestHandOff }: ReaderPorts, principal: string, read: Announcement): boolean {
  const { lifecycleUid, wanted = Number.POSITIVE_INFINITY } = read;
  demand.announce(principal, wanted);
  return wanted > 0 && requestHandOff(`${principal}.${lifecycleUid}`);
}

export const readerHandlers = (ports: ReaderPorts): ReaderHandlers => ({
  reading: async ({ principal, args }) => ({ more: announce(ports, principal, args) }),
  reportReader: async ({ principal, args }) => {
    const { reports, demand, index } = ports;
    reports.report(principal, args);
    if (args.reading !== undefined) announce(ports, principal, args.reading);
    const allDurable = demand.channelsOf(principal).every((channel) => index.classOf(channel) === 'durable');
    return { noted: true, allDurable, takesStalled: true, takesNotes: true, takesPaused: true };
  },
  servedFor: async () => ({ ms: Math.round(ports.reports.listenedMs) }),
  readersOf: async ({ args }) => ({ agents: args.principals.map((principal) => ports.reports.attendance(principal)) }),
});

/**
 * Answers the request with `answer`, and records whether it came from a client that announces its reads. For such a client, the
 * daemon holds copies back until a read is announced. Any other client may read as soon as it has this reply. So if an agent
 * switches to a client that does not announce, the reply is delayed until the held-back copies are stored.
 */
export async function trackClient(
  { demand, requestHandOff, pause }: Pick<ReaderPorts, 'demand' | 'requestHandOff'> & { readonly pause: Pause },
  request: RailRequest,
  answer: (request: RailRequest) => Promise<void>,
): Promise<void> {
  const { rail, principal } = request;
  const client = rail === 'delivery' ? clientOf(request.body) : undefined;
  if (client === undefined) return answer(request);
  const isOpening = client === 'other' && demand.isBounded(principal);
  const isChanged = demand.noteClient(principal, client === 'announcing');
  if (isOpening) {
    const keys = [...new Set(demand.membersOf(principal).map(memberKey))];
    const replies: Parameters<RailRequest['reply']>[] = [];
    await answer({
      rail,
      principal,
      get body() {
        return request.body;
      },
      reply: (...reply) => void replies.push(reply),
    });
    for (let poll = 0; poll < MAX_POLLS && keys.filter((key) => requestHandOff(key)).length > 0; poll++)
      await pause(POLL_MS);
    for (const reply of replies) request.reply(...reply);
  } else await answer(request);
  if (isChanged) await demand.saveClientKind(principal);
}
