/**
 * The delivery daemon: puts together its configuration, its services and the root state machine, and determines the
 * exit code.
 */

import { randomBytes } from 'node:crypto';
import { type Actor, createActor, type InspectionEvent } from 'xstate';
import { readNumbers, variableOf } from './domain/config.ts';
import { KnownServers } from './domain/daemon/known-servers.ts';
import { releaseLimit } from './domain/daemon/lease.ts';
import { parseSpace } from './domain/names.ts';
import type { Exhibit } from './inspector/metrics.ts';
import type { DaemonEnd } from './machines/daemon/daemon.machine.ts';
import type { systemMachine } from './machines/daemon/system.machine.ts';
import { adminHandlers, ProcessProof } from './services/daemon/admin-ops.ts';
import { bindSystem, HOLDER, systemInput } from './services/daemon/bind-daemon.ts';
import { CredentialRenewal } from './services/daemon/credential-renewal.ts';
import { expiriesOf } from './services/daemon/expiries.ts';
import { ServingPeriod } from './services/daemon/period.ts';
import type { Handlers } from './services/daemon/rail-work.ts';
import { roomHandlers } from './services/daemon/room.ts';
import { Start } from './services/daemon/start.ts';
import { Fence, PeriodGate } from './services/fence.ts';
import { StallRecorder, systemClock } from './services/local/clock.ts';
import { processRecord } from './services/local/process-record.ts';
import { guardedJournal } from './services/log/guarded-journal.ts';
import { GatedBroker } from './services/nats/connection/gated-broker.ts';
import { natsDeliveryPorts } from './services/nats/delivery-ports.ts';
import { answerLiveness, type ResponderState } from './services/nats/rails/liveness.ts';
import { type KnownFormat, natsLeaseRows } from './services/nats/rows/lease-rows.ts';
import { type Owed, readOwed } from './services/nats/streams/entries.ts';
import { Sweeper } from './services/nats/system/sweep.ts';
import type { Clock, Journal, SecretStore, Silent, Stoppable } from './services/ports.ts';
import { readerShare } from './services/storage/reader-share.ts';
import { readStoreSize } from './services/storage/store-size.ts';
import { Tally } from './services/tally.ts';
import { writeTimers } from './services/timers/timer-writer.ts';
import type { Unsettled } from './services/writer/fanout-work.ts';

export { Plane3Error } from './domain/errors/catalogue.ts';
export type { StoreIdentity } from './domain/manager/store-proof.ts';
export { type JournalOptions, openJournal } from './services/log.ts';
export type { Clock, Journal, SecretStore };

export interface DaemonOptions {
  readonly space: string;
  readonly root?: string;
  readonly server?: string;
  readonly tls?: { readonly caFile?: string };
  /**
   * Reads credentials from this store instead of the workspace's files. Needs no workspace root and ignores the mesh
   * registry.
   */
  readonly store?: SecretStore;
  /** If another daemon holds the lease, wait for it instead of ending. */
  readonly standby?: boolean;
  readonly journal: Journal;
  /**
   * Identifies this run of the daemon on the lease row. Default: random. A launcher sets it to recognize its own
   * daemon.
   */
  readonly incarnation?: string;
  /** File of the delivery credential, instead of the one in the store. */
  readonly creds?: string;
  /** The number of entries that a member may have pending, in place of the space's quota. */
  readonly quota?: number;
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly clock?: Clock;
  /** Whether to stop on SIGTERM, SIGINT and SIGHUP. Default: true. */
  readonly signals?: boolean;
  /** Receives every XState inspection event of the daemon's actors. */
  readonly inspect?: (event: InspectionEvent) => void;
}

export interface Ended {
  readonly end: DaemonEnd;
  readonly message: string;
  /** 0 if it was asked to stop, otherwise 1. */
  readonly code: 0 | 1;
}

export interface DeliveryDaemon {
  readonly actor: Actor<typeof systemMachine>;
  readonly tally: Tally;
  readonly incarnation: string;
  /** The source of metrics and health checks. */
  readonly exhibit: Exhibit;
  /** Starts the daemon. Resolves when it has ended, for whatever reason. */
  run(): Promise<Ended>;
  /** Asks the daemon to stop, as a signal does. */
  stop(reason?: string): void;
}

/** Ends whose reason was not logged yet; `run` logs it. */
const REFUSALS: ReadonlySet<DaemonEnd> = new Set(['refused', 'lease-refused', 'lease-denied', 'lease-taken']);
const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;

/** @throws Plane3Error if the space or a setting in the environment is invalid; nothing was started then. */
export function createDaemon(options: DaemonOptions): DeliveryDaemon {
  const space = parseSpace(options.space);
  const numbers = readNumbers(options.env ?? process.env);
  const clock = options.clock ?? systemClock;
  const journal = guardedJournal(options.journal);
  const tally = new Tally();
  const fence = new Fence({ clock, fenceMs: numbers.leaseFenceMs });
  const incarnation = options.incarnation ?? randomBytes(12).toString('hex');
  const stalls = new StallRecorder(clock);
  const servers = new KnownServers(() => clock.now().monotonicMs);
  const start = new Start({ ...options, space, numbers, clock });
  const renewal = new CredentialRenewal({ start, space, numbers, clock, journal });
  const isQuotaSet = (options.env ?? process.env)[variableOf('quota')] !== undefined;
  const quota = options.quota ?? (isQuotaSet ? numbers.quota : undefined);
  const proof = new ProcessProof({ space, holder: HOLDER, incarnation });
  const handlers: Handlers = {
    ...adminHandlers({
      proof,
      store: () => start.store,
      own: () => start.keeper.current.claims.name,
      sweeper: () => new Sweeper({ source: start.sweepSource, tally, gate, servers }),
    }),
    ...roomHandlers(() => gated(), space),
    ...renewal.handlers(() => actor.system.get('credential')),
  };
  let period: { serving: ServingPeriod; gate: PeriodGate } | undefined;
  const known: KnownFormat = {};
  let unsettled: Unsettled | undefined;
  let disarm: () => void = () => {};

  const gate = () => (period === undefined ? 'no serving period is open' : period.gate.why());
  const responder = (): ResponderState =>
    period === undefined || !actor.getSnapshot().hasTag('serving') ? 'unbound' : fence.holds() ? 'bound' : 'stale';
  const why = (): string | undefined => actor.system.get('daemon')?.getSnapshot().context.why ?? undefined;
  const gated = (by = gate): GatedBroker => {
    const { connection, inboxPrefix } = start.connections.current;
    return new GatedBroker({ connection, inboxPrefix, gate: by, timeoutMs: numbers.effectTimeoutMs });
  };
  const owed = async (): Promise<Owed | undefined> =>
    period && readOwed({ broker: gated(), space, wallMs: clock.now().wallMs });

  const record = () =>
    start.root === undefined ? undefined : processRecord({ root: start.root, what: 'delivery', space });

  /**
   * Writes the process record only while the lease is held: a daemon that was frozen past its lease must not overwrite
   * the record of its successor.
   */
  const writeRecord = (): boolean => {
    record()?.write(() => fence.holds());
    return fence.holds();
  };

  const openStores = async (): Promise<{ kind: 'open' } | Silent> => {
    closeStores();
    if (!writeRecord()) return { kind: 'silent', why: 'the lease is not certain' };
    const resident = start.connections.current;
    const gate = new PeriodGate({ fence, isConnected: () => resident.isUp() });
    const serving = new ServingPeriod({
      ports: natsDeliveryPorts({
        resident,
        gate: gate.why,
        space,
        incarnation,
        timeoutMs: numbers.effectTimeoutMs,
        journal,
        tally,
      }),
      setting: {
        space,
        writerIdentity: `${HOLDER}/${incarnation}`,
        window: numbers.windowSize,
        readerBytes: readerShare(() => readStoreSize(gated(gate.why), space), clock),
        batchSize: numbers.batchSize,
        inventoryFrom: numbers.inventoryFrom,
        quota,
        format: () => known.format ?? 1,
        clock,
        journal,
        tally,
        handlers,
      },
      tell: (news) => actor.system.get('daemon')?.send(news),
      ...(unsettled === undefined ? {} : { unsettled }),
    });
    period = { serving, gate };
    return serving.open();
  };
  const closeStores = (): void => {
    if (period === undefined) return;
    period.gate.close('this serving period has ended');
    unsettled = period.serving.close();
    period = undefined;
  };

  const actor = createActor(
    bindSystem({
      space,
      numbers,
      journal,
      tally,
      period: () => {
        if (period === undefined) throw new Error('no serving period is open');
        return period.serving;
      },
      lease: {
        clock,
        fence,
        numbers: { ...numbers, releaseMs: releaseLimit(numbers) },
        proof: () => proof.row(start.keeper.current),
        rows: () => {
          const { connection, inboxPrefix } = start.connections.current;
          const gate = () => (start.connections.isUp() ? undefined : 'the connection is down');
          return natsLeaseRows({
            space,
            known,
            broker: new GatedBroker({ connection, inboxPrefix, gate, timeoutMs: numbers.effectTimeoutMs }),
          });
        },
      },
      steps: {
        findRoot: async () => {
          await start.findRoot();
          record()?.begin();
        },
        readCredential: () => start.readCredential(),
        findBroker: () => start.findBroker(),
        reachBroker: () => start.reachBroker(),
        admitObserver: () => start.admitObserver(),
        openEndpoint: () => start.openEndpoint(),
        armSignals: async () => {
          disarm =
            options.signals === false ? () => {} : arm((signal) => actor.send({ type: 'stop.requested', signal }));
        },
        writeRecord: async () => void writeRecord(),
      },
      openStores,
      closeStores,
      leaveRecord: () => record()?.leave(),
      closeAll: async () => {
        stalls.stop();
        await start.close();
      },
      credential: renewal.services,
      timers: {
        clock,
        write: (tell) =>
          writeTimers(
            { space, dial: () => start.dial(), gate, timeoutMs: numbers.effectTimeoutMs, journal, tally },
            tell,
          ),
      },
      hearConnection: (tell) => start.connections.hear(tell),
      answerLiveness: (lost): Stoppable =>
        start.connections.accompany(({ connection }) =>
          answerLiveness({
            connection,
            space,
            instance: incarnation,
            responder: () => ({ responder: responder(), why: why() }),
            lost,
          }),
        ),
      measureOutage: ({ since }) => ({
        elapsedMs: clock.now().monotonicMs - since,
        stalledMs: stalls.stalledSince(since),
      }),
    }),
    {
      input: systemInput({ incarnation, standby: options.standby === true, numbers }),
      ...(options.inspect === undefined ? {} : { inspect: options.inspect }),
    },
  );

  return {
    actor,
    tally,
    incarnation,
    exhibit: {
      counts: () => tally.all(),
      // The lease row and the liveness answer do not cover copying; this does. See docs/decisions/readiness.md.
      ready: () => responder() === 'bound' && period?.serving.fanout.uncopied === 0,
      why,
      alive: () => actor.getSnapshot().status === 'active',
      stalledMs: () => stalls.totalMs,
      owed,
      store: () => period && readStoreSize(gated(), space),
      ranking: (search) => period?.serving.ranking(search),
      expiries: () => expiriesOf(start),
      credentialExpiresAt: () => {
        const exp = period && start.keeper.current.claims.exp;
        return exp && exp * 1_000;
      },
    },
    stop: (reason = 'stop') => {
      if (actor.getSnapshot().status === 'active') actor.send({ type: 'stop.requested', signal: reason });
    },
    run: () =>
      new Promise((resolve, reject) => {
        actor.subscribe({
          error: reject,
          complete: () => {
            disarm();
            record()?.remove();
            const { end, message } = actor.getSnapshot().output ?? { end: 'faulted' as const, message: 'no output' };
            if (REFUSALS.has(end)) journal.tell('daemon.refused', { message });
            journal.tell('daemon.ended', { end, message });
            resolve({ end, message, code: end === 'stopped' ? 0 : 1 });
          },
        });
        actor.start();
      }),
  };
}

function arm(stop: (signal: string) => void): () => void {
  const listeners = SIGNALS.map((signal) => [signal, () => stop(signal)] as const);
  for (const [signal, listener] of listeners) process.on(signal, listener);
  return () => {
    for (const [signal, listener] of listeners) process.off(signal, listener);
  };
}
