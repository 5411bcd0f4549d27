/** Runs the machine `host` as the root of a process: with its signals, its ports, and a promise of its end. */
import { type Actor, createActor, type InspectionEvent, toObserver, toPromise } from 'xstate';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import type { HostPort } from '../domain/servers.ts';
import type { Watch } from '../inspector/watch.ts';
import { watched } from '../inspector/watched.ts';
import type { HostEnded, hostMachine } from '../machines/embedding/host.machine.ts';
import type { Inspect } from '../services/bind-effects.ts';
import { stopSignals } from '../services/daemon/stop-signals.ts';
import { meshKeys } from '../services/local/auth-store.ts';
import { agentsOf, type ManagedAgents, type Waiting, whenHost } from './agents.ts';
import { bindHost, hostInput } from './bind-host.ts';
import { hostExhibit } from './host-exhibit.ts';
import { type HostOptions, type HostSetting, readHostSetting } from './options.ts';

export interface ManagerOptions extends HostOptions {
  /** Whether to stop on SIGTERM, SIGINT and SIGHUP. Default: true. */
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
  /** Resolves once every part serves. @throws Plane3Error `manager.ended` with the cause, if they never will. */
  ready(waiting?: Waiting): Promise<void>;
  /** Resolves with the cause when everything has ended: after a stop, or because a part cannot go on. */
  run(): Promise<HostEnded>;
  /** Stops the daemon and then the manager, as a signal does. Resolves as `run` does. */
  stop(reason?: string): Promise<HostEnded>;
}

const HIGHEST_PORT = 65_535;

/**
 * Starts the manager of a workspace in this process, as `cotal manager` does, and with `daemon: true` its delivery daemon.
 * It does not wait until they serve, and the broker need not run yet.
 * @throws Plane3Error if an option or a setting is invalid, or the workspace has no keys. Nothing was started then.
 */
export async function openManager(options: ManagerOptions = {}): Promise<Manager> {
  const setting = readHostSetting(options);
  await meshKeys({ root: setting.root, space: setting.space, create: false });
  const watch = await watchOf(setting, options);
  const inspect = both(watch?.inspect, options.inspect);
  const actor = createActor(bindHost({ ...setting, inspect }), {
    input: hostInput(setting),
    ...(inspect && { inspect }),
  });
  const signals = options.signals === false ? undefined : stopSignals(stop);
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
    ready: (waiting) => whenHost(actor, (snapshot) => snapshot.hasTag('serving'), waiting),
    run: () => ended,
    stop,
    [Symbol.asyncDispose]: async () => {
      await stop();
    },
  };

  function stop(reason = 'stop'): Promise<HostEnded> {
    if (actor.getSnapshot().status === 'active') actor.send({ type: 'stop.requested', signal: reason });
    return ended;
  }
}

function watchOf({ root, space, journal, daemon }: HostSetting, options: ManagerOptions): Promise<Watch | undefined> {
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
