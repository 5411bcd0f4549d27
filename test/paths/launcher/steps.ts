/** Promises of the machines that take one step after the other. */
import type { PathPromise } from '../../support/paths/samples.ts';

export const done = [{ type: 'step.done' }];

/** Each effect of the list starts when the one before it is done. All but the first start at no other time. */
export const inOrder = <Context>(clause: string, effects: readonly string[]): PathPromise<Context>[] =>
  effects.slice(1).map((effect, nth) => {
    const before = effects[nth];
    return {
      clause,
      says: `the step ${effect} starts when the step ${before} is done, and only then`,
      when: (step) => step.started(effect) !== undefined || (step.from === before && step.heard('step.done')),
      holds: (step) => (step.from === before && step.started(effect) !== undefined) || `after ${step.from}`,
    };
  });

/** @param ends The last effect of each way → its final state. */
export const ending = <Context extends { reason: string | null }>(
  clause: string,
  ends: Readonly<Record<string, string>>,
): PathPromise<Context>[] => [
  {
    clause,
    says: 'a failure ends the run with its reason',
    when: (step) => step.heard('effect.failed'),
    holds: ({ after, fact }) => (after.is('Failed') && after.context.reason === fact.message) || 'it goes on',
  },
  ...Object.entries(ends).map(
    ([effect, state]): PathPromise<Context> => ({
      clause,
      says: `the run ends as ${state} when the step ${effect} is done, and only then`,
      when: (step) => step.after.is(state) || (step.from === effect && step.heard('step.done')),
      holds: ({ from, after }) => (from === effect && after.is(state) && after.context.reason === null) || `${from}`,
    }),
  ),
];
