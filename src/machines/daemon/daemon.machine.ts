/**
 * daemon: the life of a delivery daemon, from its start to the reason why it ended.
 *
 *   D1  the start has a fixed order: root, credential, broker record, reachability, observer, endpoint, signals, lease,
 *       record, stores, loops, rails, ready, lease watch, started
 *   D2  a start that is refused before the lease leaves no trace on the broker
 *   D3  after a fault, the daemon releases the lease and says why it ended
 *   D4  a stop has a fixed order: log line, effects, record, lease, everything else. Each step is bounded. The process
 *       can be found until it ends
 *   D6  if the broker's host name does not resolve, the daemon retries with back-off and logs each attempt. The total
 *       time for this is bounded over the whole start; then the start is refused, naming the host
 *   D7  the last reason why it does not serve, or cannot open the posts, is kept for whoever asks until that is over.
 *       Each reason why the stores or the posts cannot be opened is also logged, once
 *   L3  any doubt about the lease stops all effects before the lease is checked: `Quiesced` has no child but the lease
 *   K1  rails are bound after the loops are running, and unbound first. If they are lost, that is a doubt
 *   M4  pending joins are completed only once the writer is open; before that, nobody knows which posts it has passed
 *   R9  the loops are running when the writer is open and the reader receives confirmations; a reader that stops
 *       receiving them is a doubt
 *
 * The children of `Serving` live as long as that state. After a doubt they start again from the store.
 */
import { assign, sendParent, sendTo, setup } from 'xstate';
import type { Ask } from '../../domain/registry/membership.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, ongoing, promiseEffect } from '../effects.ts';
import { handOffMachine } from '../reader/hand-off.machine.ts';
import { type ReaderInput, type ReaderReport, readerMachine } from '../reader/reader.machine.ts';
import { registryMachine } from '../registry/registry.machine.ts';
import { type FanoutReport, fanoutMachine } from '../writer/fanout.machine.ts';
import { type LeaseInput, type LeaseReport, leaseMachine } from './lease.machine.ts';
import { type RailsReport, railsMachine } from './rails.machine.ts';

export type DaemonEnd =
  | 'stopped'
  | 'refused'
  | 'lease-refused'
  | 'lease-denied'
  | 'lease-taken'
  | 'broker-gone'
  | 'credential-lapsed'
  | 'faulted';

/**
 * The daemon's life, in order. Each phase is the id of the state where it begins, and a tag of all its states. While the
 * lease is in doubt, during a stop, and at any other end, the daemon is in none.
 */
export const phases = ['Starting', 'LeaseHeld', 'Serving', 'BrokerGone', 'CredExpired'] as const;
export type Phase = (typeof phases)[number];

export type StepFact = { type: 'step.done' } | { type: 'start.refused'; code: string; message: string };
/** The broker's host name does not resolve. `at`: monotonic milliseconds. `message`: for a refusal. */
export type NameFact = { type: 'name.unresolved'; host: string; reason: string; message: string; at: number };
/** The stores, or the posts in them, could not be opened. It is tried again. */
export type UnopenedFact = { type: 'stores.unopened'; why: string };

export type DaemonEvent =
  | StepFact
  | NameFact
  | UnopenedFact
  | LeaseReport
  | FanoutReport
  | RailsReport
  | ReaderReport
  | EffectFailed
  | { type: 'stop.requested'; signal: string }
  | { type: 'broker.gone' }
  | { type: 'broker.disconnected' }
  | { type: 'connection.replaced' }
  | { type: 'credential.lapsed' }
  | { type: 'membership.asked'; key: string; ask: Ask }
  /** The watches that keep the routing index current were lost, or the hand-off failed. */
  | { type: 'stores.lost'; why: string }
  | { type: 'all.closed' };

/** What the daemon reports to the system machine. */
export type DaemonReport =
  | { type: 'daemon.connected' }
  | { type: 'daemon.serving' }
  | { type: 'daemon.started' }
  | { type: 'daemon.quiesced'; why: string }
  | { type: 'daemon.ended'; end: DaemonEnd; message: string };

export interface DaemonInput {
  readonly lease: LeaseInput;
  readonly reader: ReaderInput;
  /** Total time that a start may wait for a host name that does not resolve. */
  readonly nameWaitMs: number;
}

export interface DaemonContext extends DaemonInput {
  readonly end: DaemonEnd;
  readonly message: string;
  /** Failed attempts to resolve the broker's host name, and the time of the first one. */
  readonly nameless: number;
  readonly namelessSince: number | null;
  /** The last reason why it does not serve or cannot open the posts; null if it can, or if there was none. */
  readonly why: string | null;
}

const daemon = setup({
  types: { context: {} as DaemonContext, events: {} as DaemonEvent, input: {} as DaemonInput },
  actors: {
    findRoot: promiseEffect<StepFact, undefined>('findRoot'),
    readCredential: promiseEffect<StepFact, undefined>('readCredential'),
    findBroker: promiseEffect<StepFact, undefined>('findBroker'),
    reachBroker: promiseEffect<StepFact | NameFact, undefined>('reachBroker'),
    admitObserver: promiseEffect<StepFact, undefined>('admitObserver'),
    openEndpoint: promiseEffect<StepFact | NameFact, undefined>('openEndpoint'),
    armSignals: promiseEffect<StepFact, undefined>('armSignals'),
    writeRecord: promiseEffect<StepFact, undefined>('writeRecord'),
    openStores: promiseEffect<StepFact | UnopenedFact, undefined>('openStores'),
    closeAll: promiseEffect<{ type: 'all.closed' }, undefined>('closeAll'),
    lease: leaseMachine,
    registry: registryMachine,
    fanout: fanoutMachine,
    reader: readerMachine,
    'hand-off': handOffMachine,
    rails: railsMachine,
  },
  actions: {
    keepEnd: assign((_, { end, message }: { end: DaemonEnd; message: string }) => ({ end, message })),
    keepNameless: assign(({ context }, { at }: NameFact) => ({
      nameless: context.nameless + 1,
      namelessSince: context.namelessSince ?? at,
    })),
    keepWhy: assign((_, { why }: { why: string }) => ({ why })),
    forgetWhy: assign({ why: null }),
    report: sendParent((_, report: DaemonReport) => report),
    reportEnd: sendParent(
      ({ context }): DaemonReport => ({
        type: 'daemon.ended',
        end: context.end,
        message: context.message,
      }),
    ),
    declareReady: sendTo('lease', { type: 'service.ready' }),
    doubtLease: sendTo('lease', (_, { why }: { why: string }) => ({ type: 'doubt.raised', why }) as const),
    stopLease: sendTo('lease', { type: 'stop.requested' }),
    toRegistry: sendTo('registry', (_, news: Extract<DaemonEvent, { type: 'membership.asked' }>) => news),
    /** Bound by the services: from now on nothing of this serving period has an effect. */
    closeStores: () => {},
    /** The process no longer serves the space, but can still be found. */
    leaveRecord: () => {},
    tellStopping: (_, _facts: { signal: string }) => {},
    tellFault: (_, _facts: { effect: string; message: string; stack?: string }) => {},
    tellNameless: (_, _facts: NameFact) => {},
    tellUnopened: (_, _facts: { why: string }) => {},
    tellWaiting: (_, _facts: { holder: string; expiresInMs: number }) => {},
  },
  guards: {
    isNameWorthWaiting: ({ context: { namelessSince, nameWaitMs } }, { at }: { at: number }) =>
      at - (namelessSince ?? at) < nameWaitMs,
    isNews: ({ context }, { why }: { why: string }) => why !== context.why,
    isOfLease: (_, { effect }: { effect: string }) => effect === 'lease',
    isStopped: ({ context }) => context.end === 'stopped',
    isBrokerGone: ({ context }) => context.end === 'broker-gone',
    isCredentialLapsed: ({ context }) => context.end === 'credential-lapsed',
    isFaulted: ({ context }) => context.end === 'faulted',
  },
  delays: { releaseLimit: 11_000, drainLimit: 2_000, askAgain: 500, dialAgain: 500 },
});

const begins = (phase: Phase) => ({ id: phase, tags: phase });
const ended = (end: DaemonEnd, message: string) => ({ type: 'keepEnd', params: { end, message } }) as const;
/** One step of the start: an effect, and the state that follows it. */
const step = <const S extends string>(id: S, target: string) =>
  ({ invoke: effect(id), on: { 'step.done': target } }) as const;
const refusedBy = {
  type: 'keepEnd',
  params: ({ event }: { event: { message: string } }) => ({ end: 'refused' as const, message: event.message }),
} as const;
const faultedBy = {
  type: 'keepEnd',
  params: ({ event }: { event: EffectFailed }) => ({ end: 'faulted' as const, message: event.message }),
} as const;
const keepsWhy = { type: 'keepWhy', params: fact } as const;
const unopened = [keepsWhy, { type: 'tellUnopened', params: fact }] as const;
const doubted = (why: string) => ({ actions: { type: 'doubtLease', params: { why } } }) as const;
const losing = { actions: { type: 'doubtLease', params: fact } } as const;
const drained = (end: DaemonEnd, message: string) =>
  ({ target: '#daemon.Leased.Draining', actions: ended(end, message) }) as const;

export const daemonMachine = daemon.createMachine({
  id: 'daemon',
  description:
    'Goes from Starting through LeaseHeld to Serving, and serves only while it holds the lease. BrokerGone and CredExpired end it. These five phases are tags of its states.',
  context: ({ input }) => ({ ...input, end: 'stopped', message: '', nameless: 0, namelessSince: null, why: null }),
  initial: 'Starting',
  on: { ...ignoreLateErrors },
  states: {
    Starting: {
      ...begins('Starting'),
      description: 'Reads the credential and connects.',
      initial: 'FindingRoot',
      states: {
        FindingRoot: step('findRoot', 'ReadingCredential'),
        ReadingCredential: step('readCredential', 'FindingBroker'),
        FindingBroker: step('findBroker', 'Reaching'),
        Reaching: step('reachBroker', 'Admitting'),
        Admitting: { description: 'Checks the observer’s credential.', ...step('admitObserver', 'Opening') },
        Opening: {
          ...step('openEndpoint', 'Arming'),
          on: { 'step.done': { target: 'Arming', actions: { type: 'report', params: { type: 'daemon.connected' } } } },
        },
        Arming: { description: 'Starts to handle signals.', ...step('armSignals', '#daemon.Leased') },
        AwaitingName: { after: { dialAgain: 'Reaching' } },
      },
      on: {
        'name.unresolved': [
          {
            guard: { type: 'isNameWorthWaiting', params: fact },
            target: '.AwaitingName',
            actions: [
              { type: 'keepNameless', params: fact },
              { type: 'tellNameless', params: fact },
            ],
          },
          { target: 'Closing', actions: refusedBy },
        ],
        'start.refused': { target: 'Closing', actions: refusedBy },
        'effect.failed': { target: 'Closing', actions: [{ type: 'tellFault', params: fact }, faultedBy] },
        'stop.requested': {
          target: 'Closing',
          actions: [{ type: 'tellStopping', params: fact }, ended('stopped', 'stopped while starting')],
        },
        'broker.gone': { target: 'Closing', actions: ended('broker-gone', 'the broker is gone') },
        'credential.lapsed': { target: 'Closing', actions: ended('credential-lapsed', 'the credential expired') },
      },
    },

    Leased: {
      description: 'The lease machine runs: it claims, renews and releases the lease.',
      invoke: ongoing('lease', ({ context }) => context.lease),
      initial: 'Claiming',
      states: {
        Claiming: {
          tags: 'Starting',
          on: {
            'lease.held': 'Recording',
            'lease.waiting': { actions: { type: 'tellWaiting', params: fact } },
          },
        },
        Recording: {
          ...begins('LeaseHeld'),
          description: 'No other daemon serves the space. Writes the process record.',
          ...step('writeRecord', 'Preparing'),
        },
        Preparing: {
          tags: 'LeaseHeld',
          description:
            'Right after a reconnect, the broker’s store may not answer yet. That is no reason to end, and ' +
            'neither is a missing permission: the credential can be renewed.',
          initial: 'Asking',
          states: {
            Asking: step('openStores', '#daemon.Leased.Serving'),
            Resting: { after: { askAgain: 'Asking' } },
          },
          on: {
            'stores.unopened': [
              {
                guard: { type: 'isNews', params: fact },
                target: '.Resting',
                actions: unopened,
              },
              { target: '.Resting' },
            ],
          },
        },
        Serving: {
          ...begins('Serving'),
          description: 'Copies posts and hands them off.',
          exit: 'closeStores',
          invoke: [ongoing('fanout'), ongoing('reader', ({ context }) => context.reader), ongoing('hand-off')],
          initial: 'Looping',
          states: {
            Looping: {
              description:
                'The writer opens and the reader starts to receive confirmations, in either order. Both retry.',
              initial: 'Neither',
              states: {
                Neither: {
                  description: 'The writer is not open, and no confirmations are received.',
                  on: { 'fanout.opened': 'Deaf', 'confirmations.bound': 'Hearing' },
                },
                Deaf: {
                  description: 'The writer is open; confirmations are not received yet.',
                  on: { 'confirmations.bound': '#daemon.Leased.Serving.Railed' },
                },
                Hearing: {
                  description: 'Confirmations are received; the writer is not open yet.',
                  on: {
                    'fanout.opened': '#daemon.Leased.Serving.Railed',
                    'confirmations.lost': { target: 'Neither', actions: keepsWhy },
                  },
                },
              },
              on: { 'confirmations.lost': { actions: keepsWhy } },
            },
            Railed: {
              description: 'Writer and reader run, so requests are taken on the rails.',
              entry: 'forgetWhy',
              invoke: [ongoing('rails'), ongoing('registry')],
              on: {
                'confirmations.lost': losing,
                'fanout.opened': { actions: 'forgetWhy' },
                'rails.lost': losing,
                'membership.asked': { actions: { type: 'toRegistry', params: fact } },
              },
              initial: 'Binding',
              states: {
                Binding: { on: { 'rails.bound': 'Declaring', 'rails.lost': { actions: keepsWhy } } },
                Declaring: {
                  description: 'Marks the lease row as ready.',
                  entry: 'declareReady',
                  on: {
                    'lease.ready': {
                      target: 'Ready',
                      actions: { type: 'report', params: { type: 'daemon.serving' } },
                    },
                  },
                },
                Ready: {
                  tags: 'serving',
                  on: {
                    'lease.watched': {
                      target: 'Started',
                      actions: { type: 'report', params: { type: 'daemon.started' } },
                    },
                  },
                },
                Started: { description: 'Ready, and the lease row is watched.', tags: ['serving', 'started'] },
              },
            },
          },
          on: {
            'stores.unopened': { guard: { type: 'isNews', params: fact }, actions: unopened },
          },
        },
        Quiesced: {
          description:
            'The lease is in doubt: nothing is served, consumed or answered. Continues at Recording, as the ' +
            'record may not exist yet.',
          on: { 'lease.held': 'Recording' },
        },
        Draining: {
          description: 'Serves no more, and releases the lease.',
          entry: ['leaveRecord', 'stopLease'],
          after: { releaseLimit: '#daemon.Closing' },
          on: {
            'lease.released': '#daemon.Closing',
            'lease.taken': '#daemon.Closing',
            'lease.refused': '#daemon.Closing',
            'lease.denied': '#daemon.Closing',
            /** The lease has failed, so nothing else could release it. */
            'effect.failed': '#daemon.Closing',
            'lease.doubted': {},
            'stores.lost': {},
            'broker.disconnected': {},
            'connection.replaced': {},
            'stop.requested': {},
            'broker.gone': {},
            'credential.lapsed': {},
          },
        },
      },
      on: {
        'lease.doubted': {
          target: '.Quiesced',
          actions: [keepsWhy, { type: 'report', params: ({ event }) => ({ type: 'daemon.quiesced', why: event.why }) }],
        },
        /** The lease row must not say ready while the service starts again. */
        'stores.lost': losing,
        'broker.disconnected': doubted('the connection to the broker was lost'),
        'connection.replaced': doubted('the connection to the broker was replaced'),
        'lease.refused': {
          target: 'Closing',
          actions: { type: 'keepEnd', params: ({ event }) => ({ end: 'lease-refused', message: heldBy(event) }) },
        },
        'lease.denied': {
          target: 'Closing',
          actions: {
            type: 'keepEnd',
            params: ({ event }) => ({
              end: 'lease-denied',
              message: `${event.operation} on ${event.subject} was denied`,
            }),
          },
        },
        'lease.taken': {
          target: 'Closing',
          actions: {
            type: 'keepEnd',
            params: ({ event }) => ({ end: 'lease-taken', message: `the lease was taken by ${event.holder}` }),
          },
        },
        'stop.requested': {
          target: '.Draining',
          actions: [{ type: 'tellStopping', params: fact }, ended('stopped', 'asked to stop')],
        },
        'broker.gone': drained('broker-gone', 'the broker is gone'),
        'credential.lapsed': drained('credential-lapsed', 'the credential expired without renewal'),
        'start.refused': { target: '.Draining', actions: refusedBy },
        /** If the lease machine itself failed, there is nothing left to release. */
        'effect.failed': [
          {
            guard: { type: 'isOfLease', params: fact },
            target: 'Closing',
            actions: [{ type: 'tellFault', params: fact }, faultedBy],
          },
          { target: '.Draining', actions: [{ type: 'tellFault', params: fact }, faultedBy] },
        ],
      },
    },

    Closing: {
      invoke: effect('closeAll'),
      after: { drainLimit: 'Closed' },
      on: { 'all.closed': 'Closed', 'effect.failed': 'Closed' },
    },

    Closed: {
      entry: 'reportEnd',
      always: [
        { guard: 'isStopped', target: 'Stopped' },
        { guard: 'isBrokerGone', target: 'BrokerGone' },
        { guard: 'isCredentialLapsed', target: 'CredentialLapsed' },
        { guard: 'isFaulted', target: 'Faulted' },
        { target: 'Refused' },
      ],
    },
    Stopped: { type: 'final' },
    BrokerGone: { ...begins('BrokerGone'), description: 'The broker stayed away too long.', type: 'final' },
    CredentialLapsed: {
      ...begins('CredExpired'),
      description: 'The credential expired without renewal.',
      type: 'final',
    },
    Faulted: { type: 'final' },
    Refused: {
      description: 'Refused before the lease was claimed, or by the lease: held by another daemon, denied, taken.',
      type: 'final',
    },
  },
});

const heldBy = ({ holder, expiresInMs }: { holder: string; expiresInMs: number }): string =>
  `the lease is held by ${holder} and can last ${Math.ceil(expiresInMs / 1000)} s`;
