/**
 * manager: the process that holds the keys of a space, from its lease to its end.
 *
 *   MG1  the order of the start: lease → rail and store proof → repair of a frozen gate → registration → services →
 *        rail → ready
 *   MG2  a start that fails says at which step and why, releases the lease, and has served nobody
 *   MG3  it serves only while the lease is ready; any doubt ends serving first
 *   MG4  it renews credentials only if the store proof matched; otherwise it logs that and serves without renewal
 *   MG5  once another manager has taken the lease, the row is not touched again
 *   MG6  it keeps the limit of the store, and finishes abandoned retirements, exactly while it serves
 *   MG7  each retirement, session and reconciliation that is asked for is a child, a *task*. A task outlasts a doubt about
 *        the lease, its failure does not end the manager, and nothing of it is kept once it has ended
 *   MG8  when the manager begins to end, it stops its tasks and starts no more; the next request or manager continues them
 */

import { assign, enqueueActions, sendTo, setup } from 'xstate';
import { type LeaseInput, type LeaseReport, leaseMachine } from '../daemon/lease.machine.ts';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
  providedDelay,
} from '../effects.ts';
import { type AttachInput, attachMachine } from './attach.machine.ts';
import { type GateRepairInput, gateRepairMachine, type RepairOutcome } from './gate-repair.machine.ts';
import { type RegistrationInput, type RegistrationOutcome, registrationMachine } from './registration.machine.ts';
import { type RenewalInput, renewalMachine } from './renewal.machine.ts';
import { resumptionMachine } from './resumption.machine.ts';
import { type RetirementInput, retirementMachine } from './retirement.machine.ts';
import { storeLimitMachine } from './store-limit.machine.ts';
import { type ProofOutcome, type StoreProofInput, storeProofMachine } from './store-proof.machine.ts';

export type OpenFact = { type: 'services.open' } | { type: 'services.refused'; reason: string };
/** `rail.bound`: the broker was proved to route requests to this process. */
export type RailHeard = { type: 'rail.bound' } | { type: 'rail.lost'; why: string };
export type CloseFact = { type: 'services.closed' };
export type LeaveFact = { type: 'broker.left' };

export type Task =
  | { kind: 'retirement'; input: RetirementInput }
  | { kind: 'attach'; input: AttachInput }
  | { kind: 'reconciliation'; input: GateRepairInput };
/** `id`: of the child, by which the caller finds it and learns its outcome. */
export type TaskAsked = { type: 'task.asked'; id: string } & Task;

/** The causes for which a manager ends. */
export type ManagerEnd =
  | 'stopped'
  | 'lease-refused'
  | 'lease-denied'
  | 'lease-taken'
  /** The daemon refused the manager's request, did not answer it, or did not prove which secret store it reads. */
  | 'rail'
  | 'repair-refused'
  | 'registration'
  | 'services'
  | 'faulted';

export interface ManagerInput {
  readonly lease: LeaseInput;
  readonly proof: StoreProofInput;
  readonly repair: GateRepairInput;
  readonly registration: RegistrationInput;
  readonly renewal: RenewalInput;
}
export interface ManagerContext extends ManagerInput {
  readonly mayRenew: boolean;
  readonly processEpoch: number;
  /** The ids of the tasks that are running. */
  readonly tasks: readonly string[];
  readonly end: ManagerEnd;
  readonly message: string;
}

const GOOD_REPAIRS: readonly string[] = ['repaired', 'completed', 'no-gate', 'not-frozen'];

const manager = setup({
  types: {
    context: {} as ManagerContext,
    events: {} as
      | LeaseReport
      | ProofOutcome
      | RepairOutcome
      | RegistrationOutcome
      | OpenFact
      | CloseFact
      | LeaveFact
      | RailHeard
      | TaskAsked
      | EffectFailed
      | { type: 'stop.requested'; signal: string },
    input: {} as ManagerInput,
    output: {} as { end: ManagerEnd; message: string },
  },
  actors: {
    lease: leaseMachine,
    storeProof: storeProofMachine,
    gateRepair: gateRepairMachine,
    registration: registrationMachine,
    renewal: renewalMachine,
    storeLimit: storeLimitMachine,
    resumption: resumptionMachine,
    retirement: retirementMachine,
    attach: attachMachine,
    reconciliation: gateRepairMachine,
    openServices: promiseEffect<OpenFact, { processEpoch: number }>('openServices'),
    serveRail: callbackEffect<RailHeard, undefined>('serveRail'),
    closeServices: promiseEffect<CloseFact, undefined>('closeServices'),
    leaveBroker: promiseEffect<LeaveFact, undefined>('leaveBroker'),
  },
  actions: {
    keepOwner: assign({ mayRenew: true }),
    keepEpoch: assign((_, { processEpoch }: { processEpoch: number }) => ({ processEpoch })),
    keepEnd: assign((_, of: { end: ManagerEnd; message: string }) => of),
    startTask: enqueueActions(({ context, enqueue }, { id, kind, input }: TaskAsked) => {
      // The types cannot tell that kind and input belong together.
      enqueue.spawnChild(kind as 'attach', { id, input: input as AttachInput });
      enqueue.assign({ tasks: [...context.tasks, id] });
    }),
    forgetTask: enqueueActions(({ context, enqueue }, { id }: { id: string }) => {
      enqueue.stopChild(id);
      enqueue.assign({ tasks: context.tasks.filter((task) => task !== id) });
    }),
    stopTasks: enqueueActions(({ context, enqueue }) => {
      for (const id of context.tasks) enqueue.stopChild(id);
      enqueue.assign({ tasks: [] });
    }),
    toLease: sendTo(
      'lease',
      (_, event: { type: 'service.ready' | 'stop.requested' } | { type: 'doubt.raised'; why: string }) => event,
    ),
    tellWaiting: (_, _facts: { holder: string }) => {},
    tellProof: (_, _facts: { end: string; message: string }) => {},
    tellRepair: (_, _facts: { end: string; reason: string }) => {},
    tellRegistered: (_, _facts: { processEpoch: number; holders: number; requests: number }) => {},
    tellServing: (_) => {},
    tellDoubt: (_, _facts: { why: string }) => {},
    tellStopping: (_, _facts: { signal: string }) => {},
  },
  guards: {
    isMatched: (_, { end }: { end: string }) => end === 'matched',
    isMismatched: (_, { end }: { end: string }) => end === 'mismatched',
    isThrough: (_, { end }: { end: string }) => GOOD_REPAIRS.includes(end),
    isRegistered: (_, { end }: { end: string }) => end === 'registered',
    mayRenew: ({ context }) => context.mayRenew,
    isOfLease: (_, { effect }: { effect: string }) => effect === 'lease',
    isTask: ({ context }, { id }: { id: string }) => context.tasks.includes(id),
    isNewTask: ({ context }, { id }: { id: string }) => !context.tasks.includes(id),
  },
  delays: { railAgain: 1_000, drain: providedDelay },
});

const failing = <E>(end: ManagerEnd, message: (event: E) => string, target = '#manager.Running.Ending') =>
  ({
    target,
    actions: { type: 'keepEnd', params: ({ event }: { event: E }) => ({ end, message: message(event) }) },
  }) as const;
const surprise = ({ effect, message }: EffectFailed): string => `${effect} failed: ${message}`;
const ALONE = '#manager.Running.Ending.Alone';
const rival = ({ holder, expiresInMs }: { holder: string; expiresInMs: number }): string =>
  `the manager lease is held by ${holder}; it ends in ${Math.ceil(expiresInMs / 1000)} s unless it is renewed`;
const close = effect('closeServices');
const ready = { type: 'toLease', params: { type: 'service.ready' } } as const;

const child = ({ event }: { event: { actorId: string } }): { id: string } => ({ id: event.actorId });
const taskEnded = { guard: { type: 'isTask', params: child }, actions: { type: 'forgetTask', params: child } };
const taskEnds: Readonly<Record<never, never>> = {
  'xstate.done.actor.*': taskEnded,
  'xstate.error.actor.*': taskEnded,
};

export const managerMachine = manager.createMachine({
  id: 'manager',
  context: ({ input }) => ({
    ...input,
    mayRenew: false,
    processEpoch: 0,
    tasks: [],
    end: 'faulted',
    message: 'it has not ended',
  }),
  initial: 'Running',
  output: ({ context: { end, message } }) => ({ end, message }),
  on: { ...ignoreLateErrors },
  states: {
    Running: {
      invoke: ongoing('lease', ({ context }) => context.lease),
      initial: 'Up',
      states: {
        Up: {
          initial: 'Claiming',
          exit: 'stopTasks',
          on: {
            'task.asked': { guard: { type: 'isNewTask', params: fact }, actions: { type: 'startTask', params: fact } },
            ...taskEnds,
            'lease.refused': failing('lease-refused', rival, ALONE),
            'lease.denied': failing(
              'lease-denied',
              ({ operation, subject }) => `the lease: ${operation} on ${subject} was denied`,
              ALONE,
            ),
            'lease.taken': failing('lease-taken', ({ holder }) => `the manager lease was taken by ${holder}`, ALONE),
            'effect.failed': [
              { guard: { type: 'isOfLease', params: fact }, ...failing('faulted', surprise, ALONE) },
              failing('faulted', surprise),
            ],
            'stop.requested': {
              target: '#manager.Running.Ending',
              actions: [
                { type: 'tellStopping', params: fact },
                {
                  type: 'keepEnd',
                  params: ({ event: { signal } }) => ({ end: 'stopped' as const, message: `received ${signal}` }),
                },
              ],
            },
          },
          states: {
            Claiming: {
              on: { 'lease.held': 'Proving', 'lease.waiting': { actions: { type: 'tellWaiting', params: fact } } },
            },
            Proving: {
              description: 'Checks that the daemon uses the same credential store.',
              invoke: effect('storeProof', ({ context }) => context.proof),
              on: {
                'proof.ended': [
                  {
                    guard: { type: 'isMatched', params: fact },
                    target: 'Repairing',
                    actions: ['keepOwner', { type: 'tellProof', params: fact }],
                  },
                  {
                    guard: { type: 'isMismatched', params: fact },
                    target: 'Repairing',
                    actions: { type: 'tellProof', params: fact },
                  },
                  failing('rail', ({ message }) => message),
                ],
              },
            },
            Repairing: {
              invoke: effect('gateRepair', ({ context }) => context.repair),
              on: {
                'repair.ended': [
                  {
                    guard: { type: 'isThrough', params: fact },
                    target: 'Registering',
                    actions: { type: 'tellRepair', params: fact },
                  },
                  failing(
                    'repair-refused',
                    ({ end, reason }) =>
                      `the gate stays frozen: ${end}: ${reason}; "cotal reconcile-gate" repairs it when that is settled`,
                  ),
                ],
              },
            },
            Registering: {
              invoke: effect('registration', ({ context }) => context.registration),
              on: {
                'registration.ended': [
                  {
                    guard: { type: 'isRegistered', params: fact },
                    target: 'Opening',
                    actions: [
                      { type: 'keepEpoch', params: fact },
                      { type: 'tellRegistered', params: fact },
                    ],
                  },
                  failing('registration', ({ end, reason }) => `the registration did not end (${end}): ${reason}`),
                ],
              },
            },
            Opening: {
              invoke: effect('openServices', ({ context }) => ({ processEpoch: context.processEpoch })),
              on: {
                'services.open': 'Answering',
                'services.refused': failing('services', ({ reason }) => reason),
              },
            },
            Answering: {
              description: 'Takes requests on its rail.',
              invoke: ongoing('serveRail'),
              initial: 'Binding',
              states: {
                Binding: { on: { 'rail.bound': 'Declaring' } },
                Declaring: {
                  description:
                    'If the lease was lost and came back meanwhile, it does not know yet that the service is ready.',
                  entry: ready,
                  on: { 'lease.ready': 'Serving', 'lease.held': { actions: ready } },
                },
                Serving: {
                  tags: 'serving',
                  entry: 'tellServing',
                  invoke: [ongoing('storeLimit'), ongoing('resumption')],
                  initial: 'Choosing',
                  states: {
                    Choosing: { always: [{ guard: 'mayRenew', target: 'Renewing' }, { target: 'Plain' }] },
                    Renewing: {
                      invoke: ongoing('renewal', ({ context }) => context.renewal),
                    },
                    Plain: { description: 'Serves without renewing credentials.' },
                  },
                },
              },
              on: {
                'lease.doubted': { target: 'Doubted', actions: { type: 'tellDoubt', params: fact } },
                /** The lease row must not say ready while the rail is down. */
                'rail.lost': {
                  target: 'RailLost',
                  actions: [
                    { type: 'tellDoubt', params: fact },
                    { type: 'toLease', params: ({ event }) => ({ type: 'doubt.raised', why: event.why }) },
                  ],
                },
              },
            },
            Doubted: { description: 'Registered and open, but not serving.', on: { 'lease.held': 'Answering' } },
            RailLost: { after: { railAgain: 'Answering' } },
          },
        },

        Ending: {
          description: 'Closes the services, then releases the lease. Both have a time limit.',
          after: { drain: '#manager.Ended' },
          initial: 'Closing',
          states: {
            Closing: {
              invoke: close,
              on: {
                'services.closed': 'Releasing',
                'effect.failed': [
                  { guard: { type: 'isOfLease', params: fact }, target: 'Alone' },
                  { target: 'Releasing' },
                ],
                'lease.taken': 'Alone',
                'lease.denied': 'Alone',
                'lease.refused': 'Alone',
              },
            },
            Releasing: {
              entry: { type: 'toLease', params: { type: 'stop.requested' } },
              on: {
                'lease.released': 'Leaving',
                'lease.taken': 'Leaving',
                'lease.denied': 'Leaving',
                'lease.refused': 'Leaving',
                'effect.failed': 'Leaving',
              },
            },
            Alone: {
              description: 'The lease has already ended, so its row is not touched again.',
              invoke: close,
              on: { 'services.closed': 'Leaving', 'effect.failed': 'Leaving' },
            },
            Leaving: {
              invoke: effect('leaveBroker'),
              on: { 'broker.left': '#manager.Ended', 'effect.failed': '#manager.Ended' },
            },
          },
        },
      },
    },
    Ended: { type: 'final' },
  },
});
