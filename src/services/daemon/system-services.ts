/** Assembles the daemon's parts into the services that its machines call. */
import { releaseLimit } from '../../domain/daemon/lease.ts';
import type { Fence } from '../fence.ts';
import type { StallRecorder } from '../local/processes/clock.ts';
import { answerLiveness } from '../nats/rails/liveness.ts';
import { natsLeaseRows } from '../nats/rows/lease-rows.ts';
import type { ProcessHandlers } from '../requests/period-parts.ts';
import { writeTimers } from '../timers/timer-writer.ts';
import type { ProcessProof } from './admin-ops.ts';
import type { SystemServices } from './bind-daemon.ts';
import type { CredentialRenewal } from './credential-renewal.ts';
import type { DaemonRecord } from './daemon-record.ts';
import type { Readiness } from './readiness.ts';
import type { ServingPeriods } from './serving-periods.ts';
import type { ResolvedDaemonOptions } from './setting.ts';
import type { Start } from './start.ts';
import type { StopSignals } from './stop-signals.ts';

export interface DaemonParts extends ResolvedDaemonOptions {
  readonly start: Start;
  readonly fence: Fence;
  readonly record: DaemonRecord;
  readonly periods: ServingPeriods;
  readonly renewal: CredentialRenewal;
  readonly proof: ProcessProof;
  readonly handlers: ProcessHandlers;
  readonly readiness: Readiness;
  readonly stalls: StallRecorder;
  /** Undefined if the program that embeds the daemon handles signals itself. */
  readonly signals: StopSignals | undefined;
}

export function systemServices(parts: DaemonParts): SystemServices {
  const { space, incarnation, numbers, clock, journal, tally } = parts;
  const { start, fence, record, periods, renewal, proof, handlers, readiness, stalls, signals } = parts;
  const whileConnected = (): string | undefined => (start.connections.isUp() ? undefined : 'the connection is down');
  const known = { isFormatKnown: false };
  const timers = { space, dial: () => start.dial(), gate: periods.gate, timeoutMs: numbers.effectTimeoutMs };
  return {
    space,
    numbers,
    journal,
    tally,
    period: () => {
      if (periods.current === undefined) throw new Error('no serving period is open');
      return periods.current;
    },
    lease: {
      clock,
      fence,
      numbers: { ...numbers, releaseMs: releaseLimit(numbers) },
      proof: () => proof.row(start.keeper.current),
      rows: () => natsLeaseRows({ space, known, broker: periods.broker(whileConnected) }),
    },
    steps: {
      findRoot: async () => {
        await start.findRoot();
        record.begin();
      },
      readCredential: () => start.readCredential(),
      findBroker: () => start.findBroker(),
      reachBroker: () => start.reachBroker(),
      admitObserver: () => start.admitObserver(),
      openEndpoint: () => start.openEndpoint(),
      armSignals: async () => signals?.arm(),
      writeRecord: async () => record.write(),
    },
    openStores: () => periods.open(handlers),
    closeStores: () => periods.close(),
    purgeWaiting: (signal) => periods.purgeWaiting(signal),
    leaveRecord: record.leave,
    closeAll: async () => {
      stalls.stop();
      await start.close();
    },
    credential: renewal.services,
    timers: { clock, write: (tell) => writeTimers({ ...timers, journal, tally }, tell) },
    hearConnection: (tell) => start.connections.hear(tell),
    answerLiveness: (lost) =>
      start.connections.accompany(({ connection }) =>
        answerLiveness({
          connection,
          space,
          instance: incarnation,
          responder: () => ({ responder: readiness.responder(), why: readiness.why() }),
          lost,
        }),
      ),
    measureOutage: ({ since }) => ({
      elapsedMs: clock.now().monotonicMs - since,
      stalledMs: stalls.stalledSince(since),
    }),
  };
}
