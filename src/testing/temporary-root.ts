/** A workspace that is removed, with its broker, even if this process is killed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readNumbers } from '../domain/config.ts';
import { Plane3Error } from '../domain/errors/catalogue.ts';
import { programOf } from '../launcher/children.ts';
import { stopOf } from '../launcher/stopper.ts';
import type { Journal } from '../services/ports.ts';

/**
 * A shell waits on a pipe that only this process holds. A line dismisses it. If the pipe ends without one, the shell runs
 * its arguments, and removes the folder that it has as its name.
 *
 * A preload in NODE_OPTIONS, such as `--import tsx`, does not resolve in that folder, so the first try goes without the
 * variable. The second is for an installation whose modules resolve only through a preload.
 */
const GUARD = 'read -r _ || { NODE_OPTIONS= "$@" || "$@"; rm -rf -- "$0"; }';

export interface TemporaryRoot {
  readonly root: string;
  /** Stops the processes of the workspace, as `cotal down` does, and removes its folder. */
  remove(): Promise<void>;
}

export async function temporaryRoot(space: string, journal: Journal): Promise<TemporaryRoot> {
  const numbers = readNumbers(process.env);
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'plane3-mesh-')));
  const down = [process.execPath, ...programOf(), 'down', '--root', root, '--space', space];
  const guard = spawn('/bin/sh', ['-c', GUARD, root, ...down], {
    cwd: root,
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  await once(guard, 'spawn');
  const dismissed = once(guard, 'exit');
  // A guard that somebody has killed needs no dismissal.
  guard.stdin.on('error', () => {});
  guard.unref();
  return {
    root,
    remove: async () => {
      for (const target of ['delivery', 'manager', 'broker'] as const) {
        const { end, message } = await stopOf({ root, space, numbers, journal }, target);
        if (end !== 'stopped' && end !== 'absent') throw new Plane3Error('down.failed', { target, reason: message });
      }
      rmSync(root, { recursive: true, force: true });
      guard.ref();
      guard.stdin.end('\n');
      await dismissed;
    },
  };
}
