import type { ContextFrom } from 'xstate';
import { nameWaitMachine } from '../../../src/machines/daemon/name-wait.machine.ts';
import { type Invariant, samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type Context = ContextFrom<typeof nameWaitMachine>;

const nameless = (at: number) =>
  ({ type: 'name.unresolved', host: 'broker', reason: 'EAI_AGAIN', message: 'EAI_AGAIN', at }) as const;
const isInTime = ({ before: { context }, fact: { at } }: Step<Context>) =>
  Number(at) - (context.namelessSince ?? Number(at)) < context.nameWaitMs;
const ENDS = { 'work.done': 'Done', 'work.failed': 'Failed', 'effect.failed': 'Failed' } as const;

const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'N1',
    says: 'the first attempt to connect starts at once',
    when: ({ before }) => !before.begun,
    holds: (step) => step.started('work') !== undefined || 'nothing is done',
  },
  {
    clause: 'N1',
    says: 'an attempt to connect is not retried if it succeeds, or fails for a reason other than an unresolved host name',
    when: (step) => step.received('work.done', 'work.failed', 'effect.failed'),
    holds: ({ after, fact }) => after.is(ENDS[fact.type as keyof typeof ENDS]) || 'it waits',
  },
  {
    clause: 'N2',
    says: 'an unresolved host name is logged and counted, and retried after a pause while there is time',
    when: (step) => step.received('name.unresolved') && isInTime(step),
    holds: (step) => {
      const { nameless: times, namelessSince } = step.after.context;
      const isKept =
        times === step.before.context.nameless + 1 &&
        namelessSince === (step.before.context.namelessSince ?? step.fact.at);
      const isTold = step.effects.some((effect) => effect.kind === 'act' && effect.action === 'tellNameless');
      return (isKept && isTold && step.armed('dialAgain') && step.after.is('Resting')) || 'it is not waited for';
    },
  },
  {
    clause: 'N2',
    says: 'after the pause for an unresolved host name, it tries to connect again',
    when: (step) => step.elapsed === 'dialAgain',
    holds: (step) => step.started('work') !== undefined || 'nothing is done',
  },
  {
    clause: 'N3',
    says: 'it gives up on an unresolved host name at the time limit, counted from the first failure',
    when: (step) => step.received('name.unresolved') && !isInTime(step),
    holds: ({ after, armed }) => (after.is('Failed') && !armed('dialAgain')) || 'it waits for ever',
  },
];

export const samples = samplesOf(nameWaitMachine, {
  inputs: { only: { nameWaitMs: 60_000 } },
  events: [],
  answers: {
    work: [{ type: 'work.done' }, { type: 'work.failed' }, nameless(1_000), nameless(60_999), nameless(61_000)],
  },
  abstractContext: ({ namelessSince }) => ({ namelessSince }),
  happyPath: ['Working', 'Done'],
  invariants,
});
