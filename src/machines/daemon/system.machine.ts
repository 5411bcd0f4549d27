/**
 * system: the root machine of the daemon process. It starts the daemon, watches the broker once there is a connection,
 * and ends when the daemon ends, with the daemon's reason. Its long-lived connection is the *resident* one.
 *
 *   B1  only events of the resident connection say whether the broker is reachable
 *   B5  an expired credential suspends the broker watch; the credential machine handles the outage instead
 *   B6  events of a replaced connection are ignored
 *   T4  the timer writer runs while the daemon serves; if the timer writer fails, that is logged and nothing else stops
 *   U1  this machine has the tag `serving` only while its daemon reports that it serves
 */
import { assign, raise, sendTo, setup } from 'xstate';
import { callbackEffect, fact, ignoreLateErrors, reasonOf } from '../effects.ts';
import { timerWriterMachine } from '../timers/timer-writer.machine.ts';
import {
  type BrokerWatchInput,
  type BrokerWatchReport,
  brokerWatchMachine,
  type ConnectionFact,
} from './broker-watch.machine.ts';
import { type CredentialInput, type CredentialReport, credentialMachine } from './credential.machine.ts';
import { type DaemonEnd, type DaemonInput, type DaemonReport, daemonMachine } from './daemon.machine.ts';

export type SystemEvent =
  | ConnectionFact
  | BrokerWatchReport
  | CredentialReport
  | DaemonReport
  | { type: 'connection.lost-track'; why: string }
  | LivenessFact
  | { type: 'stop.requested'; signal: string };

/** The daemon no longer answers liveness probes. That is logged, and the daemon keeps serving. */
export type LivenessFact = { type: 'liveness.lost'; why: string };

export interface SystemInput {
  readonly daemon: DaemonInput;
  readonly brokerWatch: BrokerWatchInput;
  readonly credential: CredentialInput;
}

export interface SystemContext extends SystemInput {
  /** The number of the resident connection. It rises whenever a renewed credential replaces the connection. */
  readonly connection: number;
  readonly end: DaemonEnd;
  readonly message: string;
}

type Expiry = Extract<ConnectionFact, { type: 'credential.expired' }>;
type Replacement = Extract<CredentialReport, { type: 'connection.replaced' }>;
type Lapse = Extract<CredentialReport, { type: 'credential.lapsed' }>;
type ConnectionChange = { type: 'broker.disconnected' | 'broker.gone' | 'connection.replaced' };

const system = setup({
  types: {
    context: {} as SystemContext,
    events: {} as SystemEvent,
    input: {} as SystemInput,
    output: {} as { end: DaemonEnd; message: string },
    // The machine has only this tag. Programs see its actor, and may pass any string to `hasTag`.
    tags: {} as 'serving' | (string & {}),
  },
  actors: {
    daemon: daemonMachine,
    brokerWatch: brokerWatchMachine,
    credential: credentialMachine,
    timerWriter: timerWriterMachine,
    hearConnection: callbackEffect<ConnectionFact, undefined>('hearConnection'),
    answerLiveness: callbackEffect<LivenessFact, undefined>('answerLiveness'),
  },
  actions: {
    raiseLostTrack: raise(({ event }): SystemEvent => ({ type: 'connection.lost-track', why: reasonOf({ event }) })),
    raiseLivenessLost: raise(({ event }): SystemEvent => ({ type: 'liveness.lost', why: reasonOf({ event }) })),
    keepEnd: assign((_, { end, message }: { end: DaemonEnd; message: string }) => ({ end, message })),
    keepConnection: assign((_, { connection }: { connection: number }) => ({ connection })),
    toWatch: sendTo('brokerWatch', (_, event: ConnectionFact | Replacement) => event),
    toCredential: sendTo('credential', (_, event: Expiry | { type: 'daemon.started' }) => event),
    toDaemon: sendTo('daemon', (_, event: Lapse | ConnectionChange) => event),
    stopDaemon: sendTo('daemon', (_, { signal }: { signal: string }) => ({ type: 'stop.requested', signal }) as const),
    tellGone: (_, _facts: BrokerWatchReport) => {},
    tellStarted: (_, _facts: { type: 'daemon.started' }) => {},
    tellQuiesced: (_, _facts: { why: string }) => {},
    tellLivenessLost: (_, _facts: { why: string }) => {},
    tellTimersLost: (_, _facts: { why: string }) => {},
  },
  guards: {
    isResident: ({ context }, { connection }: { connection: number }) => connection === context.connection,
  },
});

const faultOf = ({ event }: { event: { error: unknown } }) => ({
  end: 'faulted' as const,
  message: String(event.error),
});
const resident = { type: 'isResident', params: fact } as const;
const reportOutage = {
  guard: resident,
  actions: [
    { type: 'toWatch', params: fact },
    { type: 'toDaemon', params: { type: 'broker.disconnected' } },
  ],
} as const;
const endWithoutBroker = {
  target: 'Ending',
  actions: [
    { type: 'tellGone', params: fact },
    { type: 'toDaemon', params: { type: 'broker.gone' } },
  ],
} as const;

const chart = (withSystemId: (systemId: string) => { systemId?: string }) =>
  system.createMachine({
    id: 'system',
    context: ({ input }) => ({ ...input, connection: input.credential.connection, end: 'stopped', message: '' }),
    invoke: {
      id: 'daemon',
      ...withSystemId('daemon'),
      src: 'daemon',
      input: ({ context }) => context.daemon,
      onDone: '.Ended',
      onError: { target: '.Ended', actions: { type: 'keepEnd', params: faultOf } },
    },
    initial: 'Starting',
    on: {
      ...ignoreLateErrors,
      'stop.requested': { actions: { type: 'stopDaemon', params: fact } },
      'daemon.ended': { actions: { type: 'keepEnd', params: fact } },
    },
    states: {
      Starting: { description: 'The daemon has not connected yet.', on: { 'daemon.connected': 'Watching' } },
      Watching: {
        description: 'From here on the broker is watched, through the resident connection only.',
        invoke: [
          {
            id: 'brokerWatch',
            src: 'brokerWatch',
            input: ({ context }) => context.brokerWatch,
            onError: { actions: 'raiseLostTrack' },
          },
          {
            id: 'credential',
            ...withSystemId('credential'),
            src: 'credential',
            input: ({ context }) => context.credential,
            onError: { actions: 'raiseLostTrack' },
          },
          { id: 'hearConnection', src: 'hearConnection', onError: { actions: 'raiseLostTrack' } },
          {
            id: 'answerLiveness',
            src: 'answerLiveness',
            onError: { actions: 'raiseLivenessLost' },
          },
        ],
        initial: 'Binding',
        states: {
          Binding: {
            description: 'Connected, but the daemon does not serve: it starts, stands by, or doubts its lease.',
            on: { 'daemon.serving': 'Serving' },
          },
          Serving: {
            tags: 'serving',
            invoke: {
              id: 'timerWriter',
              ...withSystemId('timer-writer'),
              src: 'timerWriter',
              onError: { actions: { type: 'tellTimersLost', params: ({ event }) => ({ why: reasonOf({ event }) }) } },
            },
            on: {
              'daemon.started': {
                actions: [
                  { type: 'tellStarted', params: fact },
                  { type: 'toCredential', params: fact },
                ],
              },
              'daemon.quiesced': { target: 'Binding', actions: { type: 'tellQuiesced', params: fact } },
            },
          },
        },
        on: {
          'broker.disconnected': reportOutage,
          'broker.closed': reportOutage,
          'broker.reconnected': { guard: resident, actions: { type: 'toWatch', params: fact } },
          'credential.expired': {
            guard: resident,
            actions: [
              { type: 'toWatch', params: fact },
              { type: 'toCredential', params: fact },
            ],
          },
          /**
           * All parts of the daemon use the old connection, so the daemon starts a new serving period on the new one.
           */
          'connection.replaced': {
            actions: [
              { type: 'keepConnection', params: fact },
              { type: 'toWatch', params: fact },
              { type: 'toDaemon', params: { type: 'connection.replaced' } },
            ],
          },
          'credential.lapsed': { target: 'Ending', actions: { type: 'toDaemon', params: fact } },
          'broker.gone': endWithoutBroker,
          'broker.past-backstop': endWithoutBroker,
          'liveness.lost': { actions: { type: 'tellLivenessLost', params: fact } },
          'connection.lost-track': {
            target: 'Ending',
            actions: { type: 'stopDaemon', params: ({ event }) => ({ signal: event.why }) },
          },
        },
      },
      Ending: {
        description:
          'The broker watch or the credential has ended, so the daemon ends too. Connection events no longer ' +
          'matter.',
      },
      Ended: { type: 'final' },
    },
    output: ({ context }) => ({ end: context.end, message: context.message }),
  });

/** The system machine as a root actor. `system.get` finds its children `daemon`, `credential` and `timer-writer`. */
export const systemMachine = chart((systemId) => ({ systemId }));

/**
 * The system machine as a child of another machine. It registers no system ids, because they would collide with those
 * of a second space, or of the embedding program.
 */
export const nestedSystemMachine = chart(() => ({}));
