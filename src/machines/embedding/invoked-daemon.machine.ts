/**
 * invoked-daemon: one run of the daemon, as an actor of another program's system. XState stops a child at once, which
 * would leave a lease behind. So the program invokes this machine, and the daemon's own machines run below its effect.
 *
 *   ID1  its tags are the daemon's phase, and `serving` while the daemon is ready
 *   ID2  a stop is passed on, and waits for the end of the run, which releases its lease
 *   ID3  it ends with its only run, and the output says why
 *   ID4  from the beginning of a stop, the context has its cause
 */
import { assign, sendTo, setup } from 'xstate';
import type { DaemonEnd, Phase } from '../daemon/daemon.machine.ts';
import { callbackEffect, type EffectFailed, fact, ongoing } from '../effects.ts';
import type { StopRequested } from './part.machine.ts';

export interface Cause {
  readonly end: DaemonEnd;
  readonly message: string;
}

export type DaemonFact =
  | { type: 'run.leased' }
  | { type: 'run.opening' }
  | { type: 'run.serving' }
  | { type: 'run.paused' }
  | ({ type: 'run.ending' } & Cause)
  | ({ type: 'run.ended' } & Cause);

const invokedDaemon = setup({
  types: {
    context: {} as Cause,
    events: {} as DaemonFact | StopRequested | EffectFailed,
    output: {} as Cause & { readonly code: 0 | 1 },
    tags: {} as Phase | 'serving',
  },
  actors: { runDaemon: callbackEffect<StopRequested, undefined>('runDaemon') },
  actions: {
    keepEnd: assign((_, { end, message }: Cause) => ({ end, message })),
    keepFault: assign((_, { message }: EffectFailed) => ({ end: 'faulted' as const, message })),
    stopRun: sendTo('runDaemon', (_, request: StopRequested) => request),
  },
  guards: {
    isBrokerGone: ({ context }) => context.end === 'broker-gone',
    isCredentialLapsed: ({ context }) => context.end === 'credential-lapsed',
  },
});

const keepsEnd = { type: 'keepEnd', params: fact } as const;

export const invokedDaemonMachine = invokedDaemon.createMachine({
  id: 'invoked-daemon',
  context: () => ({ end: 'stopped', message: '' }),
  initial: 'Running',
  states: {
    Running: {
      invoke: ongoing('runDaemon'),
      initial: 'Up',
      states: {
        Up: {
          initial: 'Starting',
          states: {
            Starting: { tags: 'Starting', description: 'A standby waits here.', on: { 'run.leased': 'LeaseHeld' } },
            LeaseHeld: { tags: 'LeaseHeld', on: { 'run.opening': 'Opening' } },
            Opening: { tags: 'Serving', description: 'Writer and reader start.', on: { 'run.serving': 'Ready' } },
            Ready: { tags: ['Serving', 'serving'] },
            Quiesced: { description: 'The lease is in doubt.', on: { 'run.leased': 'LeaseHeld' } },
          },
          on: {
            'run.paused': '.Quiesced',
            'run.ending': { target: 'Stopping', actions: keepsEnd },
            'stop.requested': {
              target: 'Stopping',
              actions: [
                { type: 'keepEnd', params: { end: 'stopped', message: 'asked to stop' } },
                { type: 'stopRun', params: fact },
              ],
            },
          },
        },
        Stopping: { description: 'The daemon releases its lease and its connections.' },
      },
      on: {
        'run.ended': { target: 'Closed', actions: keepsEnd },
        'effect.failed': { target: 'Closed', actions: { type: 'keepFault', params: fact } },
      },
    },
    Closed: {
      always: [
        { guard: 'isBrokerGone', target: 'BrokerGone' },
        { guard: 'isCredentialLapsed', target: 'CredExpired' },
        { target: 'Ended' },
      ],
    },
    BrokerGone: { tags: 'BrokerGone', type: 'final' },
    CredExpired: { tags: 'CredExpired', type: 'final' },
    Ended: { type: 'final' },
  },
  output: ({ context: { end, message } }) => ({ end, message, code: end === 'stopped' ? 0 : 1 }),
});
