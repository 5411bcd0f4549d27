/** The invariants of the launcher. Longer than 300 lines: one list, read beside the chart. */
import type { ContextFrom } from 'xstate';
import type { launcherMachine } from '../../../src/machines/launcher/launcher.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type LauncherStep = Step<ContextFrom<typeof launcherMachine>>;

const ORDER = ['delivery', 'manager', 'broker'];
const acted = ({ effects }: LauncherStep, action: string) =>
  effects.some((effect) => effect.kind === 'act' && effect.action === action);
const spawned = ({ effects }: LauncherStep) =>
  effects.flatMap((effect) => (effect.kind === 'start' && effect.id.startsWith('child.') ? [effect.id] : []));
const isLaunching = ({ before }: LauncherStep) => before.is('Running.Launching');
const all = ({ before }: LauncherStep) =>
  ORDER.filter((each) => each === 'broker' || before.context.children.some((child) => child === each));
const own = ({ before }: LauncherStep, without?: string) =>
  ORDER.filter((each) => each !== without && before.context.ours.some((ours) => ours === each));
const same = (one: readonly string[], other: readonly string[]) => one.join() === other.join();
const settles = ({ before, after }: LauncherStep) =>
  before.is('Running.Launching') && (after.is('Running.Up') || after.is('Unlocking'));
/** Each has told how it is, and that holds still. */
const everyIsKnown = ({ after }: LauncherStep) =>
  after.context.children.every((each) => !['lost', undefined].includes(after.context.standing[each]));
const everyServes = ({ after }: LauncherStep) =>
  after.context.children.every((each) => after.context.standing[each] === 'serving');
/** The state in which a stop has just begun: what it will stop is known. */
const begins = ({ before, after }: LauncherStep) =>
  !before.is('Stopping') && (after.is('Stopping') || after.is('Unlocking'));

export const invariants: readonly Invariant<ContextFrom<typeof launcherMachine>>[] = [
  {
    clause: 'up',
    says: '"up" starts by locking the workspace root',
    when: ({ before }) => !before.begun,
    holds: (step) =>
      (step.started('lockRoot') !== undefined && step.started('plan') === undefined) || 'it begins with something else',
  },
  {
    clause: 'up',
    says: 'a second "up" on the same root is refused with the pid of the first, and changes nothing',
    when: (step) => step.received('lock.held'),
    holds: (step) =>
      (step.after.is('Ended') &&
        step.started('unlockRoot') === undefined &&
        step.after.context.end === 'refused' &&
        step.after.context.message.includes(String(step.fact.pid)) &&
        step.after.context.help !== '') ||
      'it goes on',
  },
  {
    clause: 'U7',
    says: 'while another container has the workspace, "up" is refused with its host name, and a standby waits',
    when: (step) => step.received('lock.elsewhere'),
    holds: (step) => {
      const { standby, end, message } = step.after.context;
      if (standby)
        return (step.started('awaitRoot') !== undefined && acted(step, 'tellStandingBy')) || 'it does not wait';
      return (step.after.is('Ended') && end === 'refused' && message.includes(String(step.fact.host))) || 'it goes on';
    },
  },
  {
    clause: 'U7',
    says: 'after its wait, a standby takes the lock before it does anything else',
    when: (step) => step.before.is('Preparing.StandingBy') && step.received('lock.freed'),
    holds: (step) => step.started('lockRoot') !== undefined || 'it goes on without the lock',
  },
  {
    clause: 'up',
    says: 'each step of "up" begins only when the previous one is done',
    when: (step) => step.received('step.done', 'lock.taken'),
    holds: (step) => {
      const next: Record<string, string> = {
        lockRoot: 'plan',
        plan: 'findBroker',
        provision: 'prepareCredentials',
        prepareCredentials: 'recordMesh',
        recordMesh: 'watchBroker',
      };
      return step.started(next[step.from ?? ''] ?? '') !== undefined || `nothing follows ${step.from}`;
    },
  },
  {
    clause: 'up',
    says: 'if "up" is refused or fails while preparing, it stops what it started and ends with the reason',
    when: (step) => step.before.is('Preparing') && step.received('up.refused', 'effect.failed'),
    holds: (step) => {
      const { end, message, help } = step.after.context;
      const refused = step.received('up.refused');
      return (
        (begins(step) &&
          end === (refused ? 'refused' : 'failed') &&
          message === step.fact.message &&
          help === (refused ? step.fact.help : '') &&
          same(step.after.context.targets, own(step))) ||
        'it goes on, or the reason is lost'
      );
    },
  },
  {
    clause: 'U6',
    says: 'a broker that was already running is watched, and is not stopped if "up" fails',
    when: (step) => step.received('broker.running'),
    holds: (step) =>
      (step.started('provision') !== undefined &&
        step.after.context.brokerPid === step.fact.pid &&
        !step.after.context.ours.includes('broker')) ||
      'it is not adopted',
  },
  {
    clause: 'U6',
    says: 'a missing broker is started, and counts as started by this "up" from then on',
    when: (step) => step.received('broker.absent', 'broker.started'),
    holds: (step) =>
      (step.after.context.ours.includes('broker') &&
        (step.received('broker.absent')
          ? step.started('startBroker') !== undefined
          : step.started('provision') !== undefined && step.after.context.brokerPid === step.fact.pid)) ||
      'it is not started, or would be left behind',
  },
  {
    clause: 'U6',
    says: 'the child processes are started in their listed order, and the broker is watched by its pid',
    when: ({ before, after }) => !before.is('Running') && after.is('Running'),
    holds: (step) =>
      (same(
        spawned(step),
        step.after.context.children.map((each) => `child.${each}`),
      ) &&
        step.started('watchBroker')?.pid === step.after.context.brokerPid) ||
      'something is missing',
  },
  {
    clause: 'U6',
    says: 'a newly spawned child process counts as started by this "up"',
    when: (step) => step.before.is('Running') && step.received('child.spawned'),
    holds: ({ after, fact }) => after.context.ours.some((each) => each === fact.name) || 'it would be left behind',
  },
  {
    clause: 'U1',
    says: '"up" prints its result only after the state of every child process is known',
    when: (step) => acted(step, 'tellUp'),
    holds: (step) =>
      step.after.context.children.every((each) => step.after.context.standing[each] !== undefined) ||
      'it says so too early',
  },
  {
    clause: 'U1',
    says: 'if a serving child process ends before "up" has printed its result, "up" waits for its replacement',
    when: (step) =>
      isLaunching(step) &&
      step.received('child.lost', 'child.serving', 'child.unbound', 'child.stopped') &&
      !step.before.is('Running.Launching.Late') &&
      step.after.context.children.some((each) => step.after.context.standing[each] === 'lost'),
    holds: (step) =>
      (step.after.is('Running.Launching.Relaunching') && !acted(step, 'tellUp')) || 'it counts by what it was',
  },
  {
    clause: 'U1',
    says: '"up" waits only a limited time for a restarted child process before it reports that process as not serving',
    when: (step) =>
      (isLaunching(step) && step.received('child.lost')) || (step.elapsed === 'relaunchPatience' && !step.ignored),
    holds: (step) => {
      if (step.received('child.lost')) {
        return step.armed('relaunchPatience') === step.before.is('Running.Launching.Waiting') || 'without a bound';
      }
      const eachHasTold = step.after.context.children.every((each) => step.after.context.standing[each] !== undefined);
      if (!eachHasTold) return step.after.is('Running.Launching.Late') || 'one that never told is not waited for';
      return (acted(step, 'tellUp') && !everyServes(step)) || 'nobody is told';
    },
  },
  {
    clause: 'U1',
    says: 'once every child process has reported its state, "up" prints its result, and exits if it was run with --detach',
    when: (step) =>
      (isLaunching(step) || !step.before.is('Running')) &&
      step.after.status === 'active' &&
      !step.received('child.failed') &&
      (step.after.is('Running') || settles(step)) &&
      (everyIsKnown(step) ||
        (step.before.is('Running.Launching.Late') &&
          step.after.context.children.every((each) => step.after.context.standing[each] !== undefined))),
    holds: (step) => {
      if (!acted(step, 'tellUp')) return 'nobody is told';
      if (step.after.context.isForeground) return step.after.is('Running.Up') || 'it does not stay';
      const end = everyServes(step) ? 'launched' : 'unbound';
      return (step.after.is('Unlocking') && step.after.context.end === end) || `it does not end as ${end}`;
    },
  },
  {
    clause: 'U1',
    says: 'the mesh counts as healthy while all child processes serve, and as unhealthy otherwise',
    when: ({ after }) => after.is('Running.Up'),
    holds: (step) => step.after.tagged('healthy') === everyServes(step) || 'green over something that does not serve',
  },
  {
    clause: 'U1',
    says: '"up" records the latest state that a child process reported: serving, not serving, exited or stopped',
    when: (step) =>
      step.before.is('Running') && step.received('child.serving', 'child.unbound', 'child.lost', 'child.stopped'),
    holds: (step) => {
      const name = step.fact.name as 'delivery' | 'manager';
      return step.after.context.standing[name] === step.fact.type.slice('child.'.length) || 'it is not kept';
    },
  },
  {
    clause: 'U1',
    says: '"up" logs each report that a child process has stopped, or runs without serving',
    when: (step) => step.before.is('Running') && step.received('child.unbound', 'child.stopped'),
    holds: (step) =>
      acted(step, step.received('child.unbound') ? 'tellUnbound' : 'tellChildStopped') || 'nobody is told',
  },
  {
    clause: 'U1',
    says: 'a child process that could not be stopped is logged and does not count as serving',
    when: (step) => step.before.is('Running') && step.received('child.left'),
    holds: (step) =>
      (acted(step, 'tellLeft') &&
        step.after.context.standing[step.fact.name as 'delivery' | 'manager'] === 'unbound') ||
      'nobody is told',
  },
  {
    clause: 'U1',
    says: 'if a child process fails, "up" begins to stop the other processes that it started, and fails with the reason',
    when: (step) => step.before.is('Running') && step.received('child.failed'),
    holds: (step) =>
      (begins(step) &&
        step.after.context.end === 'failed' &&
        step.after.context.message.includes(String(step.fact.reason)) &&
        same(step.after.context.targets, own(step, String(step.fact.name)))) ||
      'it goes on, or stops what is not ours',
  },
  {
    clause: 'U1',
    says: 'on an unexpected error while the mesh runs, "up" stops the processes that it started and fails with the message',
    when: (step) => step.before.is('Running') && step.received('effect.failed'),
    holds: (step) =>
      (begins(step) &&
        step.after.context.end === 'failed' &&
        step.after.context.message === step.fact.message &&
        same(step.after.context.targets, own(step))) ||
      'it goes on as if nothing were',
  },
  {
    clause: 'U5',
    says: 'on a stop signal, a running foreground "up" stops the whole mesh, and any other "up" only the processes that it started',
    when: (step) => step.received('stop.requested') && (step.before.is('Preparing') || step.before.is('Running')),
    holds: (step) => {
      const wanted = step.before.is('Running') && step.before.context.isForeground ? all(step) : own(step);
      return (
        (begins(step) &&
          acted(step, 'tellStopping') &&
          step.after.context.end === 'stopped' &&
          same(step.after.context.targets, wanted)) ||
        'it stops something else'
      );
    },
  },
  {
    clause: 'U5',
    says: 'if the broker exits, the cause is logged and the other processes are stopped',
    when: (step) => step.before.is('Running') && step.received('broker.exited'),
    holds: (step) =>
      (begins(step) &&
        acted(step, 'tellBrokerExited') &&
        same(step.after.context.targets, all(step)) &&
        step.after.context.end === (step.fact.asked === true ? 'stopped' : 'broker-exited') &&
        (step.fact.asked === true || step.after.context.message.includes(String(step.fact.cause)))) ||
      'what depends on it is left behind',
  },
  {
    clause: 'U5',
    says: 'supervision of the child processes ends before they are stopped, so nothing is restarted',
    when: ({ before, after }) => before.is('Running') && !after.is('Running'),
    holds: (step) =>
      (['child.delivery', 'child.manager'] as const).every((id) => !step.after.running(id)) || 'they are restarted',
  },
  {
    clause: 'U4',
    says: 'during a stop, further signals and the exit of the broker change nothing',
    when: (step) => step.before.is('Stopping') && step.received('stop.requested', 'broker.exited'),
    holds: (step) => step.ignored || 'the stop is cut short',
  },
  {
    clause: 'U4',
    says: 'the processes are stopped one after the other',
    when: (step) => step.started('stop') !== undefined,
    holds: (step) => step.started('stop')?.target === step.after.context.targets[0] || 'another one is stopped',
  },
  {
    clause: 'U4',
    says: 'during shutdown, "up" skips no process, and waits for one that another command is already stopping',
    when: (step) => step.before.is('Stopping') && step.from === 'stop' && step.received('stop.ended', 'effect.failed'),
    holds: (step) => {
      const { targets } = step.before.context;
      if (step.fact.end === 'held' && !step.before.is('Stopping.AskingLast')) {
        return (
          (step.after.is('Stopping.Resting') &&
            step.started('awaitTurn')?.target === targets[0] &&
            step.armed('turnPatience')) ||
          'it is not waited for, or without a bound'
        );
      }
      return same(step.after.context.targets, targets.slice(1)) || 'a target is skipped, or stopped twice';
    },
  },
  {
    clause: 'U4',
    says: 'the result of stopping each process is logged, except while another command is still stopping it',
    when: (step) => step.before.is('Stopping') && step.received('stop.ended'),
    holds: (step) =>
      acted(step, 'tellStop') === !step.after.is('Stopping.Resting') || 'nobody is told, or of what has not ended',
  },
  {
    clause: 'U4',
    says: 'after waiting for another command that is stopping a process, "up" tries to stop that process again',
    when: (step) =>
      (step.before.is('Stopping.Resting') && step.received('turn.free')) ||
      (step.elapsed === 'turnPatience' && !step.ignored),
    holds: (step) =>
      (step.started('stop')?.target === step.before.context.targets[0] &&
        step.after.is('Stopping.AskingLast') === !step.received('turn.free')) ||
      'it is not asked again',
  },
  {
    clause: 'U4',
    says: 'a process that could not be stopped is named in the result',
    when: (step) =>
      step.before.is('Stopping') &&
      (step.fact.end === 'survived' ||
        step.fact.end === 'failed' ||
        (step.fact.end === 'held' && step.before.is('Stopping.AskingLast')) ||
        step.received('effect.failed')),
    holds: (step) =>
      (step.from !== 'stop' && step.from !== 'awaitTurn') ||
      !step.received('stop.ended', 'effect.failed') ||
      (step.after.context.end === 'failed' && step.after.context.message.includes(String(step.fact.message))) ||
      'it counts as stopped',
  },
  {
    clause: 'U4',
    says: 'during shutdown, a process that stops cleanly does not change whether "up" ends in success or failure',
    when: (step) => step.before.is('Stopping') && ['stopped', 'absent', 'needed'].includes(String(step.fact.end)),
    holds: (step) => step.after.context.end === step.before.context.end || 'the end is another one',
  },
  {
    clause: 'U5',
    says: '"up" unlocks the workspace after everything was stopped, and then ends',
    when: ({ before, after }) =>
      (after.is('Unlocking') && !before.is('Unlocking')) || (before.is('Unlocking') && after.is('Ended')),
    holds: (step) =>
      step.after.is('Ended')
        ? step.from === 'unlockRoot' || 'it ends with the lock'
        : (step.started('unlockRoot') !== undefined && step.after.context.targets.length === 0) ||
          'something still runs',
  },
];
