/**
 * launcher: one run of `cotal up`, from locking its root to the reason why it ended.
 *
 *   U1  it reports healthy only if every child was seen to serve and has not ended since
 *   U4  while it stops, it waits for the stop in progress: its own, or for a limited time that of another process
 *   U5  a signal, or the exit of the broker, runs the shared stop: delivery, manager, broker, one after the other
 *   U6  a broker and children that already run are adopted; what is missing is started
 *   U7  while another container has the workspace, it changes nothing: it refuses, or as a standby waits
 *
 * `children` lists what `up` keeps running, in the order of their start. In open mode it is empty. A detached `up` ends
 * when every child has reported its state, and leaves the children running; one in the foreground stays with them. If
 * the launch fails, only what this run started is stopped.
 */

import { assign, enqueueActions, setup } from 'xstate';
import { Plane3Error } from '../../domain/errors/catalogue.ts';
import type { RecordedProcess } from '../../domain/launcher/process-record.ts';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  failuresOf,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
} from '../effects.ts';
import { type ChildName, type ChildReport, childMachine } from './child.machine.ts';
import { type StopInput, type StopOutcome, stopMachine, type TurnFact } from './stop.machine.ts';

/** `help`: what was left unchanged, and what to do next. */
type Refusal = { type: 'up.refused'; code: string; message: string; help: string };
/** `held`: by another `up` that this process sees. `elsewhere`: by an `up` or a broker in another container. */
export type LockFact = { type: 'lock.taken' } | { type: 'lock.held'; pid: number } | Elsewhere;
export type Elsewhere = { type: 'lock.elsewhere'; host: string };
export type StepFact = { type: 'step.done' } | Refusal;
export type BrokerFact = { type: 'broker.running'; pid: number } | { type: 'broker.absent' } | Refusal;
/** `running`: another process started the broker first. */
export type StartFact = { type: 'broker.started' | 'broker.running'; pid: number } | Refusal;
/** `asked`: somebody stopped it on purpose. */
export type BrokerExit = { type: 'broker.exited'; cause: string; asked: boolean };

export type LauncherEvent =
  | LockFact
  | StepFact
  | BrokerFact
  | StartFact
  | BrokerExit
  | ChildReport
  | StopOutcome
  | TurnFact
  | { type: 'lock.freed' }
  | { type: 'lock.released' }
  | EffectFailed
  | { type: 'stop.requested'; signal: string };

/** Last reported state of each child. `lost`: it has ended and is not back. */
export type ChildStatus = 'serving' | 'unbound' | 'stopped' | 'lost';

export type LauncherEnd =
  /** Detached, and everything serves. */
  | 'launched'
  /** Detached, and something runs without serving. */
  | 'unbound'
  /** Somebody asked `up` or the broker to stop. */
  | 'stopped'
  | 'broker-exited'
  | 'refused'
  | 'failed';

export interface LauncherInput {
  readonly isForeground: boolean;
  /** Whether it waits while another container has the workspace. */
  readonly standby?: boolean;
  readonly children: readonly ChildName[];
  readonly retryMs: number;
}

export interface LauncherContext extends LauncherInput {
  readonly brokerPid: number;
  readonly standing: Readonly<Partial<Record<ChildName, ChildStatus>>>;
  /** What this run started. */
  readonly ours: readonly RecordedProcess[];
  /** What still has to be stopped, in this order. */
  readonly targets: readonly RecordedProcess[];
  readonly end: LauncherEnd;
  readonly message: string;
  readonly help: string;
}

export interface LauncherOutput {
  readonly end: LauncherEnd;
  readonly message: string;
  readonly help: string;
}

/** Processes are stopped before what they depend on. */
const STOP_ORDER = ['delivery', 'manager', 'broker'] as const;

export const launcher = setup({
  types: {
    context: {} as LauncherContext,
    events: {} as LauncherEvent,
    input: {} as LauncherInput,
    output: {} as LauncherOutput,
  },
  actors: {
    lockRoot: promiseEffect<LockFact, undefined>('lockRoot'),
    awaitRoot: callbackEffect<{ type: 'lock.freed' }, undefined>('awaitRoot'),
    plan: promiseEffect<StepFact, undefined>('plan'),
    findBroker: promiseEffect<BrokerFact, undefined>('findBroker'),
    startBroker: promiseEffect<StartFact, undefined>('startBroker'),
    provision: promiseEffect<StepFact, undefined>('provision'),
    prepareCredentials: promiseEffect<StepFact, undefined>('prepareCredentials'),
    recordMesh: promiseEffect<StepFact, undefined>('recordMesh'),
    watchBroker: callbackEffect<BrokerExit, { pid: number }>('watchBroker'),
    child: childMachine,
    stop: stopMachine,
    awaitTurn: callbackEffect<TurnFact, StopInput>('awaitTurn'),
    unlockRoot: promiseEffect<{ type: 'lock.released' }, undefined>('unlockRoot'),
  },
  actions: {
    keepBroker: assign((_, { pid }: { pid: number }) => ({ brokerPid: pid })),
    keepOurs: assign(({ context }, { what }: { what: RecordedProcess }) => ({
      ours: [...context.ours.filter((each) => each !== what), what],
    })),
    forgetOurs: assign(({ context }, { what }: { what: RecordedProcess }) => ({
      ours: context.ours.filter((each) => each !== what),
    })),
    keepStanding: assign(({ context }, { name, standing }: { name: ChildName; standing: ChildStatus }) => ({
      standing: { ...context.standing, [name]: standing },
    })),
    keepEnd: assign((_, { end, message, help = '' }: { end: LauncherEnd; message: string; help?: string }) => ({
      end,
      message,
      help,
    })),
    stopOurs: assign(({ context }) => ({ targets: STOP_ORDER.filter((each) => context.ours.includes(each)) })),
    stopAll: assign(({ context }) => ({
      targets: STOP_ORDER.filter((each) => each === 'broker' || context.children.some((child) => child === each)),
    })),
    dropTarget: assign(({ context }) => ({ targets: context.targets.slice(1) })),
    keepFailedStop: assign((_, { target, message }: StopOutcome) => ({
      end: 'failed' as const,
      message: `${target} could not be stopped: ${message}`,
    })),
    startChildren: enqueueActions(({ context, enqueue }) => {
      for (const name of context.children) {
        enqueue.spawnChild('child', { id: `child.${name}`, input: { name, retryMs: context.retryMs } });
      }
    }),
    leaveChildren: enqueueActions(({ context, enqueue }) => {
      for (const name of context.children) enqueue.stopChild(`child.${name}`);
    }),
    /** Bound by the services: prints the result once every child has reported its state. */
    tellUp: (_, _facts: { standing: LauncherContext['standing'] }) => {},
    tellStandingBy: (_, _facts: { host: string }) => {},
    tellUnbound: (_, _facts: { name: ChildName; pid: number }) => {},
    tellLeft: (_, _facts: { name: ChildName; pid: number; reason: string }) => {},
    tellChildStopped: (_, _facts: { name: string; cause: string }) => {},
    tellBrokerExited: (_, _facts: { cause: string }) => {},
    tellStopping: (_, _facts: { signal: string }) => {},
    tellStop: (_, _facts: StopOutcome) => {},
  },
  guards: {
    isForeground: ({ context }) => context.isForeground,
    isStandby: ({ context }) => context.standby === true,
    hasAllTold: ({ context }) => context.children.every((each) => isKnown(context.standing[each])),
    hasEachTold: ({ context }) => context.children.every((each) => context.standing[each] !== undefined),
    isAllServing: ({ context }) => context.children.every((each) => context.standing[each] === 'serving'),
    isAllStopped: ({ context }) => context.targets.length === 0,
    isUnderWay: (_, { end }: StopOutcome) => end === 'held',
    isLeft: (_, { end }: StopOutcome) => end === 'survived' || end === 'failed' || end === 'held',
    isWanted: (_, { asked }: { asked: boolean }) => asked,
  },
  delays: { turnPatience: 18_000, relaunchPatience: 90_000 },
});

const isKnown = (standing: ChildStatus | undefined): boolean => standing !== undefined && standing !== 'lost';

function refusalOf({ host }: Elsewhere): { end: LauncherEnd; message: string; help: string } {
  const { message, help } = new Plane3Error('up.elsewhere', { host });
  return { end: 'refused', message, help };
}

const step = <const S extends string>(id: S, target: string) =>
  ({ invoke: effect(id), on: { 'step.done': target } }) as const;
const ended = (end: LauncherEnd, message: string) => ({ type: 'keepEnd', params: { end, message } }) as const;
const endedBy = (end: LauncherEnd) =>
  ({
    type: 'keepEnd',
    params: ({ event }: { event: { message: string } }) => ({ end, message: event.message }),
  }) as const;
const stands = (standing: ChildStatus) =>
  ({
    type: 'keepStanding',
    params: ({ event }: { event: { name: ChildName } }) => ({ name: event.name, standing }),
  }) as const;
const brokerIsOurs = { type: 'keepOurs', params: { what: 'broker' } } as const;
const left = [stands('unbound'), { type: 'tellLeft', params: fact }] as const;
const signalled = { type: 'tellStopping', params: fact } as const;
const stopped = { type: 'tellStop', params: fact } as const;
const target = ({ context }: { context: LauncherContext }): StopInput => ({ target: context.targets[0] ?? 'broker' });
const stopTarget = effect('stop', target);
const stopEnds = [
  {
    guard: { type: 'isLeft', params: fact },
    target: 'Next',
    actions: [stopped, { type: 'keepFailedStop', params: fact }, 'dropTarget'],
  },
  { target: 'Next', actions: [stopped, 'dropTarget'] },
] as const;

export const launcherMachine = launcher.createMachine({
  id: 'launcher',
  context: ({ input }) => ({
    ...input,
    brokerPid: 0,
    standing: {},
    ours: [],
    targets: [],
    end: 'launched',
    message: '',
    help: '',
  }),
  initial: 'Preparing',
  on: { ...ignoreLateErrors },
  states: {
    Preparing: {
      initial: 'Locking',
      states: {
        Locking: {
          invoke: effect('lockRoot'),
          on: {
            'lock.taken': 'Planning',
            'lock.held': {
              target: '#launcher.Ended',
              actions: {
                type: 'keepEnd',
                params: ({ event: { pid } }) => ({
                  end: 'refused',
                  message: `another "cotal up" (process ${pid}) is starting or running this mesh`,
                  help: 'Nothing was changed. If it is still starting or loading a backup, let it finish. Then use that mesh, or stop it with "cotal down".',
                }),
              },
            },
            'lock.elsewhere': [
              { guard: 'isStandby', target: 'StandingBy', actions: { type: 'tellStandingBy', params: fact } },
              { target: '#launcher.Ended', actions: { type: 'keepEnd', params: ({ event }) => refusalOf(event) } },
            ],
          },
        },
        StandingBy: {
          description: 'Another container has the workspace. Only its end, or a signal, ends the wait.',
          invoke: ongoing('awaitRoot'),
          on: { 'lock.freed': 'Locking' },
        },
        Planning: step('plan', 'FindingBroker'),
        FindingBroker: {
          invoke: effect('findBroker'),
          on: {
            'broker.running': { target: 'Provisioning', actions: { type: 'keepBroker', params: fact } },
            'broker.absent': { target: 'StartingBroker', actions: brokerIsOurs },
          },
        },
        StartingBroker: {
          invoke: effect('startBroker'),
          on: {
            'broker.started': { target: 'Provisioning', actions: { type: 'keepBroker', params: fact } },
            /** Another process started the broker first, so it is adopted. */
            'broker.running': {
              target: 'Provisioning',
              actions: [
                { type: 'keepBroker', params: fact },
                { type: 'forgetOurs', params: { what: 'broker' } },
              ],
            },
          },
        },
        Provisioning: step('provision', 'Crediting'),
        Crediting: {
          description: 'Prepares the credentials of the children.',
          ...step('prepareCredentials', 'Recording'),
        },
        Recording: step('recordMesh', '#launcher.Running'),
      },
      on: {
        'up.refused': {
          target: 'Stopping',
          actions: [
            { type: 'keepEnd', params: ({ event: { message, help } }) => ({ end: 'refused', message, help }) },
            'stopOurs',
          ],
        },
        'effect.failed': { target: 'Stopping', actions: [endedBy('failed'), 'stopOurs'] },
        'stop.requested': {
          target: 'Stopping',
          actions: [signalled, ended('stopped', 'asked to stop'), 'stopOurs'],
        },
      },
    },

    Running: {
      entry: 'startChildren',
      exit: 'leaveChildren',
      invoke: ongoing('watchBroker', ({ context }) => ({ pid: context.brokerPid })),
      initial: 'Launching',
      states: {
        Launching: {
          always: { guard: 'hasAllTold', target: 'Settled' },
          initial: 'Waiting',
          states: {
            Waiting: { on: { 'child.lost': { target: 'Relaunching', actions: stands('lost') } } },
            Relaunching: {
              description:
                'A child that served has ended before all others reported. Wait for its replacement, but not forever.',
              after: { relaunchPatience: 'Late' },
            },
            Late: {
              description: 'The replacement did not report in time.',
              always: { guard: 'hasEachTold', target: '#launcher.Running.Settled' },
            },
          },
        },
        Settled: {
          description: 'Every child has reported.',
          entry: { type: 'tellUp', params: ({ context }) => ({ standing: context.standing }) },
          always: [
            { guard: 'isForeground', target: 'Up' },
            {
              guard: 'isAllServing',
              target: '#launcher.Unlocking',
              actions: ended('launched', 'everything serves'),
            },
            { target: '#launcher.Unlocking', actions: ended('unbound', 'something runs without serving') },
          ],
        },
        Up: {
          initial: 'Judging',
          states: {
            Judging: {
              description: 'Checks whether every child serves.',
              always: [{ guard: 'isAllServing', target: 'Healthy' }, { target: 'Impaired' }],
            },
            Healthy: { tags: 'healthy' },
            Impaired: { description: 'At least one child does not serve.' },
          },
          on: {
            'child.serving': { target: '.Judging', actions: stands('serving') },
            'child.lost': { target: '.Judging', actions: stands('lost') },
            'child.left': { target: '.Judging', actions: left },
            'child.unbound': {
              target: '.Judging',
              actions: [stands('unbound'), { type: 'tellUnbound', params: fact }],
            },
            'child.stopped': {
              target: '.Judging',
              actions: [stands('stopped'), { type: 'tellChildStopped', params: fact }],
            },
          },
        },
      },
      on: {
        ...failuresOf('child'),
        'child.spawned': {
          actions: { type: 'keepOurs', params: ({ event }) => ({ what: event.name }) },
        },
        'child.serving': { actions: stands('serving') },
        'child.lost': { actions: stands('lost') },
        'child.left': { actions: left },
        'child.unbound': { actions: [stands('unbound'), { type: 'tellUnbound', params: fact }] },
        'child.stopped': { actions: [stands('stopped'), { type: 'tellChildStopped', params: fact }] },
        'child.failed': {
          target: 'Stopping',
          actions: [
            { type: 'forgetOurs', params: ({ event }) => ({ what: event.name }) },
            {
              type: 'keepEnd',
              params: ({ event: { name, reason } }) => ({
                end: 'failed',
                message: `${name} does not serve: ${reason}`,
              }),
            },
            'stopOurs',
          ],
        },
        'effect.failed': { target: 'Stopping', actions: [endedBy('failed'), 'stopOurs'] },
        'broker.exited': [
          {
            guard: { type: 'isWanted', params: fact },
            target: 'Stopping',
            actions: [
              { type: 'tellBrokerExited', params: fact },
              ended('stopped', 'the broker was stopped'),
              'stopAll',
            ],
          },
          {
            target: 'Stopping',
            actions: [
              { type: 'tellBrokerExited', params: fact },
              {
                type: 'keepEnd',
                params: ({ event }) => ({ end: 'broker-exited', message: `nats-server exited (${event.cause})` }),
              },
              'stopAll',
            ],
          },
        ],
        'stop.requested': [
          {
            guard: 'isForeground',
            target: 'Stopping',
            actions: [signalled, ended('stopped', 'asked to stop'), 'stopAll'],
          },
          { target: 'Stopping', actions: [signalled, ended('stopped', 'asked to stop'), 'stopOurs'] },
        ],
      },
    },

    Stopping: {
      description: 'A second signal, or the broker’s exit, changes nothing here.',
      initial: 'Next',
      states: {
        Next: {
          description: 'Chooses the next process to stop.',
          always: [{ guard: 'isAllStopped', target: '#launcher.Unlocking' }, { target: 'Asking' }],
        },
        Asking: {
          invoke: stopTarget,
          on: { 'stop.ended': [{ guard: { type: 'isUnderWay', params: fact }, target: 'Resting' }, ...stopEnds] },
        },
        Resting: {
          description:
            'Another process is stopping the target. That takes no longer than a stop can, unless it is ' +
            'suspended.',
          invoke: ongoing('awaitTurn', target),
          after: { turnPatience: 'AskingLast' },
          on: { 'turn.free': 'Asking' },
        },
        AskingLast: { description: 'The last attempt to stop it.', invoke: stopTarget, on: { 'stop.ended': stopEnds } },
      },
      on: { 'effect.failed': { target: '.Next', actions: [endedBy('failed'), 'dropTarget'] } },
    },

    Unlocking: {
      invoke: effect('unlockRoot'),
      on: { 'lock.released': 'Ended', 'effect.failed': 'Ended' },
    },

    Ended: { type: 'final' },
  },
  output: ({ context: { end, message, help } }) => ({ end, message, help }),
});
