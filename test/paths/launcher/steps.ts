/** Invariants of the machines that take one step after the other. */
import type { Invariant } from '../../support/paths/samples.ts';

export const done = [{ type: 'step.done' }];

/** Effect → what it does, in the words of a test's title. */
type Words = Readonly<Record<string, string>>;

/** Each effect of the list starts when the one before it is done. All but the first start at no other time. */
export const inOrder = <Context>(clause: string, effects: readonly string[], words: Words): Invariant<Context>[] =>
  effects.slice(1).map((effect, nth) => {
    const before = effects[nth];
    return {
      clause,
      says: `${words[effect]} starts right after ${words[String(before)]}, and at no other time`,
      when: (step) => step.started(effect) !== undefined || (step.from === before && step.received('step.done')),
      holds: (step) => (step.from === before && step.started(effect) !== undefined) || `after ${step.from}`,
    };
  });

/**
 * @param run What a title calls one run of the machine.
 * @param ends The last effect of each way → its final state, and the title of that invariant.
 */
export const ending = <Context extends { reason: string | null }>(
  clause: string,
  run: string,
  ends: Readonly<Record<string, { state: string; says: string }>>,
): Invariant<Context>[] => [
  {
    clause,
    says: `if any step fails, ${run} ends as failed, with that step's error message`,
    when: (step) => step.received('effect.failed'),
    holds: ({ after, fact }) => (after.is('Failed') && after.context.reason === fact.message) || 'it goes on',
  },
  ...Object.entries(ends).map(
    ([effect, { state, says }]): Invariant<Context> => ({
      clause,
      says,
      when: (step) => step.after.is(state) || (step.from === effect && step.received('step.done')),
      holds: ({ from, after }) => (from === effect && after.is(state) && after.context.reason === null) || `${from}`,
    }),
  ),
];
