/** Binds the machines of `cotal up` and `cotal down`: the launcher, its child processes, and the shared stop. */

import type { Numbers } from '../domain/daemon/numbers.ts';
import { describeError, Plane3Error } from '../domain/errors/catalogue.ts';
import type { RecordedIdentity, RecordedProcess } from '../domain/launcher/process-record.ts';
import {
  type ChildName,
  childMachine,
  type ExitFact,
  type ExplainFact,
  type ProofFact,
  type SpawnFact,
} from '../machines/launcher/child.machine.ts';
import {
  type BrokerExit,
  type ChildStatus,
  type LockFact,
  launcherMachine,
  type StartFact,
  type StepFact,
} from '../machines/launcher/launcher.machine.ts';
import {
  type FindFact,
  type ReserveFact,
  type SignalFact,
  type StopInput,
  stopMachine,
  type TurnFact,
} from '../machines/launcher/stop.machine.ts';
import { ask, listen } from '../services/bind-effects.ts';
import type { Journal, Stoppable } from '../services/ports.ts';

/** What a stop does to one target. Steps that nothing may interrupt are synchronous. */
export interface StopServices {
  readonly journal: Journal;
  readonly numbers: Pick<Numbers, 'stopGraceMs' | 'stopConfirmMs'>;
  reserve(target: RecordedProcess): ReserveFact;
  release(target: RecordedProcess): void;
  /** Calls `tell` once, when nobody holds the reservation of the target. */
  awaitTurn(target: RecordedProcess, tell: () => void): Stoppable;
  /** Names of the running processes that need the target. */
  dependantsOf(target: RecordedProcess): string[];
  mark(target: RecordedProcess): void;
  find(target: RecordedProcess): FindFact;
  signal(process: RecordedIdentity, signal: 'SIGTERM' | 'SIGKILL'): SignalFact;
  awaitDeath(process: RecordedIdentity, tell: () => void): Stoppable;
  removeTraces(of: { target: RecordedProcess; confirmed: boolean }): void;
}

export function bindStop({ journal, numbers, ...stop }: StopServices) {
  const signal = (name: 'SIGTERM' | 'SIGKILL') =>
    ask<SignalFact, RecordedIdentity>(async (process) => stop.signal(process, name));
  return stopMachine.provide({
    actors: {
      reserve: ask(async ({ target }) => stop.reserve(target)),
      checkDependants: ask(async ({ target }) => {
        const names = stop.dependantsOf(target);
        return names.length === 0
          ? { type: 'dependants.none' }
          : { type: 'dependants.running', names: names.join(', ') };
      }),
      mark: ask(async ({ target }) => {
        stop.mark(target);
        return { type: 'target.marked' };
      }),
      findProcess: ask(async ({ target }) => stop.find(target)),
      terminate: signal('SIGTERM'),
      kill: signal('SIGKILL'),
      awaitDeath: listen((tell, process) => stop.awaitDeath(process, () => tell({ type: 'process.gone' }))),
      removeTraces: ask(async (of) => {
        stop.removeTraces(of);
        return { type: 'traces.removed' };
      }),
      release: ask(async ({ target }) => {
        stop.release(target);
        return { type: 'reservation.released' };
      }),
    },
    actions: {
      tellKilling: (_, { target, pid }) =>
        journal.tell('stop.killing', { target, pid, seconds: numbers.stopGraceMs / 1000 }),
    },
    delays: { stopGrace: numbers.stopGraceMs, stopConfirm: numbers.stopConfirmMs },
  });
}

/** Waits for another stop of the same target: until its reservation is free, but no longer than a stop can take. */
const bindTurn = (stop: StopServices) => ({
  awaitTurn: listen<TurnFact, StopInput>((tell, { target }) =>
    stop.awaitTurn(target, () => tell({ type: 'turn.free' })),
  ),
  turnPatience: stop.numbers.stopGraceMs + stop.numbers.stopConfirmMs,
});

/** A process that `up` keeps running. */
export interface ChildServices {
  readonly journal: Journal;
  /** How long the process may take until it serves. */
  patienceMs(name: ChildName): number;
  /** The pid of a process that can be adopted. */
  running(name: ChildName): Promise<number | undefined>;
  spawn(name: ChildName, signal: AbortSignal): Promise<SpawnFact>;
  watch(of: { name: ChildName; pid: number }, tell: (exit: ExitFact) => void): Stoppable;
  prove(of: { name: ChildName; pid: number }, tell: (proof: ProofFact) => void): Stoppable;
  explain(of: {
    name: ChildName;
    pid: number;
    code: number | null;
    signal: string | null;
  }): Promise<Omit<ExplainFact, 'type'>>;
}

function bindChild({ journal, ...child }: ChildServices, stop: StopServices) {
  const { awaitTurn, turnPatience } = bindTurn(stop);
  return childMachine.provide({
    actors: {
      lookForProcess: ask(async ({ name }) => {
        const pid = await child.running(name);
        return pid === undefined ? { type: 'process.absent' } : { type: 'process.running', pid };
      }),
      spawnProcess: ask(async ({ name }, signal) => {
        try {
          return await child.spawn(name, signal);
        } catch (error) {
          return { type: 'spawn.refused', reason: describeError(error).message };
        }
      }),
      watchProcess: listen((tell, who) => child.watch(who, tell)),
      proveServing: listen((tell, who) => child.prove(who, tell)),
      explainExit: ask(async (exit) => ({
        type: 'exit.explained',
        ...(await child.explain(exit)),
      })),
      stop: bindStop(stop),
      awaitTurn,
    },
    actions: {
      tellRestarting: ({ context }, { cause }) =>
        journal.tell(context.name === 'delivery' ? 'up.restarting' : 'up.manager-restarting', { cause }),
      tellAgain: (_, { name }) => journal.tell(name === 'delivery' ? 'up.running-again' : 'up.manager-again'),
      tellRetry: ({ context }, { reason, waitMs }) =>
        journal.tell(context.name === 'delivery' ? 'up.restart-failed' : 'up.manager-restart-failed', {
          reason,
          seconds: Math.ceil(waitMs / 1000),
        }),
    },
    delays: { turnPatience, patience: ({ context }) => child.patienceMs(context.name) },
  });
}

type Step = (signal: AbortSignal) => Promise<void>;

export interface LauncherServices {
  readonly journal: Journal;
  readonly children: ChildServices;
  readonly stop: StopServices;
  readonly numbers: Pick<Numbers, 'restartWaitMs'>;
  lock(): LockFact;
  /** Calls `tell` once, when no other container has the workspace. */
  awaitRoot(tell: () => void): Stoppable;
  unlock(): void;
  readonly plan: Step;
  findBroker(): Promise<{ pid: number } | undefined>;
  startBroker(signal: AbortSignal): Promise<StartFact>;
  watchBroker(of: { pid: number }, tell: (exit: BrokerExit) => void): Stoppable;
  readonly provision: Step;
  readonly prepareCredentials: Step;
  readonly recordMesh: Step;
  /** Reports the result of `up`, once the state of every child is known. */
  tellUp(standing: Readonly<Partial<Record<ChildName, ChildStatus>>>): void;
  /** Path of a child's log, for warnings about the child. */
  logOf(name: ChildName): string;
}

const refused = (error: unknown) => ({
  type: 'up.refused' as const,
  ...describeError(error),
  help: error instanceof Plane3Error ? error.help : '',
});

const step = (work: Step) =>
  ask<StepFact, undefined>(async (_, signal) => {
    try {
      await work(signal);
      return { type: 'step.done' };
    } catch (error) {
      return refused(error);
    }
  });

export function bindLauncher(services: LauncherServices) {
  const { journal, children, stop, numbers } = services;
  const { awaitTurn, turnPatience } = bindTurn(stop);
  return launcherMachine.provide({
    actors: {
      lockRoot: ask(async () => services.lock()),
      awaitRoot: listen((tell) => services.awaitRoot(() => tell({ type: 'lock.freed' }))),
      plan: step(services.plan),
      findBroker: ask(async () => {
        try {
          const found = await services.findBroker();
          return found === undefined ? { type: 'broker.absent' } : { type: 'broker.running', ...found };
        } catch (error) {
          return refused(error);
        }
      }),
      startBroker: ask(async (_, signal) => {
        try {
          return await services.startBroker(signal);
        } catch (error) {
          return refused(error);
        }
      }),
      provision: step(services.provision),
      prepareCredentials: step(services.prepareCredentials),
      recordMesh: step(services.recordMesh),
      watchBroker: listen((tell, of) => services.watchBroker(of, tell)),
      child: bindChild(children, stop),
      stop: bindStop(stop),
      awaitTurn,
      unlockRoot: ask(async () => {
        services.unlock();
        return { type: 'lock.released' };
      }),
    },
    actions: {
      tellUp: (_, { standing }) => services.tellUp(standing),
      tellStandingBy: (_, { host }) => journal.tell('up.standing-by', { host }),
      tellUnbound: (_, { name, pid }) => journal.tell(`up.${name}-unbound`, { pid, log: services.logOf(name) }),
      tellLeft: (_, { name, pid, reason }) => journal.tell('up.child-left', { name, pid, reason }),
      tellChildStopped: (_, { name, cause }) => journal.tell('up.child-stopped', { name, cause }),
      tellBrokerExited: ({ context }, { cause }) => {
        if (context.brokerPid !== 0) journal.tell('up.broker-exited', { cause });
      },
      tellStopping: (_, { signal }) => journal.tell('up.signalled', { signal }),
      tellStop: (_, { target, end, pid, message }) => journal.tell('up.stopped', { target, end, pid, message }),
    },
    // The lease row of the dead process has to expire before its replacement can start to serve.
    delays: { turnPatience, relaunchPatience: numbers.restartWaitMs + children.patienceMs('manager') },
  });
}
