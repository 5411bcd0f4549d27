/**
 * One process of an agent over the memory broker: its root machine, its reading and its worker as they are, put together
 * as in src/client/assembly.ts. It posts nothing, and the world joins for it.
 */
import { createActor, fromCallback, toPromise } from 'xstate';
import { orAborted } from '../../../src/client/abort.ts';
import { Daemon } from '../../../src/client/daemon.ts';
import { Lookups } from '../../../src/client/lookups.ts';
import { Patience } from '../../../src/client/patience.ts';
import type { PulledCopy } from '../../../src/client/reading/copies.ts';
import { Inbox } from '../../../src/client/reading/inbox.ts';
import { Reporter } from '../../../src/client/reading/reporter.ts';
import { Restarts } from '../../../src/client/working/restarts.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';
import { readJson } from '../../../src/domain/wire/message.ts';
import { railSubject } from '../../../src/domain/wire/subjects.ts';
import { clientMachine } from '../../../src/machines/client/client.machine.ts';
import { ask } from '../../../src/services/bind-effects.ts';
import { MemoryJournal } from '../memory/journal.ts';
import { Line, TIMEOUT_MS } from '../memory/line.ts';
import { memoryOwnCopies } from '../memory/own-copies.ts';
import { receiverOf } from '../receiver.ts';
import type { Person } from './people.ts';
import { SPACE, type World } from './world.ts';

/** The number of the clients among the network's callers. Those of the daemons begin at 1. */
const CLIENTS = 0;

function requestOver(line: Line, principal: string): Daemon['request'] {
  const subject = railSubject(SPACE, 'delivery', principal);
  return async (op, args, { signal } = {}) => {
    signal?.throwIfAborted();
    const data = Buffer.from(JSON.stringify({ op, args, announces: true, waitsMs: TIMEOUT_MS }));
    const outcome = line.request((answer) => {
      const heard = ({ ok, data, error }) => answer(ok ? { kind: 'answered', data } : { kind: 'refused', ...error });
      const request = { rail: 'delivery', subject, reply: `${subject}.reply.1`, data } as const;
      const isSent = line.broker.requests.send({ ...request, answer: (reply) => heard(readJson(reply)) });
      if (!isSent) answer({ kind: 'silent', why: 'no-responders' });
    });
    return orAborted(outcome, signal);
  };
}

/** @param delivered Called at the broker, for each copy that it sends to this client. */
export function startClient(world: World, { member, principal }: Person, delivered: (copy: PulledCopy) => void) {
  const { broker, time, network } = world;
  const line = new Line({ broker, pause: time.pause, pace: network.paceOf(CLIENTS) });
  const link = { isUp: () => line.isUp, connection: {}, broker: { timeoutMs: TIMEOUT_MS } };
  const closed = () => actor.getSnapshot().context.closed;
  const mustBeOpen = () => {
    if (closed() !== null) throw new Plane3Error('client.closed', { member: principal, reason: closed().reason });
  };
  const shared = { link, space: SPACE, member, principal, closed, mustBeOpen, isPatient: () => closed() === null };
  const daemon = Object.assign(new Daemon(shared), { request: requestOver(line, principal) });
  const lookups = new Lookups(daemon.ask);
  const copies = memoryOwnCopies(line, member, delivered);
  const patience = new Patience(mustBeOpen, () => closed() === null && !line.isUp);
  const reporter = new Reporter({
    runs: () => receiver.runs,
    send: (report) => daemon.request('reportReader', report),
    maxPayload: () => broker.maxPayload,
    assured: () => {},
  });
  const { receiver, live } = receiverOf({
    remembered: 10_000,
    patience,
    announced: () => inbox.wake(),
    runsChanged: (returned) => reporter.changed(returned),
    isPending: (copy, signal) => lookups.isPending(copy, signal),
  });
  const inbox = new Inbox({ ...shared, daemon, copies, receiver, reporter, live, member: principal });

  const idle = fromCallback(() => {});
  const atOnce = ask(async () => ({ type: 'done' }));
  const connection = fromCallback(({ sendBack }) => {
    const tell = (isUp: boolean) => sendBack({ type: isUp ? 'connection.restored' : 'connection.lost' });
    if (!line.isUp) tell(false);
    return line.listen(tell);
  });
  const actor = createActor(
    clientMachine.provide({
      actors: {
        reading: inbox.machine(),
        connection,
        posting: idle,
        reconnectWait: idle,
        announcePresence: idle,
        watchRoutes: idle,
        hearHandlers: atOnce,
        flushPosts: atOnce,
        confirmReplies: atOnce,
        disconnect: atOnce,
      },
    }),
  );
  inbox.attach(actor.getSnapshot().children.reading);
  actor.start();
  const journal = new MemoryJournal();
  return {
    ...shared,
    line,
    actor,
    daemon,
    lookups,
    copies,
    patience,
    reporter,
    receiver,
    inbox,
    journal,
    restarts: new Restarts(journal),
    memberships: { isLeaving: () => false },
    direct: { replyChannel: async ({ channel }) => channel },
    close: async () => {
      actor.send({ type: 'close.requested' });
      await toPromise(actor);
      line.cut(true);
    },
  };
}

export type WorldClient = ReturnType<typeof startClient>;
