import type { ContextFrom } from 'xstate';
import type { childMachine } from '../../../src/machines/launcher/child.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type ChildStep = Step<ContextFrom<typeof childMachine>>;

const spawns = (step: ChildStep) => step.started('spawnProcess') !== undefined;
const asks = ({ effects }: ChildStep) => effects.some(({ kind }) => kind === 'start' || kind === 'arm');
const paramsOf = ({ effects }: ChildStep, action: string) =>
  effects.flatMap((effect) => (effect.kind === 'act' && effect.action === action ? [effect.params] : []))[0];
const explains = ({ before }: ChildStep) =>
  before.is('Launching.Explaining') || before.is('Running.Explaining') || before.is('Restarting.Explaining');
const isProving = ({ before }: ChildStep) =>
  before.is('Launching.Proving') || before.is('Running.Unbound') || before.is('Restarting.Proving');
const lives = (state: ChildStep['after']) =>
  state.is('Launching.Proving') ||
  state.is('Running.Serving') ||
  state.is('Running.Unbound') ||
  state.is('Running.Left') ||
  state.is('Restarting.Proving');
const wasAskedFor = ({ before, fact }: ChildStep) => {
  const { code, signal } = before.context;
  return fact.asked === true || code === 0 || signal === 'SIGTERM' || signal === 'SIGINT';
};
const failsAtFirst = (step: ChildStep) =>
  step.before.is('Launching.Explaining') && step.received('exit.explained') && !wasAskedFor(step);

export const invariants: readonly Invariant<ContextFrom<typeof childMachine>>[] = [
  {
    clause: 'U1',
    says: 'a child process counts as serving only after the broker confirmed it, and is then reported with its pid',
    when: ({ before, after }) => after.tagged('serving') && !before.tagged('serving'),
    holds: (step) =>
      (isProving(step) &&
        step.received('serving.proved') &&
        step.reported('child.serving')?.pid === step.before.context.pid &&
        step.reported('child.serving')?.name === 'delivery') ||
      `it serves by ${step.fact.type}`,
  },
  {
    clause: 'U1',
    says: '"cotal up" is not told that a child process serves before that was confirmed',
    when: (step) => step.reported('child.serving') !== undefined,
    holds: ({ after }) => after.tagged('serving') || 'it is reported too early',
  },
  {
    clause: 'U1',
    says: 'a starting child process counts as serving as soon as the broker confirms that it serves',
    when: (step) => isProving(step) && step.received('serving.proved'),
    holds: ({ after }) => after.is('Running.Serving') || 'it is not taken',
  },
  {
    clause: 'U1',
    says: 'a running child process is watched for its exit, and polled until it is confirmed to serve',
    when: ({ after }) => lives(after),
    holds: ({ after }) =>
      (after.running('watchProcess') &&
        after.running('proveServing') !== (after.is('Running.Serving') || after.is('Running.Left'))) ||
      'nobody looks at it',
  },
  {
    clause: 'U1',
    says: 'a process that does not serve in time is reported as not serving, and is still polled',
    when: (step) => step.elapsed === 'patience' && !step.ignored,
    holds: (step) =>
      ((step.after.is('Running.Unbound') || step.after.is('Restarting.Proving.Overdue')) &&
        step.reported('child.unbound')?.pid === step.before.context.pid) ||
      'nobody is told',
  },
  {
    clause: 'U1',
    says: 'if a child process exits after its startup, "cotal up" is told at once, before the cause is determined',
    when: (step) => lives(step.before) && !step.before.is('Launching.Proving') && step.received('process.exited'),
    holds: (step) =>
      (step.reported('child.lost')?.pid === step.before.context.pid &&
        step.reported('child.lost')?.name === 'delivery') ||
      'it still counts as what it was',
  },
  {
    clause: 'U1',
    says: '"cotal up" is not told that a child process is gone while the process still runs',
    when: (step) => step.reported('child.lost') !== undefined,
    holds: (step) => step.received('process.exited') || 'it lives',
  },
  {
    clause: 'U1',
    says: 'a starting child process is not reported as "not serving" before its startup time limit has expired',
    when: (step) => step.reported('child.unbound') !== undefined,
    holds: (step) => step.elapsed === 'patience' || 'too early',
  },
  {
    clause: 'U1',
    says: 'each start or restart of a child process starts a time limit within which it should serve',
    when: ({ before, after }) =>
      (after.is('Launching.Proving') && !before.is('Launching.Proving')) ||
      (after.is('Restarting.Proving') && !before.is('Restarting.Proving')),
    holds: (step) => step.armed('patience') || 'it is waited for without end',
  },
  {
    clause: 'U6',
    says: '"cotal up" first looks for a daemon or manager that already runs, and supervises it instead of starting a second',
    when: (step) => !step.before.begun || step.received('process.running'),
    holds: (step) =>
      !step.before.begun
        ? (step.started('lookForProcess') !== undefined && !spawns(step)) || 'it starts blindly'
        : (step.after.is('Launching.Proving') && step.after.context.pid === step.fact.pid && !spawns(step)) ||
          'a second one is started',
  },
  {
    clause: 'U6',
    says: 'a daemon or manager that was already running and crashes before it serves does not make "cotal up" fail',
    when: (step) => failsAtFirst(step) && !step.before.context.isOwn,
    holds: (step) =>
      (step.started('lookForProcess') !== undefined && step.reported('child.failed') === undefined) || 'it gives up',
  },
  {
    clause: 'U6',
    says: '"cotal up" records a child process as its own if it spawned the process, but not if it found it running',
    when: ({ after }) => after.is('Launching'),
    holds: (step) =>
      step.after.context.isOwn ===
        (step.before.begun && (step.before.context.isOwn || step.received('process.spawned'))) || 'it is mistaken',
  },
  {
    clause: 'U6',
    says: 'a process is started if none is found running',
    when: (step) => step.received('process.absent'),
    holds: (step) => spawns(step) || 'it is not started',
  },
  {
    clause: 'U6',
    says: 'the first spawn of a child process is reported to "cotal up", with the pid',
    when: (step) => step.received('process.spawned') && step.before.is('Launching.Spawning'),
    holds: (step) =>
      (step.reported('child.spawned')?.pid === step.fact.pid && step.reported('child.spawned')?.name === 'delivery') ||
      'a launch that fails would leave it behind',
  },
  {
    clause: 'U2',
    says: 'after a child process is spawned or restarted, the new pid is the one that is supervised',
    when: (step) => step.received('process.spawned'),
    holds: ({ after, fact }) => (after.context.pid === fact.pid && lives(after)) || 'another one is watched',
  },
  {
    clause: 'U2',
    says: 'a process that had served and failed is restarted at once, and the cause is logged',
    when: (step) => step.before.is('Running.Explaining') && step.received('exit.explained') && !wasAskedFor(step),
    holds: (step) => {
      const line = paramsOf(step, 'tellRestarting') as { cause?: string } | undefined;
      return (spawns(step) && line?.cause === step.fact.cause) || 'it stays dead';
    },
  },
  {
    clause: 'U2',
    says: 'a child process is reported as restarted only after the broker confirmed that the new process serves',
    when: (step) =>
      paramsOf(step, 'tellAgain') !== undefined || (step.before.is('Restarting') && step.after.tagged('serving')),
    holds: (step) =>
      (paramsOf(step, 'tellAgain') !== undefined &&
        step.received('serving.proved') &&
        step.before.is('Restarting.Proving')) ||
      'announced at the wrong time',
  },
  {
    clause: 'U2',
    says: 'a failed restart of a child process is logged with its reason, and tried again after the logged pause',
    when: (step) =>
      (step.before.is('Restarting.Explaining') && step.received('exit.explained') && !wasAskedFor(step)) ||
      (step.before.is('Restarting.Spawning') && step.received('spawn.refused')),
    holds: (step) => {
      const line = paramsOf(step, 'tellRetry') as { reason?: string; waitMs?: number } | undefined;
      const wait = step.received('exit.explained') ? step.fact.waitMs : step.before.context.waitMs;
      const timer = step.effects.find((effect) => effect.kind === 'arm');
      return (
        (line?.reason === step.fact.reason &&
          line?.waitMs === wait &&
          timer?.kind === 'arm' &&
          timer.ms === wait &&
          step.armed('nextAttempt')) ||
        'nobody is told, or it is never tried again'
      );
    },
  },
  {
    clause: 'U2',
    says: 'after the restart pause, the process is started again',
    when: (step) => step.elapsed === 'nextAttempt' && !step.ignored,
    holds: (step) => spawns(step) || 'nothing is started',
  },
  {
    clause: 'U2',
    says: 'if the first start fails before it serves, the reason is reported and the start is not repeated',
    when: (step) =>
      (failsAtFirst(step) && step.before.context.isOwn) ||
      (step.before.is('Launching.Spawning') && step.received('spawn.refused')),
    holds: (step) =>
      (step.after.is('Failed') &&
        step.reported('child.failed')?.reason === step.fact.reason &&
        step.reported('child.failed')?.name === 'delivery' &&
        !asks(step)) ||
      'it is repeated, or the reason is lost',
  },
  {
    clause: 'U3',
    says: 'the cause of every exit is determined from its code and signal before anything else happens',
    when: (step) => lives(step.before) && step.received('process.exited'),
    holds: (step) => {
      const asked = step.started('explainExit');
      return (
        (asked?.code === step.fact.code &&
          asked?.signal === step.fact.signal &&
          asked?.pid === step.before.context.pid &&
          !spawns(step)) ||
        'it is restarted without a look'
      );
    },
  },
  {
    clause: 'U3',
    says: 'a child process is not restarted if it exited cleanly, on SIGTERM or SIGINT, or because a command stopped it',
    when: (step) => explains(step) && step.received('exit.explained') && wasAskedFor(step),
    holds: (step) =>
      (step.after.is('Stopped') && step.reported('child.stopped')?.cause === step.fact.cause && !asks(step)) ||
      'it is started again',
  },
  {
    clause: 'U3',
    says: 'a child process is not started again if a stop command has flagged it as "do not restart"',
    when: (step) => step.from === 'spawnProcess' && step.received('process.marked'),
    holds: (step) =>
      (step.after.is('Stopped') && step.reported('child.stopped') !== undefined && !asks(step)) || 'it goes on',
  },
  {
    clause: 'U3',
    says: 'a child process that is flagged "do not restart" while it starts is stopped instead of being reported as serving',
    when: (step) => isProving(step) && step.received('process.marked'),
    holds: (step) =>
      (step.started('stop')?.target === 'delivery' && step.reported('child.serving') === undefined) || 'it runs on',
  },
  {
    clause: 'U3',
    says: 'once a child process was stopped on request, it is reported as stopped and is not restarted',
    when: (step) => step.received('stop.ended') && ['stopped', 'absent'].includes(String(step.fact.end)),
    holds: (step) =>
      (step.after.is('Stopped') && step.reported('child.stopped') !== undefined && !asks(step)) ||
      'it is started again',
  },
  {
    clause: 'U3',
    says: 'if another command is already stopping a child process, "cotal up" waits for that command, with a time limit',
    when: (step) => step.received('stop.ended') && step.fact.end === 'held' && !step.before.is('Dismissing.AskingLast'),
    holds: (step) =>
      (step.after.is('Dismissing.Resting') &&
        step.started('awaitTurn')?.target === 'delivery' &&
        step.armed('turnPatience') &&
        step.reported('child.stopped') === undefined) ||
      'it counts as stopped, or is waited for without end',
  },
  {
    clause: 'U3',
    says: 'after waiting for another command that is stopping a child process, "cotal up" tries to stop the process again',
    when: (step) =>
      (step.before.is('Dismissing.Resting') && step.received('turn.free')) ||
      (step.elapsed === 'turnPatience' && !step.ignored),
    holds: (step) =>
      (step.started('stop')?.target === 'delivery' &&
        step.after.is('Dismissing.AskingLast') === !step.received('turn.free')) ||
      'nobody stops it',
  },
  {
    clause: 'U3',
    says: 'a process that could not be stopped is reported as left running, with the reason, and still watched',
    when: (step) =>
      step.received('stop.ended') &&
      (['survived', 'failed', 'needed'].includes(String(step.fact.end)) ||
        (step.fact.end === 'held' && step.before.is('Dismissing.AskingLast'))),
    holds: (step) =>
      (step.after.is('Running.Left') &&
        step.reported('child.left')?.pid === step.before.context.pid &&
        step.reported('child.left')?.name === 'delivery' &&
        step.reported('child.left')?.reason === step.fact.message &&
        step.reported('child.stopped') === undefined) ||
      'it counts as stopped',
  },
  {
    clause: 'U3',
    says: 'once the supervision of a child process has ended, no further action or timer is started',
    when: ({ after }) => after.status === 'done',
    holds: (step) => !asks(step) || 'something was asked for',
  },
  {
    clause: 'U1',
    says: 'an unexpected error ends the supervision of a child process, and is reported to "cotal up" with its message',
    when: (step) => step.received('effect.failed'),
    holds: (step) =>
      (step.after.is('Failed') &&
        step.reported('child.failed')?.name === 'delivery' &&
        String(step.reported('child.failed')?.reason).includes(String(step.fact.message))) ||
      'it goes on as if nothing were',
  },
];
