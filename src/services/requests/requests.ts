/** Answers the requests on the daemon's control subjects, the rails, by one table of operations. */
import { nameOf } from '../../domain/client/agent-names.ts';
import { describeError, messageOf, Plane3Error } from '../../domain/errors/catalogue.ts';
import { type AdminOp, type DeliveryOp, readRequest } from '../../domain/wire/rail.ts';
import { KeptOutcomes } from '../children/outcomes.ts';
import type { RailRequest, Stoppable } from '../ports.ts';
import { Silence } from '../silence.ts';
import { ParkingRoom } from '../storage/parking-room.ts';
import { WaitingPosts } from './backlog/waiting-posts.ts';
import { managerHandlers } from './handlers/admin.ts';
import { historyHandlers } from './handlers/history.ts';
import { jobHandlers } from './handlers/jobs.ts';
import { membershipHandlers } from './handlers/memberships.ts';
import { parkedHandlers } from './handlers/parked.ts';
import { pendingHandlers } from './handlers/pending.ts';
import { postingHandlers } from './handlers/posting.ts';
import { readerHandlers } from './handlers/readers.ts';
import { HistoryIndex } from './history/history-index.ts';
import { InOrder } from './in-order.ts';
import { lifecycleOf, mustHaveWriter, type Operation, type RequestPorts } from './operation.ts';
import type { JobPorts, PeriodParts } from './period-parts.ts';
import type { Aside } from './read-turns.ts';
import { RequestLimit } from './request-limit.ts';
import { trackClient } from './track-client.ts';

export const operations: { readonly [O in DeliveryOp | AdminOp]: Operation<O> } = {
  ...membershipHandlers,
  ...historyHandlers,
  ...postingHandlers,
  ...jobHandlers,
  ...readerHandlers,
  ...pendingHandlers,
  ...parkedHandlers,
  ...managerHandlers,
};

/** Adds what only requests use to the parts of a serving period. */
export function requestPorts(parts: PeriodParts): RequestPorts {
  const moves = new InOrder();
  const ports: JobPorts = { ...parts, moving: (agent, work) => moves.run(nameOf(agent), '', work) };
  return {
    ...ports,
    changes: new InOrder(),
    history: new HistoryIndex(ports),
    outcomes: new KeptOutcomes(ports),
    waiting: new WaitingPosts(ports),
    parkingRoom: new ParkingRoom(ports.storeSize),
  };
}

export function serveRails(ports: RequestPorts, listener: { bound(): void; lost(why: string): void }): Stoppable {
  const limit = new RequestLimit(ports);
  ports.reports.listening();
  return ports.rails.serve({
    ...listener,
    request: (request) => {
      limit
        .take(request, (aside) => trackClient(ports, request, (each) => answerRequest(ports, each, aside)))
        .catch((error: unknown) => ports.journal.tell('rail.fault', { rail: request.rail, message: messageOf(error) }));
    },
  });
}

/** Answers one request, at most once. */
async function answerRequest(ports: RequestPorts, request: RailRequest, aside: Aside): Promise<void> {
  const epoch = ports.epoch?.() ?? 0;
  const read = readRequest(request.rail, request.principal, request.body, epoch);
  const op = read.kind === 'request' ? read.op : 'request';
  try {
    if (read.kind === 'refused') throw read.error;
    const { caller, needsWriter, keys, answer } = operations[read.op] as Operation<DeliveryOp>;
    const data = await keys(epoch, read.args, async (args) => {
      const { principal } = request;
      const lifecycle = caller === 'member' || caller === 'lifecycle' ? await lifecycleOf(ports, principal) : undefined;
      if (needsWriter) mustHaveWriter(ports);
      if (caller === undefined) return answer(ports, args, aside);
      const callers = { principal, lifecycle, member: lifecycle?.member };
      return answer(ports, callers[caller] as never, args, aside);
    });
    request.reply(op, { ok: true, data });
  } catch (error) {
    if (error instanceof Silence) return;
    if (!(error instanceof Plane3Error)) throw error;
    const refusal = { ...describeError(error), facts: error.facts };
    request.reply(op, { ok: false, error: refusal });
  }
}
