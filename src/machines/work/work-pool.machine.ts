/**
 * work-pool: `agent.work()` or `cotal work`, below its client. It has one `worker` for each post that may run at a time,
 * and one `intake` for them all.
 *
 *   J10  every worker hears of the limit, of a drain and of a stop. After a drain or a stop nothing is pulled
 *   J11  a drain becomes a stop after `drainMs`, and a stop waits only so long for the mesh
 *   J12  after a fault no run starts, and the runs that have begun may finish
 *   J13  the read stays open until the last worker has ended, so no other reader gets a post that is still running
 *   J14  with `untilEmpty`, a count of zero ends the workers as the limit does, so no run is cut short
 */
import { type EventObject, enqueueActions, raise, setup } from 'xstate';
import { type EffectFailed, effect, fact, failuresOf, ignoreLateErrors, promiseEffect, reasonOf } from '../effects.ts';
import { type IntakeInput, intakeMachine } from './intake.machine.ts';
import { type WorkerInput, workerMachine } from './worker.machine.ts';

/** What the pool passes on to its workers. */
type Order = { type: 'limit.reached' } | { type: 'drain.requested' } | { type: 'stop.requested' };

/** `count.other`: a slot has a post, a post is pending, or the number is unknown. */
export type CountFact = { type: 'count.zero' } | { type: 'count.other' };

export type WorkPoolEvent =
  | Order
  | CountFact
  /** An error has occurred that no repetition mends. */
  | { type: 'fault.found' }
  | { type: 'connection.restored' }
  | { type: 'read.ended' }
  | EffectFailed;

export interface WorkPoolInput extends WorkerInput, IntakeInput {
  readonly concurrency: number;
  /** How long runs may go on after a drain has begun. */
  readonly drainMs: number;
  readonly untilEmpty: boolean;
}

export interface WorkPoolContext extends WorkPoolInput {
  /** The ids of the workers that have not ended. */
  readonly workers: readonly string[];
}

/** How long a stopping worker waits for the mesh to take the result of a finished run. */
const LAST_TRY_MS = 5_000;

const pool = setup({
  types: {
    input: {} as WorkPoolInput,
    context: {} as WorkPoolContext,
    events: {} as WorkPoolEvent,
    tags: {} as 'serving',
  },
  actors: {
    intake: intakeMachine,
    worker: workerMachine,
    countPending: promiseEffect<CountFact, undefined>('countPending'),
    endRead: promiseEffect<{ type: 'read.ended' }, undefined>('endRead'),
  },
  actions: {
    startWorkers: enqueueActions(({ context, enqueue }) => {
      const { attempts, graceMs, backOffMs, pauseMs } = context;
      const input = { attempts, graceMs, backOffMs, pauseMs };
      for (const id of context.workers) enqueue.spawnChild('worker', { id, input });
    }),
    broadcast: enqueueActions(({ context, enqueue }, order: Order) => {
      for (const id of context.workers) enqueue.sendTo(id, order);
    }),
    forgetWorker: enqueueActions(({ context, enqueue }, { id }: { id: string }) => {
      enqueue.stopChild(id);
      enqueue.assign({ workers: context.workers.filter((other) => other !== id) });
    }),
    raiseFault: raise({ type: 'fault.found' }),
    reportCrash: (_, _failure: Pick<EffectFailed, 'effect' | 'message'>) => {},
    stopPulling: (_) => {},
    /** Ends the wait for handlers that ignore their signal. */
    abandonRuns: (_) => {},
    abortRequests: (_) => {},
    /** Tells the broker that the posts are still held: its wait for their confirmations has run on during the outage. */
    noteOutage: (_) => {},
  },
  guards: {
    isEmpty: ({ context }) => context.workers.length === 0,
    endsWhenEmpty: ({ context }) => context.untilEmpty,
    mayDrain: ({ context }) => context.drainMs > 0,
  },
  delays: {
    drain: ({ context }) => context.drainMs,
    lastTry: ({ context }) => context.graceMs + LAST_TRY_MS,
    countAgain: 500,
  },
});

const broadcast = (type: Order['type']) => ({ type: 'broadcast', params: { type } }) as const;

const drainOrStop = {
  'drain.requested': [{ guard: 'mayDrain', target: 'Draining' }, { target: 'Stopping' }],
  'stop.requested': 'Stopping',
} as const;

/** XState has no type for the end of a spawned child. */
const endsOfWorkers: Readonly<Record<never, never>> = {
  'xstate.done.actor.worker.*': {
    actions: {
      type: 'forgetWorker',
      params: ({ event }: { event: EventObject & { actorId: string } }) => ({ id: event.actorId }),
    },
  },
};

export const workPoolMachine = pool.createMachine({
  id: 'work-pool',
  context: ({ input }) => ({
    ...input,
    workers: Array.from({ length: input.concurrency }, (_, index) => `worker.${index + 1}`),
  }),
  invoke: {
    id: 'intake',
    src: 'intake',
    input: ({ context }) => ({ limit: context.limit }),
    onError: {
      actions: [
        { type: 'reportCrash', params: ({ event }) => ({ effect: 'intake', message: reasonOf({ event }) }) },
        'raiseFault',
      ],
    },
  },
  initial: 'Reading',
  on: { ...ignoreLateErrors },
  states: {
    Reading: {
      entry: 'startWorkers',
      initial: 'Working',
      states: {
        Working: {
          tags: 'serving',
          initial: 'Following',
          states: {
            Following: { always: { guard: 'endsWhenEmpty', target: 'Counting' } },
            Counting: { invoke: effect('countPending'), on: { 'count.zero': 'Emptied', 'count.other': 'Resting' } },
            Resting: { after: { countAgain: 'Counting' } },
            Emptied: { entry: broadcast('limit.reached') },
          },
          on: {
            'limit.reached': { actions: broadcast('limit.reached') },
            'fault.found': 'Failing',
            ...drainOrStop,
          },
        },
        Failing: {
          description: 'Each run that has begun is bounded by its time-out.',
          entry: ['stopPulling', 'abandonRuns', broadcast('drain.requested')],
          on: drainOrStop,
        },
        Draining: {
          entry: ['stopPulling', broadcast('drain.requested')],
          after: { drain: 'Stopping' },
          on: { 'stop.requested': 'Stopping' },
        },
        Stopping: {
          entry: ['stopPulling', 'abandonRuns', broadcast('stop.requested')],
          after: { lastTry: { actions: 'abortRequests' } },
        },
      },
      always: { guard: 'isEmpty', target: 'EndingRead' },
      on: {
        'connection.restored': { actions: 'noteOutage' },
        ...endsOfWorkers,
        ...failuresOf('worker'),
        'effect.failed': {
          actions: [
            { type: 'forgetWorker', params: ({ event }) => ({ id: event.effect }) },
            { type: 'reportCrash', params: fact },
            'raiseFault',
          ],
        },
      },
    },
    EndingRead: {
      invoke: effect('endRead'),
      on: { 'read.ended': 'Stopped', 'effect.failed': 'Stopped' },
    },
    Stopped: { type: 'final' },
  },
});
