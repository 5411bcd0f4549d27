import { isDeepStrictEqual } from 'node:util';
import type { ContextFrom } from 'xstate';
import { workPoolMachine } from '../../../src/machines/work/work-pool.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type PoolStep = Step<ContextFrom<typeof workPoolMachine>>;

const WORKERS = ['worker.1', 'worker.2'];
const rules = { attempts: 3, graceMs: 5_000, backOffMs: 1_000, pauseMs: 60_000 };

const acted = ({ effects }: PoolStep, name: string): boolean => effects.some(({ action }) => action === name);
/** Whether each running worker was sent this event, and nothing else was sent. */
function allHear({ effects, after }: PoolStep, type: string): boolean {
  const sent = effects.flatMap((effect) => (effect.kind === 'send' ? [[effect.to, effect.event.type]] : []));
  const expected = WORKERS.filter(after.running).map((id) => [id, type]);
  return isDeepStrictEqual(sent, expected);
}
const isFirstDrain = (step: PoolStep): boolean =>
  step.received('drain.requested') && ['Reading.Working', 'Reading.Failing'].some(step.before.is);
const isCrash = (step: PoolStep): boolean =>
  step.received('effect.failed') && [...WORKERS, 'intake', 'countPending'].includes(step.from);

export const samples = samplesOf(workPoolMachine, {
  inputs: {
    'with a drain': { ...rules, concurrency: 2, limit: 5, drainMs: 60_000, untilEmpty: false },
    'without a drain': { ...rules, concurrency: 2, limit: null, drainMs: 0, untilEmpty: false },
    'until empty': { ...rules, concurrency: 2, limit: null, drainMs: 60_000, untilEmpty: true },
  },
  events: ['limit.reached', 'drain.requested', 'stop.requested', 'fault.found', 'connection.restored'].map((type) => ({
    type,
  })),
  answers: {
    'worker.1': [undefined],
    'worker.2': [undefined],
    countPending: [{ type: 'count.zero' }, { type: 'count.other' }],
    endRead: [{ type: 'read.ended' }],
  },
  spawned: WORKERS,
  abstractContext: ({ workers, drainMs, untilEmpty }) => ({ workers, drainMs, untilEmpty }),
  happyPath: ['Reading.Working', 'Reading.Draining', 'EndingRead', 'read.ended → Stopped'],
  invariants: [
    {
      clause: 'J10',
      says: 'the pool starts one worker for each post that may run at a time, with the rules for its runs',
      when: ({ before }) => !before.begun,
      holds: (step) =>
        (step.after.tagged('serving') && WORKERS.every((id) => isDeepStrictEqual(step.started(id), rules))) ||
        'a worker is missing',
    },
    {
      clause: 'J10',
      says: 'the pool starts one intake, with its limit',
      when: ({ before }) => !before.begun,
      holds: (step) => step.started('intake')?.limit === step.after.context.limit || 'nobody counts the posts',
    },
    {
      clause: 'J10',
      says: 'every worker hears that the last post was taken',
      when: (step) => step.before.is('Reading.Working') && step.received('limit.reached'),
      holds: (step) => allHear(step, 'limit.reached') || 'a paused worker delays the end',
    },
    {
      clause: 'J10',
      says: 'the pool stops pulling whenever it tells its workers to drain or to stop, and in no other case',
      when: ({ after }) => after.is('Reading'),
      holds: (step) => {
        const isEntered = (state: string): boolean => step.after.is(state) && !step.before.is(state);
        const isDue = ['Reading.Failing', 'Reading.Draining', 'Reading.Stopping'].some(isEntered);
        return acted(step, 'stopPulling') === isDue || 'a post is pulled in vain, or none at all';
      },
    },
    {
      clause: 'J11',
      says: 'every worker hears of a drain, and the time of the drain begins',
      when: (step) => isFirstDrain(step) && step.before.context.drainMs > 0,
      holds: (step) => (allHear(step, 'drain.requested') && step.armed('drain')) || 'the drain never ends',
    },
    {
      clause: 'J11',
      says: 'the runs are ended at a stop or when the time of a drain is over, and not before',
      when: ({ before, after }) => before.is('Reading') && !before.is('Reading.Stopping') && after.is('Reading'),
      holds: (step) => {
        const hasNoTime = isFirstDrain(step) && step.before.context.drainMs === 0;
        const isDue = step.received('stop.requested') || step.elapsed === 'drain' || hasNoTime;
        const deeds = [allHear(step, 'stop.requested'), step.armed('lastTry')];
        return deeds.every((isDone) => isDone === isDue) || 'it is too early, or never';
      },
    },
    {
      clause: 'J11',
      says: 'requests to the mesh are aborted only when a stop has waited long enough for them',
      when: () => true,
      holds: (step) => acted(step, 'abortRequests') === (step.elapsed === 'lastTry') || 'it is too early, or never',
    },
    {
      clause: 'J12',
      says: 'after a fault, or the crash of a worker, the other workers finish their runs without a deadline',
      when: (step) => step.before.is('Reading.Working') && (step.received('fault.found') || isCrash(step)),
      holds: (step) => (allHear(step, 'drain.requested') && !step.armed('drain')) || 'they go on, or are cut short',
    },
    {
      clause: 'J12',
      says: 'a handler that ignores its signal is waited for until a fault or a stop',
      when: ({ after }) => after.is('Reading'),
      holds: (step) => {
        const isEntered = (state: string): boolean => step.after.is(state) && !step.before.is(state);
        const isDue = ['Reading.Failing', 'Reading.Stopping'].some(isEntered);
        return acted(step, 'abandonRuns') === isDue || 'it loses its slot, or keeps the pool from ending';
      },
    },
    {
      clause: 'J12',
      says: 'the crash of a worker or of the intake is reported to the caller',
      when: isCrash,
      holds: (step) => acted(step, 'reportCrash') || 'it looks like a clean end',
    },
    {
      clause: 'J13',
      says: 'after a reconnect the broker is told that the posts are still held',
      when: (step) => step.before.is('Reading') && step.received('connection.restored'),
      holds: (step) => acted(step, 'noteOutage') || 'a running post goes to another reader',
    },
    {
      clause: 'J13',
      says: 'the read ends when the last worker has ended, and not before',
      when: ({ before }) => before.is('Reading'),
      holds: ({ after }) =>
        after.running('endRead') === !WORKERS.some(after.running) || 'a running post goes to another reader',
    },
    {
      clause: 'J13',
      says: 'the pool has stopped once its read has ended',
      when: ({ before }) => before.status === 'active',
      holds: (step) => (step.after.status === 'done') === (step.from === 'endRead') || 'it is too early, or never',
    },
    {
      clause: 'J14',
      says: 'with untilEmpty the pool counts at its start and after each rest, and without it never',
      when: () => true,
      holds: (step) => {
        const isDue = step.after.context.untilEmpty && (!step.before.begun || step.elapsed === 'countAgain');
        return (
          (step.after.running('countPending') && !step.before.running('countPending')) === isDue ||
          'it counts in vain, or never'
        );
      },
    },
    {
      clause: 'J14',
      says: 'a count of zero ends the workers as the limit does, and any other count is repeated',
      when: (step) => step.from === 'countPending' && !isCrash(step),
      holds: (step) =>
        (step.received('count.zero') ? allHear(step, 'limit.reached') : step.armed('countAgain')) ||
        'a run is cut short, or the pool never ends',
    },
  ],
});
