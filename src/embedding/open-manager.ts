/** Runs the machine `host` as the root of a process: with its signals, its ports, and a promise of its end. */
import { clearTimeout, setTimeout } from 'node:timers';
import { type Actor, createActor, type InspectionEvent, toObserver, toPromise } from 'xstate';
import type { Agent } from '../client/client.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { HostPort } from '../domain/servers.ts';
import type { Watch } from '../inspector/watch.ts';
import { watched } from '../inspector/watched.ts';
import type { HostEnded, hostMachine } from '../machines/embedding/host.machine.ts';
import type { Patterns } from '../manager/agents.ts';
import type { Inspect } from '../services/bind-effects.ts';
import { hasOtherListener, stopSignals } from '../services/daemon/stop-signals.ts';
import { meshKeys } from '../services/local/keys/auth-store.ts';
import { agentsOf, type ManagedAgents, type Waiting, whenHost } from './agents.ts';
import { bindHost, hostInput } from './bind-host.ts';
import { hostExhibit } from './host-exhibit.ts';
import { type HostOptions, type ResolvedHostOptions, readHostSetting } from './options.ts';
import { type OwnAgentOptions, ownAgent } from './own-agent.ts';
import { reviveCredentials } from './revival.ts';

export interface ManagerOptions extends HostOptions {
  /** Whether to stop on SIGTERM, SIGINT and SIGHUP. Default: true. Pass false if your program has a shutdown of its own. */
  readonly signals?: boolean | undefined;
  /** Serves `/metrics`, `/healthz` and `/readyz` here. A port alone is for this machine only. */
  readonly http?: number | HostPort | undefined;
  /** Allows `cotal inspect`, on this port; 0 for any free one. */
  readonly inspectorPort?: number | undefined;
  /** Records every step of the machines in this new file, for `cotal replay`. */
  readonly record?: string | undefined;
}

export interface Manager extends ManagedAgents, AsyncDisposable {
  readonly actor: Actor<typeof hostMachine>;
  /**
   * Adds the agent if it is missing, and connects it. The caller closes the client.
   * @param grant Default: whatever the agent has, and no rights for a new one.
   * @throws Plane3Error `agent.other-grant`, `manager.no-keys`, and as `addAgent` and `connectAgent` do.
   */
  agent(name: string, grant?: Patterns, options?: OwnAgentOptions): Promise<Agent>;
  /** Resolves once every part serves. @throws Plane3Error `manager.ended` with the cause, if they never will. */
  ready(waiting?: Waiting): Promise<void>;
  /** Resolves with the cause when everything has ended: after a stop, or because a part cannot go on. */
  run(): Promise<HostEnded>;
  /** Lets begun calls end, and stops the daemon and then the manager, as a signal does. Resolves as `run` does, within 14 s. */
  stop(reason?: string): Promise<HostEnded>;
}

const HIGHEST_PORT = 65_535;
/** A process that still runs this long after its manager has ended has other work. */
const OUTLIVED_MS = 2_000;

/**
 * Starts the manager of a workspace in this process, as `cotal manager` does, and with `daemon: true` its delivery daemon.
 * It does not wait until they serve, and the broker need not run yet.
 * @throws Plane3Error if an option or a setting is invalid, or the workspace has no keys. Nothing was started then.
 */
export async function openManager(options: ManagerOptions = {}): Promise<Manager> {
  const setting = readHostSetting(options);
  await meshKeys({ root: setting.root, space: setting.space, create: false });
  const watch = await watchOf(setting, options);
  // The program may start a daemon as soon as this function returns.
  await reviveCredentials(setting);
  const inspect = both(watch?.inspect, options.inspect);
  const actor = createActor(bindHost({ ...setting, inspect }), {
    input: hostInput(setting),
    // A test may fake the global timers, and a lease that is not renewed ends delivery.
    clock: { setTimeout, clearTimeout },
    ...(inspect && { inspect }),
  });
  const signals = options.signals === false ? undefined : stopSignals(stopOnSignal);
  const ended = toPromise(actor).finally(() => {
    signals?.disarm();
    return watch?.close();
  });
  watch?.show(hostExhibit(actor, setting.daemon === true));
  signals?.arm();
  actor.start();
  return {
    ...agentsOf(actor),
    actor,
    agent: (...asked) => ownAgent({ host: actor, setting }, ...asked),
    ready: (waiting) => whenHost(actor, (snapshot) => snapshot.hasTag('serving'), waiting),
    run: () => ended,
    stop,
    [Symbol.asyncDispose]: async () => {
      await stop();
    },
  };

  function stopOnSignal(signal: string): void {
    const isFirst = actor.getSnapshot().hasTag('up');
    const stopped = stop(signal);
    if (options.signals !== undefined || !isFirst) return;
    const warn = (finding: string): void => setting.journal.tell('manager.signals', { signal, finding });
    if (hasOtherListener(signal)) warn('has a listener of its own');
    else void stopped.then(() => setTimeout(warn, OUTLIVED_MS, 'lives on without it').unref());
  }

  function stop(reason = 'stop'): Promise<HostEnded> {
    if (actor.getSnapshot().status === 'active') actor.send({ type: 'stop.requested', signal: reason });
    return ended;
  }
}

function watchOf(
  { root, space, journal, daemon }: ResolvedHostOptions,
  options: ManagerOptions,
): Promise<Watch | undefined> {
  const { inspectorPort, record } = options;
  const http = typeof options.http === 'number' ? { host: '127.0.0.1', port: options.http } : options.http;
  if (http !== undefined) checkPort('http', http.port);
  if (inspectorPort !== undefined) checkPort('inspectorPort', inspectorPort);
  return watched({ root, space, what: daemon ? 'delivery' : 'manager', journal, inspect: inspectorPort, http, record });
}

function checkPort(option: string, port: number): void {
  if (Number.isInteger(port) && port >= 0 && port <= HIGHEST_PORT) return;
  throw new Plane3Error('manager.option', { option, reason: `it needs a port, a number from 0 to ${HIGHEST_PORT}` });
}

function both(ours: Watch['inspect'] | undefined, theirs: Inspect | undefined): Inspect | undefined {
  if (ours === undefined || theirs === undefined) return ours ?? theirs;
  const observer = toObserver(theirs);
  return (event: InspectionEvent) => {
    ours(event);
    observer.next?.(event);
  };
}
