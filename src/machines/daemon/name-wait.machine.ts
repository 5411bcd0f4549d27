/**
 * name-wait: repeats work that connects to a broker while the broker's host name does not resolve.
 *
 *   N1  it waits only for a name without an address; any other result ends the wait at once
 *   N2  each failed attempt is logged, and the work is repeated after a pause
 *   N3  the total wait is limited, counted from the first failed attempt
 *
 * The result or error of the work itself is kept by whoever does it.
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect, providedDelay } from '../effects.ts';
import type { NameFact } from './daemon.machine.ts';

export type WorkFact = { type: 'work.done' } | { type: 'work.failed' } | NameFact;

export interface NameWaitInput {
  readonly nameWaitMs: number;
}
export interface NameWaitContext extends NameWaitInput {
  readonly nameless: number;
  readonly namelessSince: number | null;
}

const nameWait = setup({
  types: { context: {} as NameWaitContext, events: {} as WorkFact | EffectFailed, input: {} as NameWaitInput },
  actors: { work: promiseEffect<WorkFact, undefined>('work') },
  actions: {
    keepNameless: assign(({ context }, { at }: NameFact) => ({
      nameless: context.nameless + 1,
      namelessSince: context.namelessSince ?? at,
    })),
    tellNameless: (_, _facts: NameFact) => {},
  },
  guards: {
    isNameWorthWaiting: ({ context: { namelessSince, nameWaitMs } }, { at }: { at: number }) =>
      at - (namelessSince ?? at) < nameWaitMs,
  },
  delays: { dialAgain: providedDelay },
});

export const nameWaitMachine = nameWait.createMachine({
  id: 'name-wait',
  context: ({ input }) => ({ ...input, nameless: 0, namelessSince: null }),
  initial: 'Working',
  on: { ...ignoreLateErrors },
  states: {
    Working: {
      invoke: effect('work'),
      on: {
        'work.done': 'Done',
        'work.failed': 'Failed',
        'effect.failed': 'Failed',
        'name.unresolved': [
          {
            guard: { type: 'isNameWorthWaiting', params: fact },
            target: 'Resting',
            actions: [
              { type: 'keepNameless', params: fact },
              { type: 'tellNameless', params: fact },
            ],
          },
          { target: 'Failed' },
        ],
      },
    },
    Resting: { after: { dialAgain: 'Working' } },
    Done: { type: 'final' },
    Failed: { type: 'final' },
  },
});
