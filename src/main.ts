/**
 * The delivery daemon, as a tree of actors:
 *
 *   system                starts the daemon, and ends with it
 *   ├─ broker-watch       decides when the broker is gone
 *   ├─ credential         renews the daemon's credential
 *   ├─ daemon             orders the start, the service and the stop
 *   │  ├─ lease           lets only one daemon serve a space
 *   │  ├─ registry        runs joins and leaves
 *   │  │  └─ membership   one for each join or leave in progress
 *   │  ├─ fanout          the writer: turns each post into an entry for each member
 *   │  ├─ reader          finds what is pending, and runs lanes
 *   │  │  ├─ scan         reads the stores once for many lanes
 *   │  │  └─ lane         one for each member whose state or backlog has to be read from the store
 *   │  ├─ hand-off        turns entries into copies that members can read, and removes confirmed entries
 *   │  └─ rails           answers requests to the daemon
 *   └─ timer-writer       arms the timers of workflows
 *
 * The machines are in `src/machines`, and do no I/O. `createDaemon` builds the services that implement their effects,
 * and creates the root actor. `docs/architecture.md` follows one post through them.
 */

import { type Actor, type AnyActorRef, createActor } from 'xstate';
import { KnownServers } from './domain/daemon/known-servers.ts';
import { plainCopy } from './domain/plain-copy.ts';
import { parseServers } from './domain/servers.ts';
import { bindInvokedDaemon, type DaemonLogic } from './embedding/bind-invoked-daemon.ts';
import { daemonExhibit } from './inspector/daemon-exhibit.ts';
import type { Exhibit } from './inspector/metrics.ts';
import { nestedSystemMachine, systemMachine } from './machines/daemon/system.machine.ts';
import type { Inspect } from './services/bind-effects.ts';
import { adminHandlers, ProcessProof } from './services/daemon/admin-ops.ts';
import { bindSystem, HOLDER, systemInput } from './services/daemon/bind-daemon.ts';
import { childOf } from './services/daemon/children.ts';
import { CredentialRenewal } from './services/daemon/credential-renewal.ts';
import { daemonRecord } from './services/daemon/daemon-record.ts';
import type { PeriodEvent } from './services/daemon/period.ts';
import { readinessOf } from './services/daemon/readiness.ts';
import { roomHandlers } from './services/daemon/room.ts';
import { type Ended, runDaemon } from './services/daemon/run-daemon.ts';
import { ServingPeriods } from './services/daemon/serving-periods.ts';
import { readSetting } from './services/daemon/setting.ts';
import { Start, type StartRequest } from './services/daemon/start.ts';
import { stopSignals } from './services/daemon/stop-signals.ts';
import { systemServices } from './services/daemon/system-services.ts';
import { Fence } from './services/fence.ts';
import { StallRecorder, systemPause } from './services/local/processes/clock.ts';
import { Sweeper } from './services/nats/system/sweep.ts';
import type { Clock, Journal, SecretStore } from './services/ports.ts';
import type { Tally } from './services/tally.ts';

export { Plane3Error } from './domain/errors/catalogue.ts';
export type { StoreIdentity } from './domain/manager/store-proof.ts';
export { type JournalOptions, openJournal } from './services/log.ts';
export type { Clock, DaemonLogic, Ended, Inspect, Journal, SecretStore };

export interface DaemonOptions {
  readonly space: string;
  readonly root?: string;
  readonly server?: string;
  readonly tls?: { readonly caFile?: string };
  /**
   * Where the daemon reads its credentials, instead of the workspace's files. The daemon then needs no workspace, and
   * takes the broker's address only from `server`.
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
  /** The path of the daemon's credential file, which overrides the one in the workspace or in `store`. */
  readonly creds?: string;
  /** The number of entries that a member may have pending, in place of the space's quota: from 1 to Infinity. */
  readonly quota?: number;
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly clock?: Clock;
  /** Whether to stop on SIGTERM, SIGINT and SIGHUP. Default: true. */
  readonly signals?: boolean;
  /** Receives every XState inspection event of the daemon's actors. */
  readonly inspect?: Inspect;
  /**
   * @internal Set by `openManager` and `bindDaemon`, which run the daemon below an actor of their own. The first also
   * supplies the broker's address.
   */
  readonly nesting?: Pick<StartRequest, 'broker'> & { readonly parent: AnyActorRef; onRefusal?(error: unknown): void };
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

/** @throws Plane3Error if the space, `quota` or a setting in the environment is invalid; nothing was started then. */
export function createDaemon(options: DaemonOptions): DeliveryDaemon {
  const setting = readSetting(options);
  const { space, incarnation, numbers, clock, tally } = setting;
  const { nesting, inspect } = options;

  // The services that connect to the broker, and that renew the daemon's credential.
  const start = new Start({ ...plainCopy(options), space, numbers, clock, broker: nesting?.broker });
  const renewal = new CredentialRenewal({ ...setting, start });
  // The writer, the reader and the registry of memberships are created anew for each *serving period*, a stretch of
  // time with the lease and one connection. The *fence* blocks their requests as soon as the lease is not certainly
  // held.
  const fence = new Fence({ clock, fenceMs: numbers.leaseFenceMs });
  const record = daemonRecord({ space, start, fence });
  const periods = new ServingPeriods({ ...setting, start, fence, record, tell: toDaemon });
  // The handlers of administrative requests from managers and operators.
  const proof = new ProcessProof({ space, holder: HOLDER, incarnation });
  const servers = new KnownServers(() => clock.now().monotonicMs);
  const sweeper = () => new Sweeper({ source: start.sweepSource, tally, gate: periods.gate, servers });
  const handlers = {
    ...adminHandlers({ proof, sweeper, store: () => start.store, own: () => start.keeper.current.claims.name }),
    ...roomHandlers(() => periods.broker(), space, { clock, pause: systemPause }),
    ...renewal.handlers(() => childOf(actor, 'credential')),
  };
  // The process's health checks and signal handlers.
  const readiness = readinessOf({ fence, periods, actor: () => actor });
  const stalls = new StallRecorder(clock);
  const signals = options.signals === false ? undefined : stopSignals(stop);

  const parts = { ...setting, start, renewal, fence, record, periods, proof, handlers, readiness, stalls, signals };
  const services = { ...systemServices(parts), onRefusal: nesting?.onRefusal };
  const actor: DeliveryDaemon['actor'] = createActor(
    bindSystem(services, nesting ? nestedSystemMachine : systemMachine),
    {
      input: systemInput({ incarnation, standby: options.standby === true, numbers }),
      ...(inspect && { inspect }),
      ...(nesting && { id: 'system', parent: nesting.parent }),
    },
  );
  const isAlive = (): boolean => actor.getSnapshot().status === 'active';
  return {
    actor,
    tally,
    incarnation,
    exhibit: daemonExhibit(parts, isAlive),
    run: () => runDaemon(actor, parts),
    stop,
  };

  function toDaemon(event: PeriodEvent): void {
    childOf(actor, 'daemon')?.send(event);
  }

  function stop(reason = 'stop'): void {
    if (isAlive()) actor.send({ type: 'stop.requested', signal: reason });
  }
}

export type BindDaemonOptions = Pick<
  DaemonOptions,
  'space' | 'root' | 'server' | 'tls' | 'store' | 'standby' | 'journal' | 'creds' | 'quota' | 'env' | 'clock'
>;

/**
 * The daemon as logic to invoke or spawn in your own XState system. Its tags are the daemon's phase, and `serving` while it
 * is ready. Its output is `Ended`. It stops as `bindManager` does, handles no signal, and does not restart.
 * @throws Plane3Error if the space, `server`, `quota` or a setting in the environment is invalid.
 */
export function bindDaemon(options: BindDaemonOptions): DaemonLogic {
  readSetting(options);
  if (options.server !== undefined) parseServers(options.server);
  // Two actors with one incarnation would each take the other's lease for their own.
  const { incarnation: _, ...shared }: DaemonOptions = plainCopy(options);
  return bindInvokedDaemon((parent) => createDaemon({ ...shared, signals: false, nesting: { parent } }));
}
