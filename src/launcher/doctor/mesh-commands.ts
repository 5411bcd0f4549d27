/** How a mesh runs, and the commands that start and restart it then. Advice and the words of checks are built from these. */
import type { RecordedProcess } from '../../domain/launcher/process-record.ts';
import { isStandby } from '../../services/local/broker/saved-settings.ts';
import { upLockPath } from '../../services/local/processes/mesh-locks.ts';
import { hasLostHost, hostOf } from '../../services/local/processes/process-record.ts';
import { inspectProcess } from '../../services/local/processes/processes.ts';
import { holderNow } from '../../services/local/processes/reservation.ts';
import { meshElsewhere } from '../broker-of-root.ts';
import { isContainerCommand, RESTART_CONTAINER } from '../container.ts';

type Runner =
  /**
   * `background` is also a mesh that is stopped. `embedded`: another program runs its daemon. `startedBy`: the pid
   * of a `cotal up --detach` that is still starting it.
   */
  | { readonly kind: 'background' | 'embedded' | 'standby'; readonly startedBy?: number | undefined }
  /** The `cotal up` with this pid runs it. */
  | { readonly kind: 'foreground' | 'container'; readonly pid: number }
  /** It runs in another container, `host`. `host` is absent if this command is itself a container's first process, where nothing can be detached. */
  | { readonly kind: 'elsewhere'; readonly host?: string; readonly isDetached?: boolean };

/** `hostless`: the parts whose embedding program has crashed or was killed. No advised command may start them. */
export type Way = Runner & { readonly hostless?: readonly ('delivery' | 'manager')[] };

export function wayOf({ root, space }: { root: string; space: string }): Way {
  const runner = runnerOf(root, space);
  // The records of another container only look stale.
  if (runner.kind === 'elsewhere') return runner;
  const hostless = (['delivery', 'manager'] as const).filter((what) => hasLostHost({ root, what, space }));
  return hostless.length === 0 ? runner : { ...runner, hostless };
}

function runnerOf(root: string, space: string): Runner {
  if (isStandby(root)) return { kind: 'standby' };
  const host = meshElsewhere(root);
  const pid = holderNow(upLockPath(root));
  if (host !== undefined) return { kind: 'elsewhere', host, isDetached: pid === undefined };
  if (pid !== undefined && !isDetaching(pid))
    return { kind: isContainerCommand(pid) ? 'container' : 'foreground', pid };
  if (isContainerCommand(process.pid)) return { kind: 'elsewhere' };
  const kind = hostOf({ root, what: 'delivery', space }) === undefined ? 'background' : 'embedded';
  return { kind, startedBy: pid };
}

/** Whether this `cotal up` has `--detach`. The lock cannot tell, because a detaching `up` also holds it while it starts. */
function isDetaching(pid: number): boolean {
  const seen = inspectProcess(pid);
  return seen.kind === 'alive' && (seen.argv ?? []).some((word) => word === '--detach' || word === '-d');
}

/** The pid of the `cotal up` that starts or runs the mesh on this host. */
export function upPidOf(way: Way): number | undefined {
  if ('pid' in way) return way.pid;
  return 'startedBy' in way ? way.startedBy : undefined;
}

/** Parts of a sentence, with each command in double quotes. */
export interface MeshCommands {
  readonly start: string;
  readonly restart: string;
  /** Starts the mesh with another option, such as `--quota N`. */
  startWith(option: string): string;
  /** A clause that says to stop the foreground `up` first, because a second `up` would be refused. Empty if none is running. */
  readonly stopFirst: string;
}

/**
 * A `cotal up` without `--detach` stops the whole mesh when its terminal is closed, so it is advised only where one runs it.
 * @param awaitsLease Whether a start may find the lease of another daemon, crashed or serving. It needs `--standby` then.
 */
export function commandsOf(way: Way, awaitsLease = false): MeshCommands {
  if (way.kind === 'container') {
    const startWith = (option: string): string => `"${option}" in the container's command`;
    return { start: RESTART_CONTAINER, restart: RESTART_CONTAINER, startWith, stopFirst: '' };
  }
  const isDetached = way.kind === 'elsewhere' ? way.isDetached : way.kind !== 'foreground';
  const leftOut = (way.hostless ?? []).map((what) => ` --no-${what}`).join('');
  const up = `cotal up${isDetached ? ' --detach' : ''}${awaitsLease ? ' --standby' : ''}${leftOut}`;
  const command = way.kind === 'standby' ? 'cotal deliver --standby' : up;
  return {
    start: `"${command}"`,
    restart: `"cotal down" and "${command}"`,
    startWith: (option) => `"${command} ${option}"`,
    stopFirst:
      way.kind === 'foreground'
        ? `; before any "cotal up", stop the one in the foreground (pid ${way.pid}) with Ctrl-C`
        : '',
  };
}

/** How to run a stopped daemon or manager alone. `cotal down` removes the daemon's credential, and a repair issues it. */
export function startAlone(what: RecordedProcess, isRepaired = false): string {
  if (what === 'manager') return '"cotal manager"';
  return `${isRepaired ? '' : '"cotal doctor --fix" followed by '}"cotal deliver"`;
}
