/**
 * Around every run of tests: a home of its own, so that no test meets the meshes that this user runs on this machine.
 * Processes that tests start share compiled code with `bin/cotal`, which halves the time of their start.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const MEMORY = '/dev/shm';
const ROOM = 4 * 2 ** 30;

/** In a container it is usually small, and runs no program. */
function isMemoryUsable(): boolean {
  let folder: string | undefined;
  try {
    const { bavail, bsize } = statfsSync(MEMORY);
    folder = mkdtempSync(join(MEMORY, 'plane3-'));
    writeFileSync(join(folder, 'program'), '#!/bin/sh\n', { mode: 0o755 });
    return bavail * bsize >= ROOM && spawnSync(join(folder, 'program')).status === 0;
  } catch {
    return false;
  } finally {
    if (folder !== undefined) rmSync(folder, { recursive: true });
  }
}

export default function ownHome(): () => void {
  // Tests of the disk mount one of their own.
  if (process.env.TMPDIR === undefined && isMemoryUsable()) process.env.TMPDIR = MEMORY;
  const home = mkdtempSync(join(tmpdir(), 'plane3-home-'));
  process.env.COTAL_HOME = home;
  process.env.WRANGLER_LOG_PATH = join(home, 'wrangler');
  process.env.XDG_CONFIG_HOME = join(home, 'config');
  process.env.NODE_COMPILE_CACHE ??= resolve('node_modules/.cache/plane3');
  return () => rmSync(home, { recursive: true, force: true });
}
