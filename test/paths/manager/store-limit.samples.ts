import type { ContextFrom } from 'xstate';
import { storeLimitMachine } from '../../../src/machines/manager/store-limit.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type LimitStep = Step<ContextFrom<typeof storeLimitMachine>>;

const ranAction = ({ effects }: LimitStep, action: string) =>
  effects.some((effect) => effect.kind === 'act' && effect.action === action);
const measured = (level: string, isDue: boolean, isTight: boolean) => ({
  type: 'store.measured',
  level,
  message: level,
  isDue,
  isTight,
});
const failed = { type: 'store.failed', message: 'no answer in time' };
const hasFailed = (step: LimitStep) => step.received('store.failed', 'effect.failed');

export const samples = samplesOf(storeLimitMachine, {
  inputs: { only: undefined },
  events: [],
  answers: {
    measureStore: [measured('ok', false, false), measured('ok', true, true), measured('full', false, true), failed],
    setLimit: [{ type: 'limit.set' }, failed],
    trimHistory: [{ type: 'history.trimmed' }, failed],
    ageHistory: [{ type: 'history.aged' }, failed],
  },
  abstractContext: (context) => context,
  happyPath: ['Working.Measuring', 'Working.Limiting', 'Working.Trimming', 'Working.Ageing', 'Resting'],
  invariants: [
    {
      clause: 'SL1',
      says: "the store's disk usage is measured at the start and after every pause",
      when: (step) => !step.before.begun || step.elapsed !== undefined,
      holds: (step) => step.started('measureStore') !== undefined || 'nothing is measured',
    },
    {
      clause: 'SL1',
      says: 'the size limit of the stream CHAT is rewritten only if a disk measurement shows that it is outdated or the fill level changed',
      when: (step) => step.received('store.measured'),
      holds: (step) => {
        const { level, isTight } = step.after.context;
        if (level !== step.fact.level || isTight !== step.fact.isTight) return 'it is not kept';
        const isDue = step.fact.isDue || level !== step.before.context.level;
        return step.started(isDue ? 'setLimit' : 'trimHistory') !== undefined || 'something else follows';
      },
    },
    {
      clause: 'SL2',
      says: "after the size limit of the stream CHAT was updated, each sender's history is trimmed",
      when: (step) => step.received('limit.set'),
      holds: (step) => step.started('trimHistory') !== undefined || 'it is not',
    },
    {
      clause: 'SL2',
      says: 'after the history was trimmed, posts past their maximum age are removed',
      when: (step) => step.received('history.trimmed'),
      holds: (step) => step.started('ageHistory') !== undefined || 'it is not',
    },
    {
      clause: 'SL3',
      says: "the store's disk usage is checked again after a short pause if space is tight, otherwise after a long one",
      when: (step) => step.received('history.aged'),
      holds: (step) =>
        (step.after.context.why === null && step.armed(step.before.context.isTight ? 'soon' : 'later')) ||
        'it does otherwise',
    },
    {
      clause: 'SL4',
      says: "the store's fill level is logged when it changes, and not while it stays the same",
      when: (step) => step.received('store.measured'),
      holds: (step) => ranAction(step, 'tellLevel') === (step.fact.level !== step.before.context.level) || 'it is not',
    },
    {
      clause: 'SL4',
      says: "a failed check of the store's disk usage is retried after a pause, without logging the same error twice in a row",
      when: hasFailed,
      holds: (step) =>
        (step.armed('later') &&
          step.after.context.why === step.fact.message &&
          ranAction(step, 'tellFailure') === (step.fact.message !== step.before.context.why)) ||
        'it does otherwise',
    },
  ],
});
