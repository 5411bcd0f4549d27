import type { ContextFrom } from 'xstate';
import type { reaperMachine } from '../../../src/machines/provider/reaper.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type Context = ContextFrom<typeof reaperMachine>;

const dueAt = ({ after }: Step<Context>) => after.context.dueAt ?? Number.NaN;
const least = ({ before, fact }: Step<Context>) => Number(fact.at) + before.context.leastMs;
/** The earliest of what was known before and what is known now, and never sooner than the least wait. */
const wanted = (step: Step<Context>, news: number) =>
  Math.max(Math.min(step.before.context.dueAt ?? Number.POSITIVE_INFINITY, news), least(step));

export const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'A1',
    says: 'when a new socket timeout or other deadline becomes known, the cleanup alarm is set to the earliest deadline',
    when: (step) => step.received('deadline.known'),
    holds: (step) =>
      (dueAt(step) === wanted(step, Number(step.fact.due)) && (step.after.is('Armed') || step.before.is('Sweeping'))) ||
      `armed for ${dueAt(step)}`,
  },
  {
    clause: 'A1',
    says: 'after a failed cleanup, the alarm is set to the retry time or to an earlier deadline',
    when: (step) => step.received('sweep.failed') && step.before.is('Sweeping'),
    holds: (step) =>
      (step.after.is('Armed') && dueAt(step) === wanted(step, Number(step.fact.at) + step.before.context.againMs)) ||
      `armed for ${dueAt(step)}`,
  },
  {
    clause: 'A1',
    says: 'whenever the reaper waits for a deadline (state Armed), its cleanup alarm has a due time',
    when: ({ after }) => after.is('Armed'),
    holds: ({ after }) => after.context.dueAt !== null || 'it is armed for never',
  },
  {
    clause: 'A2',
    says: 'the cleanup alarm is never set to now or the past',
    when: (step) => step.after.context.dueAt !== step.before.context.dueAt && step.after.context.dueAt !== null,
    holds: (step) => dueAt(step) >= least(step) || 'it can spin',
  },
  {
    clause: 'A3',
    says: 'after a cleanup that leaves no deadline to wait for, no further alarm is set',
    when: (step) => step.received('sweep.ended') && step.fact.next === null && step.before.context.dueAt === null,
    holds: ({ after, before }) =>
      !before.is('Sweeping') || (after.is('Resting') && after.context.dueAt === null) || 'it ticks on',
  },
  {
    clause: 'A3',
    says: 'after a cleanup, the alarm is set to the earliest known deadline',
    when: (step) => step.received('sweep.ended') && step.before.is('Sweeping') && step.fact.next !== null,
    holds: (step) =>
      (step.after.is('Armed') && dueAt(step) === wanted(step, Number(step.fact.next))) || `armed for ${dueAt(step)}`,
  },
  {
    clause: 'A3',
    says: 'while the reaper has no deadline to wait for (state Resting), no cleanup alarm is set',
    when: ({ after }) => after.is('Resting'),
    holds: ({ after }) => after.context.dueAt === null || 'an alarm is left',
  },
  {
    clause: 'A3',
    says: 'when the alarm fires, a cleanup starts and the alarm is cleared',
    when: (step) => step.received('alarm.fired') && !step.before.is('Sweeping'),
    holds: ({ after }) => (after.is('Sweeping') && after.context.dueAt === null) || 'nobody sweeps',
  },
  {
    clause: 'A4',
    says: 'if a new deadline becomes known during a cleanup, an alarm is still set after that cleanup',
    when: (step) => step.received('sweep.ended') && step.before.is('Sweeping') && step.before.context.dueAt !== null,
    holds: (step) => step.after.is('Armed') || 'it is lost',
  },
  {
    clause: 'A4',
    says: 'a cleanup starts only when the alarm fires, and counts as running until it succeeds or fails',
    when: ({ before, after }) => before.is('Sweeping') !== after.is('Sweeping'),
    holds: (step) =>
      step.received(...(step.before.is('Sweeping') ? ['sweep.ended', 'sweep.failed'] : ['alarm.fired'])) ||
      `by ${step.fact.type}`,
  },
];
