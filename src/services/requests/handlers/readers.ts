/** Answers the operations in which a client announces a read, or reports what its readers and listeners do. */
import type { readerOps } from '../../../domain/wire/ops/readers.ts';
import type { Announcement } from '../../../domain/wire/reports.ts';
import { listen, listWaking, reportHolds } from '../backlog/sessions.ts';
import { noKeys } from '../epoch-keys.ts';
import type { Handlers, RequestPorts } from '../operation.ts';

export const readerHandlers: Handlers<typeof readerOps> = {
  reading: {
    caller: 'principal',
    keys: noKeys,
    answer: async (ports, principal, args) => ({ more: announce(ports, principal, args) }),
  },
  reportReader: {
    caller: 'principal',
    keys: noKeys,
    answer: async (ports, principal, args) => {
      const { reports, demand, index } = ports;
      reports.report(principal, args);
      if (args.reading !== undefined) announce(ports, principal, args.reading);
      const allDurable = demand.channelsOf(principal).every((channel) => index.classOf(channel) === 'durable');
      return {
        noted: true,
        allDurable,
        takesStalled: true,
        takesNotes: true,
        takesChannelNotes: true,
        takesPaused: true,
      };
    },
  },
  servedFor: { keys: noKeys, answer: async ({ reports }) => ({ ms: Math.round(reports.listenedMs) }) },
  reviewProgress: {
    caller: 'principal',
    keys: noKeys,
    answer: async ({ reviews }, principal) => ({ removed: reviews.progressOf(principal) }),
  },
  listWaking: { caller: 'member', keys: noKeys, answer: listWaking },
  listen: { caller: 'member', keys: noKeys, answer: listen },
  reportHolds: { caller: 'member', keys: noKeys, answer: reportHolds },
};

/** Records that the agent is about to read, and asks for its copies. Returns whether more are on their way. */
function announce({ demand, requestHandOff }: RequestPorts, principal: string, read: Announcement): boolean {
  const { lifecycleUid, wanted = Number.POSITIVE_INFINITY } = read;
  demand.announce(principal, wanted);
  return wanted > 0 && requestHandOff(`${principal}.${lifecycleUid}`);
}
