import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { lockState, takeLock } from '../../../src/services/local/processes/kernel-lock.ts';

it('a lock is seen by others, also if its last holder removed the file just before it was taken', () => {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-lock-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'guard');
  // The first call of flock comes after the file was opened.
  writeFileSync(join(folder, 'flock'), `#!/bin/sh\nrm '${path}' "$0"\nexec flock "$@"\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());

  const lock = takeLock(path);
  expect(lock.kind).toBe('taken');
  expect(lockState(path).kind).toBe('held');
  closeSync(lock.descriptor);
  expect(lockState(path).kind).toBe('free');
});

it('a lock whose file cannot be read, as on SMB, is held by an unknown host', () => {
  // A folder can be opened and locked, but not read.
  const folder = mkdtempSync(join(tmpdir(), 'plane3-lock-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const descriptor = openSync(folder, 'r');
  onTestFinished(() => closeSync(descriptor));
  execFileSync('flock', ['-x', '3'], { stdio: ['ignore', 'ignore', 'ignore', descriptor] });
  expect(lockState(folder)).toEqual({ kind: 'held', host: 'unknown' });
});
