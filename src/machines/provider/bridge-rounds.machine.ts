/**
 * bridge-rounds: says when a link's bridge works for one hosted agent. A round stores deliveries as entries, and
 * acknowledges those that are settled. The deliveries themselves are no events of this machine.
 *
 *   BR1  a delivery starts a round at once, unless it is part of a flow: then others gather first
 *   BR2  while entries wait, a round looks for them at the time that the last one named; otherwise no timer runs
 *   BR3  a failed round is repeated after a pause, which no delivery shortens
 *   BR4  a problem is logged once, until it changes or a round succeeds
 *   BR5  a stop waits for the running round, and none starts afterwards
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect, providedDelay } from '../effects.ts';

/** `code`: what stays the same while the problem does. Its message may name a different file each time. */
export interface Problem {
  readonly code?: string | undefined;
  readonly message: string;
}

export type RoundFact =
  /** Messages follow each other faster than rounds do, and are too few to fill one. */
  | { type: 'round.outrun' }
  /** `lookInMs`: null if no entry waits. */
  | { type: 'round.ended'; lookInMs: number | null }
  | ({ type: 'round.failed' } & Problem);
export type DueFact = { type: 'work.due' };
export type BridgeRoundsEvent = RoundFact | DueFact | EffectFailed | { type: 'stop.requested' };

export interface BridgeRoundsContext {
  readonly waitMs: number;
  /** The problem that was logged last, until a round succeeds. */
  readonly why: string | null;
  readonly isStopping: boolean;
}

const kindOf = ({ code, message }: Problem): string => code ?? message;

const rounds = setup({
  types: { context: {} as BridgeRoundsContext, events: {} as BridgeRoundsEvent },
  actors: {
    /** Answers at once if work is due already. */
    awaitWork: promiseEffect<DueFact, undefined>('awaitWork'),
    runRound: promiseEffect<RoundFact, undefined>('runRound'),
  },
  actions: {
    keepWait: assign((_, { lookInMs }: { lookInMs: number | null }) => ({ waitMs: lookInMs ?? 0 })),
    keepProblem: assign((_, problem: Problem) => ({ why: kindOf(problem) })),
    forgetProblem: assign({ why: null }),
    keepStopping: assign({ isStopping: true }),
    tellHeldUp: (_, _problem: Problem) => {},
  },
  guards: {
    doEntriesWait: (_, { lookInMs }: { lookInMs: number | null }) => lookInMs !== null,
    isLogged: ({ context }, problem: Problem) => context.why === kindOf(problem),
    isStopping: ({ context }) => context.isStopping,
  },
  delays: { gatherFor: 40, tryAgain: providedDelay, lookAgain: ({ context }) => context.waitMs },
});

const stops = { guard: 'isStopping', target: '#bridge-rounds.Stopped' } as const;
const isHeldUp = [
  stops,
  { guard: { type: 'isLogged', params: fact }, target: 'HeldUp' },
  {
    target: 'HeldUp',
    actions: [
      { type: 'keepProblem', params: fact },
      { type: 'tellHeldUp', params: fact },
    ],
  },
] as const;

export const bridgeRoundsMachine = rounds.createMachine({
  id: 'bridge-rounds',
  context: { waitMs: 0, why: null, isStopping: false },
  initial: 'Resting',
  on: { ...ignoreLateErrors, 'stop.requested': '.Stopped' },
  states: {
    Resting: {
      tags: 'serving',
      invoke: effect('awaitWork'),
      initial: 'Idle',
      on: { 'work.due': 'Working', 'effect.failed': 'HeldUp' },
      states: {
        Idle: {},
        Watching: {
          description: 'Entries wait for their member.',
          after: { lookAgain: '#bridge-rounds.Working' },
        },
      },
    },
    Working: {
      invoke: effect('runRound'),
      on: {
        'round.outrun': [stops, { target: 'Gathering', actions: 'forgetProblem' }],
        'round.ended': [
          stops,
          {
            guard: { type: 'doEntriesWait', params: fact },
            target: 'Resting.Watching',
            actions: ['forgetProblem', { type: 'keepWait', params: fact }],
          },
          { target: 'Resting', actions: 'forgetProblem' },
        ],
        'round.failed': isHeldUp,
        'effect.failed': isHeldUp,
        'stop.requested': { actions: 'keepStopping' },
      },
    },
    Gathering: {
      description: 'So that each write and each request serves many messages.',
      after: { gatherFor: 'Working' },
    },
    HeldUp: { after: { tryAgain: 'Working' } },
    Stopped: { type: 'final' },
  },
});
