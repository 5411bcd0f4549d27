import type { ContextFrom } from 'xstate';
import type { stopMachine } from '../../../src/machines/launcher/stop.machine.ts';
import type { Invariant } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type StopStep = Step<ContextFrom<typeof stopMachine>>;

const signals = ['terminate', 'kill'] as const;
const signalled = (step: StopStep) => signals.find((id) => step.started(id) !== undefined);
const acts = (step: StopStep) =>
  [...signals, 'mark', 'findProcess', 'removeTraces'].some((id) => step.started(id) !== undefined);

export const invariants: readonly Invariant<ContextFrom<typeof stopMachine>>[] = [
  {
    clause: 'S1',
    says: 'stopping a process begins with taking the lock that allows only one stop at a time',
    when: ({ before }) => !before.begun,
    holds: (step) => (step.started('reserve') !== undefined && !acts(step)) || 'it begins with something else',
  },
  {
    clause: 'S1',
    says: "if another command holds the stop lock, the process is left alone and the result names that command's pid",
    when: (step) => step.received('reservation.held'),
    holds: (step) =>
      (step.after.is('Ended') &&
        !acts(step) &&
        step.after.context.end === 'held' &&
        step.after.context.pid === step.fact.pid &&
        step.after.context.message.includes(String(step.fact.pid))) ||
      'a second stop goes on',
  },
  {
    clause: 'S1',
    says: "a stop command that did not get the stop lock does not release another command's lock",
    when: ({ before, after }) => before.is('Reserving') && after.is('Ended'),
    holds: (step) => step.started('release') === undefined || "somebody else's reservation would go",
  },
  {
    clause: 'S1',
    says: 'the stop lock is always released, whatever the result',
    when: ({ before, after }) => before.is('Reserved') && !after.is('Reserved'),
    holds: (step) => step.started('release') !== undefined || 'the reservation stays',
  },
  {
    clause: 'S1',
    says: 'a stop ends only after it has released the stop lock, or has failed to release it',
    when: ({ before, after }) => before.is('Leaving') && !after.is('Leaving'),
    holds: (step) =>
      (step.after.is('Ended') && step.from === 'release' && step.received('reservation.released', 'effect.failed')) ||
      `it ends by ${step.fact.type}`,
  },
  {
    clause: 'S1',
    says: "if taking the stop lock fails, the stop fails with the error's message",
    when: (step) => step.before.is('Reserving') && step.received('effect.failed'),
    holds: ({ after, fact }) =>
      (after.is('Ended') && after.context.end === 'failed' && after.context.message === fact.message) ||
      'it is not told',
  },
  {
    clause: 'down',
    says: 'a process that other running processes need is not stopped, and they are named in the result',
    when: (step) => step.received('dependants.running'),
    holds: (step) =>
      (!acts(step) && step.after.context.end === 'needed' && step.after.context.message === step.fact.names) ||
      'it goes on',
  },
  {
    clause: 'S6',
    says: 'a process is flagged "do not restart" before the stop looks for it, so that its supervisor does not bring it back',
    when: (step) => step.started('findProcess') !== undefined && step.before.is('Reserved.Marking'),
    holds: (step) => step.received('target.marked') || 'whoever starts it again would not see it',
  },
  {
    clause: 'S6',
    says: 'if no other process needs the one to be stopped, the first step is to write its do-not-restart mark',
    when: (step) => step.before.is('Reserved.Checking') && step.received('dependants.none'),
    holds: (step) => (step.started('mark') !== undefined && !step.after.is('Reserved.Looking')) || 'it is not marked',
  },
  {
    clause: 'S6',
    says: 'after a signalled process has died, the stop searches again for processes that still have to be stopped',
    when: (step) =>
      step.received('process.gone') &&
      (step.from !== undefined || step.before.is('Reserved.Waiting') || step.before.is('Reserved.Confirming')),
    holds: (step) => step.started('findProcess') !== undefined || 'another one may run',
  },
  {
    clause: 'S6',
    says: "a stopped process's files are cleaned up only after a search finds no such process running",
    when: (step) => step.started('removeTraces') !== undefined,
    holds: (step) => step.received('process.none') || `it is over by ${step.fact.type}`,
  },
  {
    clause: 'S6',
    says: 'a process that is found gets SIGTERM first',
    when: (step) => step.received('process.found'),
    holds: (step) =>
      (step.started('terminate')?.pid === step.fact.pid && step.started('kill') === undefined) || 'it is not asked',
  },
  {
    clause: 'S2',
    says: 'a stop signals the process that it found, by pid and start time, so that a reused pid is not hit',
    when: (step) => signalled(step) !== undefined,
    holds: (step) => {
      const { pid, start } = step.after.context;
      const given = step.started(signalled(step) ?? 'kill');
      if (step.received('process.found') && (pid !== step.fact.pid || start !== step.fact.start))
        return 'to another one';
      return (given?.pid === pid && given.start === start && pid !== 0) || 'to another one';
    },
  },
  {
    clause: 'S2',
    says: 'SIGKILL is sent only after the grace period, and is logged',
    when: (step) => step.started('kill') !== undefined,
    holds: (step) =>
      (step.elapsed === 'stopGrace' &&
        step.before.is('Reserved.Waiting') &&
        step.effects.some((effect) => effect.kind === 'act' && effect.action === 'tellKilling')) ||
      'it comes too early, or in silence',
  },
  {
    clause: 'S2',
    says: 'after each SIGTERM or SIGKILL, the stop waits for the process to die, with a time limit',
    when: (step) => step.received('signal.sent') && !step.ignored,
    holds: (step) =>
      (step.started('awaitDeath')?.pid === step.after.context.pid &&
        step.armed(step.before.is('Reserved.Terminating') ? 'stopGrace' : 'stopConfirm')) ||
      'nobody watches',
  },
  {
    clause: 'S2',
    says: 'if the system does not permit signalling the process, the stop fails with the reason',
    when: (step) => step.received('signal.denied') && !step.ignored,
    holds: ({ after, fact }) =>
      (after.is('Leaving') && after.context.end === 'failed' && after.context.message === fact.message) ||
      'it is not told',
  },
  {
    clause: 'S3',
    says: "the process's credential is removed only once the process is confirmed dead",
    when: (step) => step.started('removeTraces') !== undefined,
    holds: (step) => {
      const wasFound = step.before.context.pid !== 0;
      const { record } = step.fact as unknown as { record: string };
      const right = record === 'dead' || (record === 'absent' && wasFound);
      return step.started('removeTraces')?.confirmed === right || 'the credential of a living daemon may go';
    },
  },
  {
    clause: 'S3',
    says: 'a process that survives SIGKILL is reported, and none of its files is removed',
    when: (step) => step.elapsed === 'stopConfirm' && !step.ignored,
    holds: (step) =>
      (step.after.is('Leaving') &&
        step.after.context.end === 'survived' &&
        step.started('removeTraces') === undefined &&
        step.after.context.pid !== 0) ||
      'it counts as stopped',
  },
  {
    clause: 'S4',
    says: 'if no process is found, no signal is sent, and the process record is removed',
    when: (step) => step.received('process.none'),
    holds: (step) =>
      (signalled(step) === undefined &&
        step.after.is('Reserved.Cleaning') &&
        step.after.context.end === (step.before.context.pid === 0 ? 'absent' : 'stopped')) ||
      'it is not cleared',
  },
  {
    clause: 'S6',
    says: "an unexpected error while a process is being stopped makes the stop fail with the error's message",
    when: (step) => step.before.is('Reserved') && step.received('effect.failed'),
    holds: ({ after, fact }) =>
      (after.is('Leaving') && after.context.end === 'failed' && after.context.message === fact.message) ||
      'it goes on as if nothing were',
  },
];
