/**
 * Around every run of tests: a home of its own, so that no test meets the meshes that this user runs on this machine.
 * Processes that tests start share compiled code with `bin/cotal`, which halves the time of their start.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

export default function ownHome(): () => void {
  const home = mkdtempSync(join(tmpdir(), 'plane3-home-'));
  process.env.COTAL_HOME = home;
  process.env.WRANGLER_LOG_PATH = join(home, 'wrangler');
  process.env.XDG_CONFIG_HOME = join(home, 'config');
  process.env.NODE_COMPILE_CACHE ??= resolve('node_modules/.cache/plane3');
  return () => rmSync(home, { recursive: true, force: true });
}
