/** The manager process: connects the manager machine to the workspace's keys and store, and to the broker. */

import { randomBytes } from 'node:crypto';
import { type Actor, type AnyActorRef, createActor } from 'xstate';
import { inboxPrefix } from '../domain/auth/permissions.ts';
import { readManagerNumbers } from '../domain/config.ts';
import { messageOf } from '../domain/errors/catalogue.ts';
import type { Expiry } from '../domain/inspector/metrics.ts';
import { parseSpace } from '../domain/names.ts';
import { type ManagerEnd, managerMachine } from '../machines/manager/manager.machine.ts';
import { ask, type Inspect, listen } from '../services/bind-effects.ts';
import { bindLease } from '../services/daemon/bind-lease.ts';
import { onceResolved } from '../services/daemon/bind-name-wait.ts';
import { credentialExpiry } from '../services/daemon/expiries.ts';
import { Fence } from '../services/fence.ts';
import { keepCertificateValid } from '../services/keys/bind-certificate.ts';
import { KEPT_IDENTITIES, managerIdentity } from '../services/local/keys/manager-identity.ts';
import { systemClock } from '../services/local/processes/clock.ts';
import { processRecord } from '../services/local/processes/process-record.ts';
import { guardedJournal } from '../services/log/guarded-journal.ts';
import { watchOf } from '../services/nats/connection/connection-watch.ts';
import { unresolvedName, whyOf } from '../services/nats/connection/driver-errors.ts';
import { GatedBroker } from '../services/nats/connection/gated-broker.ts';
import { natsLeaseRows } from '../services/nats/rows/lease-rows.ts';
import type { Journal, WritableStore } from '../services/ports.ts';
import type { Intake } from '../services/storage/store-size.ts';
import { bindGateRepair, bindRegistration } from './bind-gate.ts';
import { bindStoreProof } from './bind-rail.ts';
import { bindRenewal } from './bind-renewal.ts';
import { bindResumption } from './bind-resumption.ts';
import { bindStoreLimit } from './bind-store-limit.ts';
import { clearingBounds, proofInput, railBounds, registrationInput } from './handshakes.ts';
import { KeptIdentities } from './kept-identities.ts';
import { serveManagerRail } from './manager-rail.ts';
import { type AgentWork, agentWork, managerHandlers } from './manager-work.ts';
import { standingCredentials } from './standing.ts';
import { asChildren, bindTasks } from './tasks.ts';
import { supplyOwnDaemon } from './waiting-daemon.ts';
import { openWorkstation } from './workstation.ts';

export const MANAGER_ENDPOINT = 'manager';

export interface ManagerOptions {
  readonly root: string;
  readonly space: string;
  readonly url: string;
  readonly tls?: { readonly caFile?: string };
  readonly journal: Journal;
  /** Identifies this run of the manager on the lease row. */
  readonly incarnation?: string | undefined;
  /** If another manager holds the lease, wait for it instead of ending. */
  readonly standby?: boolean;
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** The store that the daemon reads. Default: the workspace's files. */
  readonly store?: WritableStore | undefined;
  /** Stops waiting for the broker's host name to resolve; the opening then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Receives every XState inspection event of the manager's actors. */
  readonly inspect?: Inspect | undefined;
  /** The actor in whose system the manager runs. Default: it is a root. */
  readonly parent?: AnyActorRef;
}

export interface ManagerEnded {
  readonly end: ManagerEnd;
  readonly message: string;
  readonly code: 0 | 1 | 2;
}

export interface ManagerProcess {
  readonly actor: Actor<typeof managerMachine>;
  readonly agents: AgentWork;
  /** From when it finds the lease held by another manager until it serves, while it is connected. */
  standsBy(): boolean;
  onConnection(changed: () => void): void;
  /** Of its own credentials. */
  expiries(): Expiry[];
  /** As it last measured the store; undefined unless it serves. */
  intake(): Intake | undefined;
  run(): Promise<ManagerEnded>;
  stop(signal: string): void;
}

/**
 * @throws Plane3Error if a setting is invalid or keys are missing, the client's error if the broker cannot be
 *   reached. Nothing was started then.
 */
export async function openManagerProcess(options: ManagerOptions): Promise<ManagerProcess> {
  const { root } = options;
  const space = parseSpace(options.space);
  const journal = guardedJournal(options.journal, space);
  const numbers = readManagerNumbers(options.env ?? process.env);
  const clock = systemClock;
  const incarnation = options.incarnation ?? randomBytes(12).toString('hex');
  const identity = await managerIdentity({ root, space });
  const { url, tls, inspect, parent } = options;
  const record = processRecord({ root, what: 'manager', space });
  record.begin();
  let certificate: { stop(): void } | undefined;
  const release = (): void => {
    certificate?.stop();
    record.remove();
  };
  const opened = onceResolved(
    async () => {
      const { store, signal } = options;
      certificate ??= tls && (await keepCertificateValid({ root, url, journal, inspect, signal }));
      const station = await openWorkstation({
        root,
        space,
        url,
        numbers,
        clock,
        inspect,
        journal,
        ...(tls && { tls }),
        ...(store && { store }),
      });
      // After a stop during the dial, nobody waits for this station.
      if (signal?.aborted) await station.close();
      return station;
    },
    {
      clock,
      numbers,
      inspect,
      unresolved: unresolvedName,
      tell: (facts) => journal.tell('manager.nameless', facts),
      ...(options.signal === undefined ? {} : { signal: options.signal }),
    },
  );
  opened.catch(release);
  const station = await opened;
  const { ports, keys, store } = station;
  const family = { endpoint: MANAGER_ENDPOINT, instance: identity.instance };
  const fence = new Fence({ clock, fenceMs: numbers.leaseFenceMs });
  let processEpoch = 0;
  let isStandby = false;

  const kept = new KeptIdentities({ root, space, identity, family, station, numbers });

  const tasks = { space, family, lifecycleUid: identity.lifecycleUid, keys, ports, serves: true };
  const work = {
    ...tasks,
    root,
    incarnation,
    goals: () => kept.get('goal_writer')?.connection ?? station.connection,
    journal,
    processEpoch: () => processEpoch,
    mayRenew: (): boolean => actor.getSnapshot().context.mayRenew,
    start: asChildren(() => actor),
  };
  const handlers = managerHandlers(work);
  // A standby has no `goal_writer`, and every registration revokes that identity.
  const agents = agentWork({ ...work, goals: () => station.connection });
  const standing = standingCredentials({ keys, space, store });

  const hasOwnStore = options.store !== undefined;
  const supply = supplyOwnDaemon({
    ...{ root, space, journal, ...standing },
    hasOwnStore,
    isWanted: () => (actor.getSnapshot().hasTag('serving') ? !work.mayRenew() : hasOwnStore && isStandby),
  });
  const gate = () => (fence.holds() ? undefined : 'the lease fence does not hold');
  const storeLimit = bindStoreLimit({ station, journal, gate });

  const machine = managerMachine.provide({
    actors: {
      lease: bindLease({
        clock,
        fence,
        numbers: { ...numbers, standbyProbeMs: 1_000, releaseMs: numbers.drainMs },
        proof: () => ({ proofKey: '', proofAttestation: '' }),
        rows: () => {
          const { connection } = station;
          const gate = () => (watchOf(station.connection).isUp() ? undefined : 'the connection is down');
          const prefix = inboxPrefix(station.credential().publicKey);
          const broker = new GatedBroker({ connection, inboxPrefix: prefix, gate, timeoutMs: numbers.effectTimeoutMs });
          return natsLeaseRows({ broker, space, whose: 'manager' });
        },
      }),
      storeProof: bindStoreProof({
        ...ports,
        store,
        onWait: (ms) => journal.tell('manager.awaiting-daemon', { seconds: ms / 1_000 }),
      }),
      gateRepair: bindGateRepair(ports),
      registration: bindRegistration(ports),
      renewal: bindRenewal({
        ...ports,
        holder: ports.principal,
        journal,
        ...standing,
      }),
      storeLimit: storeLimit.machine,
      resumption: bindResumption({
        connection: station.connection,
        space,
        agents,
        journal,
        isRetiring: (principal): boolean =>
          actor.getSnapshot().context.tasks.some((id) => id.startsWith(`retirement.${principal}.`)),
      }),
      ...bindTasks(tasks),
      openServices: ask(async (registered, signal) => {
        processEpoch = registered.processEpoch;
        try {
          await kept.open();
          // A manager that was frozen past its lease must not overwrite the record of its successor.
          record.write(() => fence.holds() && !signal.aborted);
          return { type: 'services.open' };
        } catch (error) {
          return { type: 'services.refused', reason: messageOf(error) };
        } finally {
          // A stop during the opening has closed only the connections that were open by then.
          if (signal.aborted) await kept.close();
        }
      }),
      serveRail: listen((tell) => {
        const serve = kept.get('serve');
        if (serve === undefined) throw new Error('the serve identity is not connected');
        return serveManagerRail({
          connection: serve.connection,
          space,
          handlers,
          holds: () => fence.holds(),
          journal,
          bound: () => tell({ type: 'rail.bound' }),
          lost: (why) => tell({ type: 'rail.lost', why }),
        });
      }),
      closeServices: ask(async () => {
        record.leave();
        await Promise.all([kept.close(), storeLimit.close()]);
        return { type: 'services.closed' };
      }),
      leaveBroker: ask(async () => {
        await station.close();
        return { type: 'broker.left' };
      }),
    },
    actions: {
      tellProof: (_, { end, message }) => {
        journal.tell('manager.proof', { end, message });
        if (end !== 'matched') journal.tell('manager.not-owner', { message });
      },
      tellRepair: (_, { end }) => {
        if (end === 'repaired' || end === 'completed') journal.tell('manager.repaired', { end });
      },
      tellRegistered: (_, { processEpoch: epoch, holders, requests }) =>
        journal.tell('manager.registered', { processEpoch: epoch, holders, requests }),
      tellWaiting: (_, { holder }) => {
        isStandby = true;
        journal.tell('manager.waiting', { holder });
      },
      tellServing: () => {
        isStandby = false;
        journal.tell('manager.serving', { space });
      },
      tellDoubt: (_, { why }) => journal.tell('manager.doubt', { why }),
      tellStopping: (_, { signal }) => journal.tell('manager.signalled', { signal, space }),
    },
    delays: { drain: numbers.drainMs },
  });
  const repair = { ...family, ...clearingBounds(ports) };
  const actor: ManagerProcess['actor'] = createActor(machine, {
    ...(inspect && { inspect }),
    ...(parent && { id: 'manager', parent }),
    input: {
      lease: { holder: ports.principal, incarnation, standby: options.standby === true },
      proof: proofInput(ports),
      repair,
      registration: registrationInput(ports, { ...family, incarnation }),
      renewal: { ...railBounds(ports, numbers.commandWaitMs), retryMs: numbers.renewalRetryMs },
    },
  });
  // The client gives up a connection if the broker refuses its credential several times in a row.
  // Without this connection the lease can never be held again.
  void station.connection.closed().then((error) => {
    if (!actor.getSnapshot().matches({ Running: 'Up' })) return;
    const message = error instanceof Error ? whyOf(error) : 'it was closed';
    actor.send({ type: 'effect.failed', effect: 'the connection to the broker', message });
  });
  return {
    actor,
    agents,
    standsBy: () => isStandby && watchOf(station.connection).isUp() && actor.getSnapshot().matches({ Running: 'Up' }),
    onConnection: (changed) => void watchOf(station.connection).hear({ lost: changed, reconnected: changed }),
    intake: () => (actor.getSnapshot().hasTag('serving') ? storeLimit.intake() : undefined),
    expiries: () => [
      ...credentialExpiry('manager', station.credential()),
      ...KEPT_IDENTITIES.flatMap((name) => credentialExpiry(name, kept.get(name)?.presents.credential)),
    ],
    stop: (signal) => {
      if (actor.getSnapshot().status === 'active') actor.send({ type: 'stop.requested', signal });
    },
    run: () =>
      new Promise((resolve, reject) => {
        actor.subscribe({
          error: reject,
          complete: () => {
            void supply.stop();
            const { end, message } = actor.getSnapshot().output ?? { end: 'faulted' as const, message: 'no output' };
            if (end !== 'stopped') journal.tell('manager.refused', { message });
            journal.tell('manager.ended', { end, message });
            const code = end === 'stopped' ? 0 : end === 'repair-refused' ? 2 : 1;
            void station.close().finally(() => {
              release();
              resolve({ end, message, code });
            });
          },
        });
        actor.start();
      }),
  };
}
