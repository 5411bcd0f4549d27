/**
 * credential: renews the daemon's own credential.
 *
 *   C1  an expired credential is never used again to connect, here or anywhere
 *   C2  a renewal is adopted only after the broker accepted it on a separate test connection
 *   C3  requested reloads and the regular check at 75 % of the lifetime share one attempt, a _flight_ with a deadline
 *   C4  reloads are refused until the start is complete; a refused reload adopts nothing
 *   C5  credentials are compared by their fingerprints
 *   C7  a proved renewal opens a new resident connection. If the old one had ended and the new one cannot be dialled,
 *       the broker watch takes over from there
 *   B5  between the expiry and a proved renewal, only the backstop counted from the expiry runs
 *
 * The credentials themselves are in the keeper, behind the effects.
 */

import { assign, raise, sendParent, setup } from 'xstate';
import { backstopLeft } from '../../domain/daemon/outage.ts';
import {
  type Answered,
  failed,
  isWanted,
  type Reload,
  type ReloadAnswer,
  type Settled,
  succeeded,
  unwanted,
} from '../../domain/daemon/reload.ts';
import { backOff } from '../../domain/pacing.ts';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type LifeFact = { type: 'life.measured'; isDue: boolean; waitMs: number };
export type LookFact =
  /** The store has a credential that is not in use and valid by its dates. */
  | { type: 'credential.found'; fingerprint: string }
  /** The store has the credential that is in use. */
  | { type: 'credential.unchanged'; fingerprint: string }
  /** It is missing, unreadable, expired, or of another account. */
  | { type: 'credential.unusable'; why: string };
export type ProofFact =
  | { type: 'credential.proved'; fingerprint: string }
  /** The broker did not accept it, or could not be reached. */
  | { type: 'credential.unproved'; fingerprint: string; why: string };
export type ResidentFact =
  | { type: 'resident.opened'; connection: number; at: number }
  | { type: 'resident.unreachable'; connection: number; at: number; why: string };
export type ExpiryFact = { type: 'expiry.measured'; elapsedMs: number };

export type CredentialEvent =
  | LifeFact
  | LookFact
  | ProofFact
  | ResidentFact
  | ExpiryFact
  | EffectFailed
  | { type: 'credential.expired'; connection: number; at: number }
  /** The start is complete: the lease watch is bound. */
  | { type: 'daemon.started' }
  | ({ type: 'reload.asked' } & Reload)
  /** Raised by this machine itself. */
  | ({ type: 'reload.admitted' } & Reload);

/** What the credential machine reports to the system machine. */
export type CredentialReport =
  { type: 'connection.replaced'; connection: number; connected: boolean; at: number } | { type: 'credential.lapsed' };

export interface CredentialInput {
  /** Number of the first resident connection. */
  readonly connection: number;
  readonly backstopMs: number;
}

export interface CredentialContext extends CredentialInput {
  /** Regular checks without a renewal, or failed dials, since the last renewal. */
  readonly failures: number;
  readonly waitMs: number;
  /** Monotonic time of the expiry. */
  readonly since: number;
  readonly backstopWaitMs: number;
  readonly asked: readonly Reload[];
  readonly later: readonly Reload[];
}

const credential = setup({
  types: { context: {} as CredentialContext, events: {} as CredentialEvent, input: {} as CredentialInput },
  actors: {
    measureLife: promiseEffect<LifeFact, undefined>('measureLife'),
    readCredential: promiseEffect<LookFact, undefined>('readCredential'),
    proveCredential: promiseEffect<ProofFact, undefined>('proveCredential'),
    openResident: promiseEffect<ResidentFact, undefined>('openResident'),
    measureExpiry: promiseEffect<ExpiryFact, { since: number }>('measureExpiry'),
  },
  actions: {
    admit: raise((_, reload: Reload): CredentialEvent => ({ ...reload, type: 'reload.admitted' })),
    queue: assign(({ context }, { ticket, expected }: Reload) => ({ later: [...context.later, { ticket, expected }] })),
    board: assign(({ context }) => ({ asked: [...context.asked, ...context.later], later: [] })),
    keepLeft: assign((_, { left }: Settled) => ({ asked: [], later: left })),
    forgetWaiting: assign({ asked: [], later: [] }),
    countFailure: assign(({ context }) => ({ failures: context.failures + 1 })),
    forgetFailures: assign({ failures: 0 }),
    keepWait: assign((_, { waitMs }: { waitMs: number }) => ({ waitMs })),
    keepConnection: assign((_, { connection }: { connection: number }) => ({ connection })),
    keepExpiry: assign((_, { at }: { at: number }) => ({ since: at })),
    waitForBackstop: assign(({ context }, { elapsedMs }: { elapsedMs: number }) => ({
      backstopWaitMs: backstopLeft({ elapsedMs, stalledMs: 0 }, context.backstopMs),
    })),
    report: sendParent((_, report: CredentialReport) => report),
    /** Bound by the services: the proved credential becomes the one in use. */
    adopt: () => {},
    /** Bound by the services: the new connection becomes the resident one. */
    moveIn: () => {},
    /** Bound by the services: passes the answers to the callers that hold the tickets. */
    answer: (_, _settled: { answers: readonly Answered[] }) => {},
    /** Bound by the services: callers that wait get no answer. */
    silence: () => {},
    tellExpired: () => {},
    tellLapsed: () => {},
    tellAdopted: (_, _facts: { fingerprint: string }) => {},
    tellNotRenewed: (_, _facts: { why: string }) => {},
    tellNotDialled: (_, _facts: { why: string }) => {},
  },
  guards: {
    isResident: ({ context }, { connection }: { connection: number }) => connection === context.connection,
    isEarly: (_, { isDue }: { isDue: boolean }) => !isDue,
    hasFailed: ({ context }) => context.failures > 0,
    isOwnLook: ({ context }) => context.asked.length === 0,
    isWanted: ({ context }, { fingerprint }: { fingerprint: string }) => isWanted(context, fingerprint),
    isAwaited: ({ context }) => context.later.length > 0,
    isPastBackstop: ({ context }, { elapsedMs }: { elapsedMs: number }) =>
      backstopLeft({ elapsedMs, stalledMs: 0 }, context.backstopMs) <= 0,
    isOf: (_, { effect, of }: { effect: string; of: readonly string[] }) => of.includes(effect),
  },
  delays: {
    tick: ({ context }) => context.waitMs,
    flightDeadline: 4_000,
    lookAgain: ({ context }) => backOff(context.failures, 1_000, 300_000),
    waitForRenewal: ({ context }) => backOff(context.failures, 500, 5_000),
    dialAgain: ({ context }) => backOff(context.failures, 500, 5_000),
    backstop: ({ context }) => context.backstopWaitMs,
  },
});

type Seen<E> = { context: CredentialContext; event: E };
const surprise = ({ event }: { event: EffectFailed }) => ({ why: event.message });
const since = ({ context }: { context: CredentialContext }) => ({ since: context.since });
const ofOne = (...names: string[]) =>
  ({ type: 'isOf', params: ({ event }: { event: EffectFailed }) => ({ effect: event.effect, of: names }) }) as const;

const FRESH = '#credential.Living.renewal.Fresh';
const AWAITING = '#credential.Living.renewal.AwaitingProof';
const RENEWED = '#credential.Living.renewal.Renewed';

/** Answers the reloads that this flight was for, and keeps those that wait for the next one. */
const settle = <E>(settled: (seen: Seen<E>) => Settled) =>
  [
    { type: 'answer', params: settled },
    { type: 'keepLeft', params: settled },
  ] as const;
const land = settle<{ fingerprint: string }>(({ context, event }) => succeeded(context, event.fingerprint));
const refuse = settle<{ fingerprint: string }>(({ context, event }) => unwanted(context, event.fingerprint));
/** The flight found no renewal: log it and tell everyone who waited why. Only regular checks count as failures. */
const fail = <E>(why: (event: E) => string, answer: (event: E) => ReloadAnswer) => {
  const told = { type: 'tellNotRenewed', params: ({ event }: Seen<E>) => ({ why: why(event) }) } as const;
  return [
    { guard: 'isOwnLook', target: `${FRESH}.Landed`, actions: [told, 'countFailure'] },
    {
      target: `${FRESH}.Landed`,
      actions: [told, ...settle<E>(({ context, event }) => failed(context, answer(event)))],
    },
  ] as const;
};
const unusable = <E>(why: (event: E) => string) => fail<E>(why, (event) => ({ kind: 'unusable', why: why(event) }));
const unproved = fail<{ fingerprint: string; why: string }>(
  ({ why }) => why,
  ({ fingerprint, why }) => ({ kind: 'unproved', fingerprint, why }),
);
const LATE = 'no answer in time';
const notRenewed = (why: string) => ({ type: 'tellNotRenewed', params: { why } }) as const;
const adopt = ['adopt', { type: 'tellAdopted', params: fact }, 'forgetFailures'] as const;
const replaced = (connected: boolean) =>
  ({
    type: 'report',
    params: ({ event: { connection, at } }: { event: { connection: number; at: number } }) => ({
      type: 'connection.replaced' as const,
      connection,
      connected,
      at,
    }),
  }) as const;
const opened = ['moveIn', 'forgetFailures', { type: 'keepConnection', params: fact }, replaced(true)] as const;
const notDialled = ['countFailure', { type: 'tellNotDialled', params: fact }] as const;
const queued = { 'reload.admitted': { actions: { type: 'queue', params: fact } } } as const;
const flies = { 'reload.admitted': { target: 'Flying', actions: { type: 'queue', params: fact } } } as const;

const read = { invoke: effect('readCredential') } as const;
const prove = { invoke: effect('proveCredential') } as const;
const dial = { invoke: effect('openResident') } as const;

export const credentialMachine = credential.createMachine({
  id: 'credential',
  context: ({ input }) => ({
    ...input,
    failures: 0,
    waitMs: 0,
    since: 0,
    backstopWaitMs: input.backstopMs,
    asked: [],
    later: [],
  }),
  initial: 'Living',
  on: { ...ignoreLateErrors },
  states: {
    Living: {
      type: 'parallel',
      states: {
        reloads: {
          description: 'Whether requests to reload are accepted yet.',
          initial: 'Refused',
          states: {
            Refused: {
              on: {
                'daemon.started': 'Admitted',
                'reload.asked': {
                  actions: {
                    type: 'answer',
                    params: ({ event: { ticket } }) => ({ answers: [{ ticket, answer: { kind: 'starting' } }] }),
                  },
                },
              },
            },
            Admitted: { on: { 'reload.asked': { actions: { type: 'admit', params: fact } } } },
          },
        },

        renewal: {
          initial: 'Fresh',
          states: {
            Fresh: {
              description: 'The credential has not expired.',
              initial: 'Measuring',
              states: {
                Measuring: {
                  invoke: effect('measureLife'),
                  on: {
                    ...flies,
                    'life.measured': [
                      {
                        guard: { type: 'isEarly', params: fact },
                        target: 'Waiting',
                        actions: ['forgetFailures', { type: 'keepWait', params: fact }],
                      },
                      { guard: 'hasFailed', target: 'Resting' },
                      { target: 'Flying' },
                    ],
                    'effect.failed': { guard: ofOne('measureLife'), target: 'Resting', actions: 'countFailure' },
                  },
                },
                Waiting: { after: { tick: 'Measuring' }, on: { ...flies } },
                Resting: {
                  description: 'The last regular check found no renewal.',
                  after: { lookAgain: 'Flying' },
                  on: { ...flies },
                },
                Flying: {
                  description: 'One attempt to renew at a time, shared by everyone who waits for it.',
                  entry: 'board',
                  after: { flightDeadline: unusable<unknown>(() => LATE) },
                  initial: 'Rereading',
                  states: {
                    Rereading: {
                      ...read,
                      on: {
                        'credential.found': [
                          { guard: { type: 'isWanted', params: fact }, target: 'Proving' },
                          { target: `${FRESH}.Landed`, actions: refuse },
                        ],
                        'credential.unchanged': [
                          {
                            guard: 'isOwnLook',
                            target: `${FRESH}.Landed`,
                            actions: [notRenewed('it is still the same'), 'countFailure', ...land],
                          },
                          { target: `${FRESH}.Landed`, actions: land },
                        ],
                        'credential.unusable': unusable<{ why: string }>(({ why }) => why),
                      },
                    },
                    Proving: {
                      description: 'Tries the new credential on the broker.',
                      ...prove,
                      on: {
                        'credential.proved': { target: `${FRESH}.Swapping`, actions: [...adopt, ...land] },
                        'credential.unproved': unproved,
                      },
                    },
                  },
                  on: { ...queued, 'effect.failed': unusable<EffectFailed>(({ message }) => message) },
                },
                Landed: {
                  description: 'The attempt is over; another starts if a reload waits.',
                  always: [{ guard: 'isAwaited', target: 'Flying' }, { target: 'Measuring' }],
                },
                Swapping: {
                  description:
                    'Reloads are answered before the swap. The old connection is used until the new one is open.',
                  initial: 'Dialing',
                  states: {
                    Dialing: {
                      ...dial,
                      on: {
                        'resident.opened': { target: `${FRESH}.Landed`, actions: opened },
                        'resident.unreachable': { target: 'Resting', actions: notDialled },
                        'effect.failed': { target: 'Resting', actions: 'countFailure' },
                      },
                    },
                    Resting: { after: { dialAgain: 'Dialing' } },
                  },
                  on: { ...queued },
                },
              },
              on: {
                'credential.expired': {
                  guard: { type: 'isResident', params: fact },
                  target: 'AwaitingProof',
                  actions: [
                    'tellExpired',
                    'silence',
                    'forgetWaiting',
                    'forgetFailures',
                    { type: 'keepExpiry', params: fact },
                  ],
                },
              },
            },

            AwaitingProof: {
              description:
                'The broker no longer accepts the credential. Only a renewal may be used to connect, to prove it.',
              type: 'parallel',
              states: {
                clock: {
                  initial: 'Measuring',
                  states: {
                    Waiting: { after: { backstop: 'Measuring' } },
                    Measuring: {
                      invoke: effect('measureExpiry', since),
                      on: {
                        'expiry.measured': [
                          {
                            guard: { type: 'isPastBackstop', params: fact },
                            target: '#credential.Lapsed',
                            actions: ['tellLapsed', { type: 'report', params: { type: 'credential.lapsed' } }],
                          },
                          { target: 'Waiting', actions: { type: 'waitForBackstop', params: fact } },
                        ],
                        'effect.failed': { guard: ofOne('measureExpiry'), target: 'Waiting' },
                      },
                    },
                  },
                },
                proof: {
                  initial: 'Flying',
                  states: {
                    Flying: {
                      description: 'One attempt to renew.',
                      after: { flightDeadline: { target: 'Resting', actions: ['countFailure', notRenewed(LATE)] } },
                      initial: 'Rereading',
                      states: {
                        Rereading: {
                          ...read,
                          on: {
                            'credential.found': 'Proving',
                            /** The expired connection used an older credential; the one in use may still be valid. */
                            'credential.unchanged': 'Proving',
                            'credential.unusable': {
                              target: `${AWAITING}.proof.Resting`,
                              actions: ['countFailure', { type: 'tellNotRenewed', params: fact }],
                            },
                          },
                        },
                        Proving: {
                          description: 'Tries the new credential on the broker.',
                          ...prove,
                          on: {
                            'credential.proved': { target: RENEWED, actions: adopt },
                            'credential.unproved': {
                              target: `${AWAITING}.proof.Resting`,
                              actions: ['countFailure', { type: 'tellNotRenewed', params: fact }],
                            },
                          },
                        },
                      },
                      on: {
                        'effect.failed': {
                          guard: ofOne('readCredential', 'proveCredential'),
                          target: 'Resting',
                          actions: ['countFailure', { type: 'tellNotRenewed', params: surprise }],
                        },
                      },
                    },
                    Resting: { after: { waitForRenewal: 'Flying' } },
                  },
                },
              },
            },

            Renewed: {
              description:
                'The renewal is proved. If no connection can be opened with it, that is a problem of the broker, and ' +
                'the broker watch takes over. An unexpected failure of the dial does not show that, so the clock of ' +
                'the expiry continues.',
              initial: 'Dialing',
              states: {
                Dialing: {
                  ...dial,
                  on: {
                    'resident.unreachable': { target: 'Resting', actions: [...notDialled, replaced(false)] },
                    'effect.failed': { target: AWAITING, actions: 'countFailure' },
                  },
                },
                Resting: { after: { dialAgain: 'Redialing' } },
                Redialing: {
                  ...dial,
                  on: {
                    'resident.unreachable': { target: 'Resting', actions: notDialled },
                    'effect.failed': { target: 'Resting', actions: 'countFailure' },
                  },
                },
              },
              on: { 'resident.opened': { target: 'Fresh', actions: opened } },
            },
          },
        },
      },
    },
    Lapsed: { description: 'No renewal came in time.', type: 'final' },
  },
});
