/**
 * question: one call of `agent.ask()`, from the question to its first reply.
 *
 *   K1  it listens before it asks, so a reply is never too quick; an agent that may not listen does not ask
 *   K2  a question whose id the caller chose is looked for first, and not asked again if the history has it
 *   K3  it looks at the stores at intervals, because live posts are lost with a connection; at once only if the question
 *       is not new
 *   K4  it times out only after a last look
 *   K5  it ends as answered only with a reply or the outcome of a direct post, and fails if it can no longer listen
 */
import { setup } from 'xstate';
import { callbackEffect, type EffectFailed, effect, ignoreLateErrors, ongoing, promiseEffect } from '../effects.ts';

export type HeardFact = { type: 'live.bound' } | { type: 'live.lost' } | { type: 'reply.found' };
/** `known`: it may have its reply or outcome already. */
export type AskedFact = { type: 'question.stored' } | { type: 'question.known' };
/** `missing` also if the history cannot be read. */
export type RecallFact = { type: 'question.known' } | { type: 'question.missing' };
export type LookFact = { type: 'reply.found' } | { type: 'reply.missing' };
export type QuestionEvent = HeardFact | AskedFact | RecallFact | LookFact | EffectFailed;

export interface QuestionContext {
  /** The caller chose the id. */
  readonly named: boolean;
  readonly waitMs: number;
}

export const LOOK_MS = 3_000;

const question = setup({
  types: { context: {} as QuestionContext, input: {} as QuestionContext, events: {} as QuestionEvent },
  actors: {
    hearReplies: callbackEffect<HeardFact, undefined>('hearReplies'),
    recallQuestion: promiseEffect<RecallFact, undefined>('recallQuestion'),
    postQuestion: promiseEffect<AskedFact, undefined>('postQuestion'),
    findReply: promiseEffect<LookFact, undefined>('findReply'),
  },
  guards: { isNamed: ({ context }) => context.named },
  delays: { deadline: ({ context }) => context.waitMs, lookAgain: LOOK_MS },
});

export const questionMachine = question.createMachine({
  id: 'question',
  context: ({ input }) => input,
  initial: 'Open',
  on: { ...ignoreLateErrors },
  states: {
    Open: {
      invoke: ongoing('hearReplies'),
      initial: 'Subscribing',
      states: {
        Subscribing: { on: { 'live.bound': [{ guard: 'isNamed', target: 'Recalling' }, { target: 'Posting' }] } },
        Recalling: {
          description: 'The broker recognizes an id for two hours only.',
          invoke: effect('recallQuestion'),
          on: { 'question.known': 'Waiting', 'question.missing': 'Posting' },
        },
        Posting: {
          invoke: effect('postQuestion'),
          on: { 'question.stored': 'Waiting.Resting', 'question.known': 'Waiting' },
        },
        Waiting: {
          initial: 'Looking',
          states: {
            Looking: {
              invoke: effect('findReply'),
              on: { 'reply.missing': 'Resting' },
            },
            Resting: { after: { lookAgain: 'Looking' } },
          },
          after: { deadline: 'Overdue' },
          on: { 'reply.found': '#question.Answered' },
        },
        Overdue: {
          invoke: { ...effect('findReply'), id: 'lastLook' },
          on: { 'reply.found': '#question.Answered', 'reply.missing': '#question.TimedOut' },
        },
      },
      on: { 'live.lost': 'Failed', 'effect.failed': 'Failed' },
    },
    Answered: { type: 'final' },
    TimedOut: { type: 'final' },
    Failed: { type: 'final' },
  },
});
