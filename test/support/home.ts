/**
 * Around every run of tests: a home of its own, so that no test meets the meshes that this user runs on this machine, or
 * writes to the user's home. A nats-server that the user has serves too; one that has to be fetched is kept in the checkout. Processes that tests start share
 * compiled code with `bin/cotal`, which halves the time of their start.
 */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { isAtLeast, NATS_SERVER_RECOMMENDED } from '../../src/domain/launcher/versions.ts';
import { findNatsServer } from '../../src/services/local/nats-binary.ts';

export default async function ownHome(): Promise<() => void> {
  const fetched = resolve('node_modules/.cache/plane3-bin');
  const home = mkdtempSync(join(tmpdir(), 'plane3-home-'));
  mkdirSync(fetched, { recursive: true });
  symlinkSync(fetched, join(home, 'bin'));
  process.env.COTAL_NATS_SERVER ||= await findNatsServer({ sources: ['path', 'home'] }).then(
    ({ path, version }) => (isAtLeast(version, NATS_SERVER_RECOMMENDED) ? path : ''),
    () => '',
  );
  process.env.COTAL_HOME = home;
  process.env.WRANGLER_LOG_PATH = join(home, 'wrangler');
  process.env.XDG_CONFIG_HOME = join(home, 'config');
  process.env.NODE_COMPILE_CACHE ??= resolve('node_modules/.cache/plane3');
  return () => rmSync(home, { recursive: true, force: true });
}
