/** Implements the effects and actions of the state machines `daemon` and `system`. Those machines decide what runs when. */

import type { InputFrom } from 'xstate';
import { releaseLimit } from '../../domain/daemon/lease.ts';
import type { Numbers } from '../../domain/daemon/numbers.ts';
import type { Outage } from '../../domain/daemon/outage.ts';
import { describeError, Plane3Error } from '../../domain/errors/catalogue.ts';
import { backOff } from '../../domain/pacing.ts';
import {
  type BackstopFact,
  brokerWatchMachine,
  type ConnectionFact,
  type WindowFact,
} from '../../machines/daemon/broker-watch.machine.ts';
import { daemonMachine, type NameFact, type StepFact } from '../../machines/daemon/daemon.machine.ts';
import { systemMachine } from '../../machines/daemon/system.machine.ts';
import { ask, listen } from '../bind-effects.ts';
import { bindJobWatch } from '../job-watch/bind-job-watch.ts';
import type { Silent, Stoppable } from '../ports.ts';
import { bindHandOff, bindReader } from '../reader/bind-reader.ts';
import { bindRegistry } from '../registry/bind-registry.ts';
import { bindTimerWriter, type TimerServices } from '../timers/bind-timers.ts';
import { bindFanout } from '../writer/bind-writer.ts';
import { bindCredential, type CredentialServices } from './bind-credential.ts';
import { bindLease, type LeaseServices } from './bind-lease.ts';
import { bindRails } from './bind-rails.ts';
import type { DeliveryServices } from './period.ts';

/** One step of the daemon's start. If it throws, the daemon does not start. */
type Step = (signal: AbortSignal) => Promise<void>;

export interface DaemonServices extends DeliveryServices {
  readonly lease: LeaseServices;
  readonly steps: {
    readonly findRoot: Step;
    readonly readCredential: Step;
    readonly findBroker: Step;
    readonly reachBroker: Step;
    readonly admitObserver: Step;
    readonly openEndpoint: Step;
    readonly armSignals: Step;
    readonly writeRecord: Step;
  };
  /**
   * Opens the streams and buckets for a new serving period. The result is `silent` if the broker did not answer or denied
   * access, or if the daemon can no longer be sure that it holds the lease.
   */
  openStores(): Promise<{ kind: 'open' } | Silent>;
  closeStores(): void;
  /** Stores the marks and makes the purges that were waiting when the stores were closed. It sends nothing once it is aborted. */
  purgeWaiting(signal: AbortSignal): Promise<void>;
  leaveRecord(): void;
  closeAll(): Promise<void>;
  /** Called with the error of a failed start step. The state machine keeps only the message, not the error object. */
  onRefusal?: ((error: unknown) => void) | undefined;
}

export interface SystemServices extends DaemonServices {
  readonly credential: CredentialServices;
  readonly timers: Pick<TimerServices, 'clock' | 'write'>;
  hearConnection(tell: (news: ConnectionFact) => void): Stoppable;
  /** Answers liveness probes until it is stopped. Calls `lost` if it can no longer answer them. */
  answerLiveness(lost: (why: string) => void): Stoppable;
  /** How long the broker has been unreachable, and how much of that time this process itself was stalled. */
  measureOutage(of: { since: number }): Outage;
  readonly space: string;
}

const step = (work: Step) =>
  ask<StepFact, undefined>(async (_, signal) => {
    try {
      await work(signal);
      return { type: 'step.done' };
    } catch (error) {
      return { type: 'start.refused', ...describeError(error) };
    }
  });

/**
 * Wraps a start step that connects to the broker. If the broker's host name does not resolve, the step reports
 * `name.unresolved` instead of failing the start, so that the state machine can try again.
 */
const dialling = (work: Step, nowMs: () => number) =>
  ask<StepFact | NameFact, undefined>(async (_, signal) => {
    try {
      await work(signal);
      return { type: 'step.done' };
    } catch (error) {
      if (!(error instanceof Plane3Error && error.is('start.nameless')))
        return { type: 'start.refused', ...describeError(error) };
      const { host, reason } = error.facts;
      return {
        type: 'name.unresolved',
        host: String(host),
        reason: String(reason),
        message: error.message,
        at: nowMs(),
      };
    }
  });

function bindDaemon(services: DaemonServices & { space: string }) {
  const { steps, journal, numbers, space, lease } = services;
  const nowMs = () => lease.clock.now().monotonicMs;
  const pauseMs = (nameless: number) => backOff(nameless, numbers.nameRetryMs, numbers.nameRetryLimitMs);
  const reportingErrors =
    (work: Step): Step =>
    async (signal) => {
      try {
        await work(signal);
      } catch (error) {
        services.onRefusal?.(error);
        throw error;
      }
    };
  return daemonMachine.provide({
    actors: {
      findRoot: step(reportingErrors(steps.findRoot)),
      readCredential: step(reportingErrors(steps.readCredential)),
      findBroker: step(reportingErrors(steps.findBroker)),
      reachBroker: dialling(reportingErrors(steps.reachBroker), nowMs),
      admitObserver: step(reportingErrors(steps.admitObserver)),
      openEndpoint: dialling(reportingErrors(steps.openEndpoint), nowMs),
      armSignals: step(reportingErrors(steps.armSignals)),
      writeRecord: step(reportingErrors(steps.writeRecord)),
      openStores: ask(async () => {
        const opened = await services.openStores();
        return opened.kind === 'open' ? { type: 'step.done' } : { type: 'stores.unopened', why: opened.why };
      }),
      purgeWaiting: ask(async (_, signal) => {
        await services.purgeWaiting(signal);
        return { type: 'step.done' };
      }),
      closeAll: ask(async () => {
        await services.closeAll();
        return { type: 'all.closed' };
      }),
      lease: bindLease(services.lease),
      registry: bindRegistry(services),
      fanout: bindFanout(services),
      reader: bindReader(services),
      'hand-off': bindHandOff(services),
      'job-watch': bindJobWatch(services),
      rails: bindRails(services),
    },
    actions: {
      closeStores: () => services.closeStores(),
      leaveRecord: () => services.leaveRecord(),
      tellStopping: (_, { signal }) => journal.tell('daemon.signalled', { signal, space }),
      tellFault: (_, facts) => journal.tell('daemon.fault', { stack: facts.message, ...facts }),
      tellNameless: ({ context }, { host, reason }) =>
        journal.tell('start.nameless', { host, reason, seconds: pauseMs(context.nameless) / 1000 }),
      tellUnopened: (_, facts) => journal.tell('stores.unopened', facts),
      tellWaiting: (_, facts) => journal.tell('lease.waiting', facts),
    },
    delays: {
      // The purges are part of the time for the release, and must leave enough of it.
      purgeLimit: Math.min(numbers.drainMs, releaseLimit(numbers) / 2),
      releaseLimit: releaseLimit(numbers),
      drainLimit: numbers.drainMs,
      dialAgain: ({ context }) => pauseMs(context.nameless),
    },
  });
}

export function bindSystem(services: SystemServices, machine = systemMachine) {
  const { journal } = services;
  const measure = <Fact extends WindowFact | BackstopFact>(type: Fact['type']) =>
    ask<Fact, { since: number }>(async (of) => ({ type, ...services.measureOutage(of) }) as Fact);
  return machine.provide({
    actors: {
      daemon: bindDaemon(services),
      brokerWatch: brokerWatchMachine.provide({
        actors: {
          measureForWindow: measure<WindowFact>('window.measured'),
          measureForBackstop: measure<BackstopFact>('backstop.measured'),
        },
      }),
      credential: bindCredential(services.credential),
      timerWriter: bindTimerWriter({ ...services, ...services.timers }),
      hearConnection: listen((tell) => services.hearConnection(tell)),
      answerLiveness: listen((tell) => services.answerLiveness((why) => tell({ type: 'liveness.lost', why }))),
    },
    actions: {
      tellGone: (_, { type }) => journal.tell(type),
      tellStarted: () => journal.tell('daemon.started'),
      tellQuiesced: (_, facts) => journal.tell('daemon.quiesced', facts),
      tellLivenessLost: (_, facts) => journal.tell('liveness.lost', facts),
      tellTimersLost: (_, { why }) => journal.tell('timers.down', { why, nextTry: 'the next start' }),
    },
  });
}

/** The principal name that every delivery daemon uses for its connection, and writes into the lease row as the holder. */
export const HOLDER = 'local.delivery';

/** The input of the daemon's root state machine: its identity, limits and timeouts. */
export const systemInput = (of: {
  incarnation: string;
  standby: boolean;
  numbers: Numbers;
}): InputFrom<typeof systemMachine> => {
  const { incarnation, standby, numbers } = of;
  return {
    daemon: {
      nameWaitMs: numbers.nameWaitMs,
      lease: { holder: HOLDER, incarnation, standby },
      reader: {
        laneLimit: numbers.laneLimit,
        workLimit: numbers.placingLimit,
        scan: { room: numbers.inventoryRoom },
        lane: { retries: numbers.giveUpRetries, backOffMs: numbers.backOffMs, backOffLimitMs: numbers.backOffLimitMs },
      },
    },
    brokerWatch: { connection: 1, windowMs: numbers.brokerGoneMs, backstopMs: numbers.brokerGoneBackstopMs },
    credential: { connection: 1, backstopMs: numbers.brokerGoneBackstopMs },
  };
};
