/**
 * demand: what a read knows of the copies that the daemon has yet to release. The daemon holds back large posts while a
 * member is not reading, and cannot see its pulls. So an empty pull does not prove that nothing is pending. A burst of
 * copies stays in one state, and costs no event.
 *
 *   M1  the daemon hears of a read when that first wants a post, again after each pause, and for as long as it lasts
 *   M2  a read may end only when the daemon has said that no copy is coming, has not answered, or has promised one for too long
 *   M3  an answer that a copy has overtaken ends no read, because confirming that copy lets the daemon release another
 *   M4  a read without any copy waits only briefly for the first answer: the daemon never holds back a member's first post
 */
import { assign, type EventObject, setup } from 'xstate';
import {
  callbackEffect,
  type EffectFailed,
  effect,
  fact,
  ignoreLateErrors,
  ongoing,
  promiseEffect,
} from '../effects.ts';

/** `at`: when the answer came, by the client's monotonic clock. `patienceMs`: how long a promised copy may take. */
type Promised = { type: 'copies.promised'; at: number; patienceMs: number };
export type AnswerFact = Promised | { type: 'copies.none' } | { type: 'daemon.silent' };

export type DemandEvent =
  | AnswerFact
  | EffectFailed
  | { type: 'post.wanted' }
  | { type: 'read.resumed' }
  /** The read is about to end, and the broker has no copy. */
  | { type: 'pull.empty' }
  | { type: 'copy.taken' };

export interface DemandContext {
  /** When the daemon first promised a copy that has not come yet. */
  readonly promisedAt: number | null;
}

const demand = setup({
  types: {
    context: {} as DemandContext,
    events: {} as DemandEvent,
    /** `copyless`: a copy would be news. `none`: no copy is coming, as far as the read can know. */
    tags: {} as 'serving' | 'unannounced' | 'asking' | 'copyless' | 'none',
  },
  actors: {
    announceRead: callbackEffect<EventObject, undefined>('announceRead'),
    askDaemon: promiseEffect<AnswerFact, undefined>('askDaemon'),
  },
  actions: {
    keepPromise: assign(({ context }, { at }: Promised) => ({ promisedAt: context.promisedAt ?? at })),
    forgetPromise: assign({ promisedAt: null }),
    /** Bound by the client: it notes the time, and wakes the read loop. */
    reportAnswer: (_) => {},
  },
  guards: {
    isOverdue: ({ context }, { at, patienceMs }: Promised) => at - (context.promisedAt ?? at) > patienceMs,
  },
  delays: { firstAnswer: 1_000 },
});

const copyTaken = (target: string) => ({ 'copy.taken': { target, actions: 'forgetPromise' } }) as const;
const UNANSWERED = '#demand.Announced.Unanswered';

export const demandMachine = demand.createMachine({
  id: 'demand',
  context: { promisedAt: null },
  initial: 'Unannounced',
  on: { ...ignoreLateErrors },
  states: {
    Unannounced: { tags: ['serving', 'unannounced'], on: { 'post.wanted': 'Announced' } },
    Announced: {
      invoke: ongoing('announceRead'),
      initial: 'Asking',
      states: {
        Asking: {
          tags: 'asking',
          invoke: effect('askDaemon'),
          exit: 'reportAnswer',
          initial: 'First',
          states: {
            First: { tags: 'copyless', after: { firstAnswer: UNANSWERED }, on: { 'copy.taken': 'Overtaken' } },
            Again: { tags: 'copyless', on: copyTaken('Overtaken') },
            Overtaken: { on: { 'copies.none': '#demand.Announced.Open' } },
          },
          on: {
            'copies.promised': [
              { guard: { type: 'isOverdue', params: fact }, target: 'Drained' },
              { target: 'Promised', actions: { type: 'keepPromise', params: fact } },
            ],
            'copies.none': 'Drained',
            'daemon.silent': 'Unanswered',
            'effect.failed': 'Unanswered',
          },
        },
        Open: { description: 'More copies may come.', tags: 'serving', on: { 'pull.empty': 'Asking.Again' } },
        Promised: { tags: ['serving', 'copyless'], on: { ...copyTaken('Open'), 'pull.empty': 'Asking.Again' } },
        Drained: { tags: ['serving', 'copyless', 'none'], on: copyTaken('Open') },
        Unanswered: { description: 'The read goes by the broker alone.', tags: ['serving', 'none'] },
        Resumed: {
          description: 'What the daemon said before the pause is out of date.',
          tags: ['serving', 'unannounced'],
          on: { 'post.wanted': 'Asking' },
        },
      },
      on: { 'read.resumed': { target: '.Resumed', actions: 'forgetPromise' } },
    },
  },
});
