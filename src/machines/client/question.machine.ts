/**
 * question: one call of `agent.ask()`, from the question to its outcome. The call returns or throws according to the
 * final state. Posts and errors stay outside the machine, because an inspector sees all that is in it.
 *
 *   K1  it listens before it asks, so a reply is never too quick; an agent that may not listen does not ask
 *   K2  a question whose id the caller chose is looked for first, and not asked again if the history has it
 *   K3  it looks at the stores at intervals, because live posts are lost with a connection; at once only if the question
 *       is not new
 *   K4  it times out only after a last look
 *   K5  each outcome has its own final state; without an outcome, an abort or a failure ends the question
 *   K6  an outcome that overtakes the acknowledgement of a new question is kept, and counts whatever happens next
 *
 * Its timers are effects. Whenever an actor stops, XState goes through all delays of its system, so with `after` each
 * question would cost more for every other one that is open.
 */
import { assign, setup } from 'xstate';
import type { Outcome } from '../../domain/client/question.ts';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
  type Traced,
  traced,
} from '../effects.ts';

type Found = { type: 'outcome.found'; outcome: Outcome };
export type HeardFact = { type: 'live.bound' } | Found;
/** `known`: the question may have its outcome already. */
export type AskedFact = { type: 'question.stored' } | { type: 'question.known' };
/** `missing` also if the history cannot be read. */
export type RecallFact = { type: 'question.known' } | { type: 'question.missing' };
export type LookFact = Found | { type: 'outcome.missing' };
/** `failed`: the subscription to replies is lost, the client closes, or a callback of the caller has thrown. */
type CallFact = { type: 'call.aborted' } | { type: 'call.failed' };
type TimeFact = { type: 'wait.ended' } | { type: 'rest.ended' };
export type QuestionEvent = TimeFact | HeardFact | AskedFact | RecallFact | LookFact | CallFact | EffectFailed;

export interface QuestionInput {
  /** The caller chose the id, and may have used it before. */
  readonly named: boolean;
  readonly waitMs: number;
}

export interface QuestionContext extends QuestionInput {
  readonly outcome: Outcome | null;
}

export const LOOK_MS = 3_000;

const question = setup({
  types: { context: {} as QuestionContext, input: {} as QuestionInput, events: {} as QuestionEvent },
  actors: {
    hearReplies: callbackEffect<HeardFact, Traced>('hearReplies'),
    recallQuestion: promiseEffect<RecallFact, Traced>('recallQuestion'),
    postQuestion: promiseEffect<AskedFact, Traced>('postQuestion'),
    findReply: promiseEffect<LookFact, Traced>('findReply'),
    timeWait: callbackEffect<TimeFact, { waitMs: number }>('timeWait'),
    timeRest: callbackEffect<TimeFact, Traced>('timeRest'),
  },
  actions: { keepOutcome: assign((_, { outcome }: Found) => ({ outcome })) },
  guards: {
    isNew: ({ context }) => !context.named,
    isAnswered: ({ context }) => context.outcome?.state === 'answered',
    isParked: ({ context }) => context.outcome?.state === 'parked',
    isDone: ({ context }) => context.outcome?.state === 'done',
    isCancelled: ({ context }) => context.outcome?.why === 'cancelled',
  },
});

const DECIDED = '#question.Decided';
const keepOutcome = { type: 'keepOutcome', params: fact } as const;

export const questionMachine = question.createMachine({
  id: 'question',
  context: ({ input }) => ({ ...input, outcome: null }),
  initial: 'Open',
  on: { ...ignoreLateErrors },
  states: {
    Open: {
      invoke: ongoing('hearReplies', traced()),
      initial: 'Subscribing',
      states: {
        Subscribing: { on: { 'live.bound': [{ guard: 'isNew', target: 'Posting' }, { target: 'Recalling' }] } },
        Recalling: {
          description: 'The broker recognizes an id for two hours only.',
          invoke: effect('recallQuestion', traced()),
          on: { 'question.known': 'Waiting', 'question.missing': 'Posting' },
        },
        Posting: {
          tags: 'asked',
          invoke: effect('postQuestion', traced()),
          initial: 'Sending',
          states: {
            Sending: {
              on: {
                'question.stored': '#question.Open.Waiting.Resting',
                'question.known': '#question.Open.Waiting',
                // Under an id that was used before, the outcome may be that of an older question.
                'outcome.found': { guard: 'isNew', target: 'Overtaken', actions: keepOutcome },
              },
            },
            Overtaken: {
              description: 'The reply is kept from the reader, so the call must return it.',
              on: {
                'outcome.found': { actions: keepOutcome },
                'question.stored': DECIDED,
                'question.known': DECIDED,
                'call.aborted': DECIDED,
                'call.failed': DECIDED,
                'effect.failed': DECIDED,
              },
            },
          },
        },
        Waiting: {
          tags: 'asked',
          invoke: ongoing('timeWait', ({ context }) => ({ waitMs: context.waitMs })),
          initial: 'Looking',
          states: {
            Looking: { invoke: effect('findReply', traced()), on: { 'outcome.missing': 'Resting' } },
            Resting: { invoke: ongoing('timeRest', traced()), on: { 'rest.ended': 'Looking' } },
          },
          on: { 'wait.ended': 'Overdue', 'outcome.found': { target: DECIDED, actions: keepOutcome } },
        },
        Overdue: {
          tags: 'asked',
          invoke: { ...effect('findReply', traced()), id: 'lastLook' },
          on: { 'outcome.found': { target: DECIDED, actions: keepOutcome }, 'outcome.missing': '#question.TimedOut' },
        },
      },
      on: { 'call.aborted': 'Aborted', 'call.failed': 'Failed', 'effect.failed': 'Failed' },
    },
    Decided: {
      always: [
        { guard: 'isAnswered', target: 'Answered' },
        { guard: 'isParked', target: 'Parked' },
        { guard: 'isDone', target: 'NoReply' },
        { guard: 'isCancelled', target: 'Cancelled' },
        { target: 'Gone' },
      ],
    },
    Answered: { type: 'final' },
    Parked: { type: 'final' },
    NoReply: { description: 'The recipient is done, and had no output.', type: 'final' },
    Cancelled: { type: 'final' },
    Gone: { description: 'The recipient does not have the question.', type: 'final' },
    TimedOut: { type: 'final' },
    Aborted: { type: 'final' },
    Failed: { type: 'final' },
  },
});
