import type { ContextFrom } from 'xstate';
import { workerMachine } from '../../../src/machines/work/worker.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type WorkerStep = Step<ContextFrom<typeof workerMachine>>;

const facts = (...types: string[]) => types.map((type) => ({ type }));
const times = { graceMs: 5_000, backOffMs: 1_000, pauseMs: 60_000 };
const DELAY_MS = 35_000;
const ASKED = {
  Checking: 'checkPost',
  Replying: 'postReply',
  Confirming: 'confirmPost',
  Parking: 'parkPost',
  Suspending: 'suspendPost',
};

const starts = (step: WorkerStep, id: string): boolean => step.started(id) !== undefined;
const isStop = (step: WorkerStep): boolean => step.received('stop.requested') && step.before.status === 'active';
const isDrain = (step: WorkerStep): boolean => step.received('drain.requested') && step.before.status === 'active';
const isFault = (step: WorkerStep): boolean => step.received('effect.failed') && step.from !== 'terminateRun';
/** The processes of a run were ended for one of these causes, and are gone now. */
const hasEnded = (step: WorkerStep, ...causes: string[]): boolean =>
  step.received('run.gone') && causes.includes(step.before.context.cause);
const hasFailed = (step: WorkerStep): boolean =>
  hasEnded(step, 'failure', 'timeout') && !step.before.context.isDraining;
const isDeferred = (step: WorkerStep): boolean => hasEnded(step, 'deferral') && !step.before.context.isDraining;
const isUnfit = (step: WorkerStep): boolean => hasEnded(step, 'rejection', 'overflow');
const isCutShort = (step: WorkerStep): boolean =>
  hasEnded(step, 'stop', 'failure', 'timeout') &&
  step.before.context.isDraining &&
  step.before.context.isLastChance &&
  !step.fact.hadSucceeded;
const CAUSES = {
  'run.failed': 'failure',
  'run.overdue': 'timeout',
  'run.deferred': 'deferral',
  'run.rejected': 'rejection',
  'run.overflowed': 'overflow',
  'run.suspended': 'suspension',
  'post.withdrawn': 'withdrawal',
  'stop.requested': 'stop',
  'effect.failed': 'stop',
};
const isSuspending = (step: WorkerStep): boolean => step.from === 'runPost' && step.received('run.suspended');
const isSpent = (step: WorkerStep): boolean =>
  hasFailed(step) && step.before.context.failures + 1 >= step.before.context.attempts;
const earnsPause = ({ before: { context } }: WorkerStep): boolean =>
  context.streak >= 3 && !context.isSibling && ![null, 'suspension'].includes(context.cause);
const acts = ({ effects }: WorkerStep, name: string): boolean => effects.some(({ action }) => action === name);
const isLastTry = (step: WorkerStep): boolean =>
  isStop(step) &&
  ['Replying', 'Confirming', 'Parking', 'Suspending'].some((state) => step.before.is(`${state}.Stalled`));
const isFirstAsk = (step: WorkerStep): boolean => step.before.begun && step.elapsed !== 'askAgain' && !isLastTry(step);
const paramsOf = ({ effects }: WorkerStep, name: string) =>
  effects.find((effect) => effect.kind === 'act' && effect.action === name)?.params;
const restOf = ({ effects }: WorkerStep) =>
  effects.find((effect) => effect.kind === 'arm' && effect.timer.includes('.rest.'))?.ms;

export const samples = samplesOf(workerMachine, {
  inputs: {
    'two attempts': { ...times, attempts: 2 },
  },
  events: facts('limit.reached', 'drain.requested', 'stop.requested'),
  answers: {
    takePost: [...facts('post.taken', 'limit.reached'), { type: 'post.taken', isSibling: true }],
    checkPost: [
      ...facts('post.due', 'post.answered', 'post.contested', 'post.exhausted', 'post.withdrawn', 'mesh.stalled'),
      { type: 'post.due', isLastChance: true },
    ],
    runPost: [
      ...facts('run.succeeded', 'run.failed', 'run.deferred', 'run.rejected', 'run.overflowed', 'run.suspended'),
      { type: 'run.deferred', delayMs: DELAY_MS },
      { type: 'run.suspended', isBounded: true },
    ],
    gatherQuestions: facts('run.suspended', 'run.rejected', 'run.failed', 'run.succeeded'),
    timeRun: facts('run.overdue'),
    watchPost: facts('post.withdrawn'),
    terminateRun: [...facts('run.gone'), { type: 'run.gone', hadSucceeded: true }],
    killRun: facts('run.gone'),
    postReply: facts('reply.settled', 'reply.unfit', 'post.withdrawn', 'mesh.stalled'),
    confirmPost: facts('post.settled', 'mesh.stalled'),
    parkPost: facts('post.settled', 'mesh.stalled'),
    suspendPost: facts('post.settled', 'mesh.stalled'),
    releasePost: facts('post.released'),
  },
  abstractContext: ({
    failures,
    streak,
    isSibling,
    isLastChance,
    cause,
    delayMs,
    isClosing,
    isDraining,
    isStopping,
  }) => ({
    failures,
    streak: Math.min(streak, 3),
    isSibling,
    isLastChance,
    cause,
    delayMs,
    isClosing,
    isDraining,
    isStopping,
  }),
  limit: 600_000,
  happyPath: [
    'Waiting',
    'Checking.Asking',
    'Running',
    'Replying.Asking',
    'Confirming.Asking',
    'post.settled → Releasing',
    'Waiting',
  ],
  invariants: [
    {
      clause: 'J1',
      says: 'the worker posts a reply after its run has succeeded, and in no other case',
      when: isFirstAsk,
      holds: (step) => starts(step, 'postReply') === step.received('run.succeeded') || 'it is posted, or lost',
    },
    {
      clause: 'J1',
      says: 'the worker confirms a post once its reply is stored or found to exist already, and in no other case',
      when: isFirstAsk,
      holds: (step) =>
        starts(step, 'confirmPost') === step.received('reply.settled', 'post.answered') || 'it is too early, or never',
    },
    {
      clause: 'J1',
      says: 'before every run, the worker checks that the post still needs to be handled',
      when: (step) => step.received('post.taken') || (step.elapsed === 'rest' && step.before.is('Resting')),
      holds: (step) =>
        (starts(step, 'checkPost') && step.started('checkPost')?.retries > 0 === step.before.is('Resting')) ||
        'it runs unchecked',
    },
    {
      clause: 'J1',
      says: 'the worker starts a run only for a post that still needs handling, and never while it drains or stops',
      when: () => true,
      holds: (step) =>
        step.started('runPost')?.attempts ===
          (step.received('post.due') && !step.before.context.isDraining
            ? step.before.context.failures + 1
            : undefined) || 'it runs without a reason, or not at all',
    },
    {
      clause: 'J2',
      says: 'the worker does not release a post while it is still working on it, so that no later post overtakes it',
      when: ({ before }) => before.begun && before.status === 'active' && !before.is('Releasing'),
      holds: (step) => {
        const { before } = step;
        const isIdle = ['Resting', 'Yielding', 'Checking.Stalled'].some(before.is);
        const isDue =
          (!['Waiting', 'Running'].some(before.is) &&
            (step.received('post.settled', 'post.withdrawn') || isFault(step))) ||
          hasEnded(step, 'withdrawal') ||
          (isStop(step) && isIdle) ||
          (isDrain(step) && ['Checking', 'Yielding', 'Resting'].some(before.is)) ||
          (before.context.isDraining &&
            step.received('post.due', 'post.contested', 'run.gone') &&
            !isUnfit(step) &&
            !isCutShort(step) &&
            !hasEnded(step, 'suspension')) ||
          (before.context.isStopping && step.received('mesh.stalled'));
        return starts(step, 'releasePost') === isDue || 'a later post overtakes it, or it is kept for ever';
      },
    },
    {
      clause: 'J2',
      says: 'the worker takes a new post only when it is free: previous post released, not paused or stopping, --limit not reached',
      when: () => true,
      holds: (step) => {
        const { isClosing } = step.after.context;
        const isDue =
          !step.before.begun ||
          (step.before.is('Paused') && step.elapsed === 'rest') ||
          (step.received('post.released') && !isClosing && !earnsPause(step));
        return starts(step, 'takePost') === isDue || 'it has two posts, or none';
      },
    },
    {
      clause: 'J2',
      says: 'each post that the worker takes begins with no failed attempts',
      when: (step) => step.received('post.taken'),
      holds: ({ after }) => after.context.failures === 0 || 'it is counted wrongly',
    },
    {
      clause: 'J3',
      says: 'only a failed or timed-out run counts as a failed attempt',
      when: ({ before, after }) => before.begun && after.context.failures >= before.context.failures,
      holds: (step) =>
        step.after.context.failures === step.before.context.failures + Number(hasFailed(step)) || 'it miscounts',
    },
    {
      clause: 'J3',
      says: 'the worker parks a post only if its last attempt failed, the run rejected it, the output cannot be posted, or it came too often',
      when: isFirstAsk,
      holds: (step) =>
        starts(step, 'parkPost') ===
          (isSpent(step) || isUnfit(step) || isCutShort(step) || step.received('reply.unfit', 'post.exhausted')) ||
        'it is parked too early, or blocks the others',
    },
    {
      clause: 'J3',
      says: 'a failed run with attempts left is retried after a wait that doubles each time and is logged',
      when: (step) => (isDeferred(step) && step.before.context.delayMs === null) || (hasFailed(step) && !isSpent(step)),
      holds: (step) => {
        const { streak, retries, isSibling } = step.before.context;
        const isPause = streak >= 3 && !isSibling;
        if (paramsOf(step, 'tellRest')?.isPause !== isPause) return 'its report is wrong';
        const waitMs = restOf(step);
        const isRight = !isPause ? waitMs === Math.min(1_000 * 2 ** retries, 300_000) : waitMs >= times.pauseMs;
        return (isRight && paramsOf(step, 'tellRest')?.waitMs === waitMs) || `it waits ${waitMs} ms`;
      },
    },
    {
      clause: 'J3',
      says: 'after a run that has named its wait, the worker waits that long',
      when: (step) => isDeferred(step) && step.before.context.delayMs !== null,
      holds: (step) =>
        (restOf(step) === DELAY_MS && paramsOf(step, 'tellRest')?.waitMs === DELAY_MS) || `it waits ${restOf(step)} ms`,
    },
    {
      clause: 'J3',
      says: 'the wait that a run has named holds for no later run',
      when: (step) => step.before.is('Running') && step.after.is('Ending'),
      holds: (step) => step.after.context.delayMs === (step.fact.delayMs ?? null) || 'it has the wrong wait',
    },
    {
      clause: 'J4',
      says: "the worker's count of consecutive failed posts rises when a post fails for good, unless a sibling was counted, and is reset when one is confirmed",
      when: ({ before }) => before.begun,
      holds: (step) => {
        const isConfirmed = step.from === 'confirmPost' && step.received('post.settled');
        const streak = step.before.context.streak + Number(isSpent(step) && !step.before.context.isSibling);
        if (acts(step, 'reportFailedPost') !== isSpent(step) || acts(step, 'reportConfirmed') !== isConfirmed)
          return 'the pool cannot tell siblings';
        return step.after.context.streak === (isConfirmed ? 0 : streak) || 'it miscounts';
      },
    },
    {
      clause: 'J4',
      says: 'each post begins without a run, and is a sibling only if the pool says so',
      when: (step) => step.received('post.taken'),
      holds: ({ after: { context }, fact }) =>
        (context.cause === null && context.isSibling === (fact.isSibling ?? false)) || 'it is taken for the last post',
    },
    {
      clause: 'J4',
      says: 'once three posts in a row have failed, the worker pauses after each post that ran in vain and is no sibling, and logs the pause',
      when: (step) => step.received('post.released') && step.after.status === 'active' && earnsPause(step),
      holds: (step) =>
        (restOf(step) >= times.pauseMs && paramsOf(step, 'tellPause')?.waitMs === restOf(step)) || 'it parks the inbox',
    },
    {
      clause: 'J5',
      says: 'when a run fails, times out, prints too much, loses its post or is stopped, it is told to end, with a deadline',
      when: (step) => step.before.is('Running') && step.received(...Object.keys(CAUSES)) && !isSuspending(step),
      holds: (step) =>
        (step.started('terminateRun')?.cause === CAUSES[step.fact.type] && step.armed('grace')) ||
        'the command goes on',
    },
    {
      clause: 'J5',
      says: 'every run has a time-out',
      when: (step) => starts(step, 'runPost'),
      holds: (step) => starts(step, 'timeRun') || 'it may hang for ever',
    },
    {
      clause: 'J5',
      says: 'the worker kills a run only if it has not ended in time',
      when: () => true,
      holds: (step) =>
        starts(step, 'killRun') ===
          (step.elapsed === 'grace' || (step.from === 'terminateRun' && step.received('effect.failed'))) ||
        'it comes too early, or never',
    },
    {
      clause: 'J6',
      says: 'a worker that gets a stop request or a fatal error in the middle of a step remembers that it must stop',
      when: (step) => step.before.begun && step.after.status === 'active',
      holds: (step) =>
        step.after.context.isStopping === (step.before.context.isStopping || isStop(step) || isFault(step)) ||
        'the worker goes on',
    },
    {
      clause: 'J6',
      says: 'a worker that has to exit (stop request, error or --limit) first releases the post that it holds',
      when: ({ before }) => before.begun && before.status === 'active',
      holds: (step) => {
        const isDue =
          (step.from === 'releasePost' && (step.before.context.isClosing || isFault(step))) ||
          (['Waiting', 'Paused'].some(step.before.is) &&
            (step.received('limit.reached', 'drain.requested', 'stop.requested') || isFault(step)));
        return (step.after.status === 'done') === isDue || 'it is too early, or never';
      },
    },
    {
      clause: 'J6',
      says: 'a stop between two attempts to reply, confirm or park makes one more',
      when: isLastTry,
      holds: (step) => {
        const [, effect] = Object.entries(ASKED).find(([name]) => step.before.is(name));
        return starts(step, effect) || 'the job runs again';
      },
    },
    {
      clause: 'J7',
      says: 'the worker repeats a request after a wait if the mesh does not answer it',
      when: (step) => (step.received('mesh.stalled') && !step.before.context.isStopping) || step.elapsed === 'askAgain',
      holds: (step) => {
        const [state, effect] = Object.entries(ASKED).find(([name]) => step.before.is(name)) ?? [];
        return (step.after.is(state) && (step.elapsed ? starts(step, effect) : step.armed('askAgain'))) || 'it is lost';
      },
    },
    {
      clause: 'J7',
      says: 'a post that comes again after an outage waits for the worker that had it, and is then checked again',
      when: (step) => (step.received('post.contested') && !step.before.context.isDraining) || step.elapsed === 'yield',
      holds: (step) => (step.elapsed ? starts(step, 'checkPost') : step.armed('yield')) || 'a finished run is repeated',
    },
    {
      clause: 'J8',
      says: 'while a run goes on or waits to be repeated, the worker watches whether the post is still pending',
      when: ({ after }) => ['Yielding', 'Running', 'Resting'].some(after.is),
      holds: ({ after }) => after.running('watchPost') || 'a purged post is worked on',
    },
    {
      clause: 'J10',
      says: 'the worker sets a job aside to wait once its suspended run is gone, also while it stops, and in no other case',
      when: isFirstAsk,
      holds: (step) =>
        starts(step, 'suspendPost') === hasEnded(step, 'suspension') || 'it runs on, or is asked for twice',
    },
    {
      clause: 'J10',
      says: 'a run that a question has suspended goes on for its parallel questions, and its timeout is not begun anew',
      when: (step) => isSuspending(step) || starts(step, 'gatherQuestions'),
      holds: (step) =>
        (isSuspending(step) &&
          starts(step, 'gatherQuestions') &&
          step.after.running('timeRun') &&
          !starts(step, 'timeRun')) ||
        'only one person is asked, or the run has no end',
    },
    {
      clause: 'J10',
      says: 'the wait for parallel questions has a bound of its own only if the run asks for one, and the run is then suspended',
      when: (step) => step.after.is('Running') || step.elapsed === 'gathering',
      holds: (step) =>
        (step.elapsed === 'gathering'
          ? step.started('terminateRun')?.cause === 'suspension'
          : step.armed('gathering') === (isSuspending(step) && step.fact.isBounded === true)) ||
        'a slow question is cut off, or a dead one holds the slot',
    },
    {
      clause: 'J9',
      says: 'a drain or --limit leaves a run alone, and the worker remembers to take no further post',
      when: (step) => step.before.is('Running') && step.received('drain.requested', 'limit.reached'),
      holds: (step) =>
        (!step.stopped('runPost') && !step.stopped('gatherQuestions') && step.after.context.isClosing) ||
        'work is wasted',
    },
    {
      clause: 'J9',
      says: 'only a drain or a stop keeps the worker from starting runs; at its --limit it still repeats a failed one',
      when: (step) => step.before.begun && step.after.status === 'active',
      holds: (step) =>
        step.after.context.isDraining ===
          (step.before.context.isDraining || isDrain(step) || step.after.context.isStopping) ||
        'it drains without a reason, or not at all',
    },
    {
      clause: 'J11',
      says: 'a run is the last chance of its post only if the check before that run has said so',
      when: (step) => starts(step, 'runPost'),
      holds: ({ after, fact }) => after.context.isLastChance === (fact.isLastChance ?? false) || 'it is misjudged',
    },
  ],
});
