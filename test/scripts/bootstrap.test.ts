import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { writeAtomic } from '../../src/services/local/workspace/files.ts';
import { Disk } from '../../src/torture/disk.ts';
import { powerUp } from '../support/power.ts';
import { until } from '../support/until.ts';

const BOOTSTRAP = fileURLToPath(new URL('../../scripts/bootstrap.mjs', import.meta.url));
const COTAL = fileURLToPath(new URL('../../bin/cotal', import.meta.url));

let folder: string;
let root: string;
let disk: Disk;
const started: ChildProcess[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'plane3-bootstrap-'));
  root = join(folder, 'root');
  disk = Disk.mount({ folder: root, image: join(folder, 'image'), sizeMiB: 16 });
  mkdirSync(join(root, 'scripts'));
  cpSync(dirname(COTAL), join(root, 'bin'), { recursive: true });
  copyFileSync(BOOTSTRAP, join(root, 'scripts', 'bootstrap.mjs'));
  writeFileSync(join(root, 'package-lock.json'), '{ "packages": {} }');
  disk.sync();
});
afterEach(() => {
  for (const child of started.splice(0)) kill(child);
  disk.dispose();
  rmSync(folder, { recursive: true });
});

/** Changes the lockfile so that it names a new library. */
const pull = () =>
  writeFileSync(join(root, 'package-lock.json'), '{ "packages": { "node_modules/added": { "version": "1.0.0" } } }');

const dependency = () => join(root, 'node_modules', 'module');

/** Runs it, or another command, with an npm of our own. */
function bootstrap(npm: string, command = [process.execPath, join(root, 'scripts', 'bootstrap.mjs')]) {
  const bin = join(folder, 'bin');
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, 'npm'), `#!/bin/sh\n${npm}\n`, { mode: 0o755 });
  const [program = '', ...args] = command;
  const child = spawn(program, args, {
    env: { PATH: `${bin}:${process.env.PATH}` },
    stdio: 'ignore',
    detached: true,
  });
  started.push(child);
  return child;
}

function kill({ pid = 0, exitCode, signalCode }: ChildProcess): void {
  if (exitCode === null && signalCode === null) process.kill(-pid, 'SIGKILL');
}

/** Brings the names of all files to the disk, and of their contents only those of one. */
const syncNames = () => writeAtomic(join(root, 'another'), 'file');

it('the bootstrap script installs again after a power cut during the installation', async () => {
  const first = bootstrap(`touch ${folder}/begun; exec sleep 1000`);
  await until(() => existsSync(join(folder, 'begun')), 'the installation has begun');
  syncNames();
  disk.cutPower();
  kill(first);
  await once(first, 'exit');
  await powerUp(disk);

  const second = bootstrap(`mkdir -p ${root}/node_modules`);
  const [code] = await once(second, 'exit');
  expect(code).toBe(0);
  expect(existsSync(join(root, 'node_modules', '.plane3-lock'))).toBe(true);
  expect(existsSync(join(root, '.installing'))).toBe(false);
});

it('the bootstrap script marks the dependencies as installed only once they are on disk', async () => {
  const [code] = await once(bootstrap(`mkdir -p ${root}/node_modules; echo whole > ${dependency()}`), 'exit');
  expect(code).toBe(0);
  syncNames();
  disk.cutPower();
  await powerUp(disk);
  expect(existsSync(join(root, 'node_modules', '.plane3-lock'))).toBe(true);
  expect(readFileSync(dependency(), 'utf8')).toBe('whole\n');
});

/** A checkout with `bin/cotal`, whose commands do nothing. */
function checkout(): string {
  for (const name of ['src/cli', 'node_modules/.bin']) mkdirSync(join(root, name), { recursive: true });
  for (const name of ['src/cli/cotal.ts', 'node_modules/.bin/esbuild']) writeFileSync(join(root, name), '');
  return join(root, 'bin', 'cotal');
}

it('bin/cotal reinstalls changed dependencies at the next up, and for no other command', async () => {
  const cotal = checkout();
  const installations = join(folder, 'installations');
  const run = (command: string) => once(bootstrap(`echo "$1" >> ${installations}`, [cotal, command]), 'exit');

  await run('status');
  pull();
  expect(await run('down')).toEqual([0, null]);
  expect(readFileSync(installations, 'utf8')).toBe('ci\n');
  expect(await run('up')).toEqual([0, null]);
  expect(await run('up')).toEqual([0, null]);
  expect(readFileSync(installations, 'utf8')).toBe('ci\nci\n');
});

it('the tools are added when asked for, without removing what runs, and are kept through a git pull', async () => {
  const cotal = checkout();
  const installations = join(folder, 'installations');
  const run = (...command: string[]) => once(bootstrap(`echo "$1 $2" >> ${installations}`, command), 'exit');
  const withTools = [process.execPath, join(root, 'scripts', 'bootstrap.mjs'), '--tools'];

  await run(cotal, 'up');
  expect(readFileSync(installations, 'utf8')).toBe('ci --omit=dev\n');
  await run(...withTools);
  await run(...withTools);
  expect(readFileSync(installations, 'utf8')).toBe('ci --omit=dev\ninstall --no-save\n');
  pull();
  await run(cotal, '--root', '.', 'up');
  expect(readFileSync(installations, 'utf8')).toBe('ci --omit=dev\ninstall --no-save\n'.repeat(2));
});

it('after a plain npm ci, bin/cotal installs nothing, and puts the test tools back after a git pull', async () => {
  const cotal = checkout();
  const [installations, vitest] = [join(folder, 'installations'), join(root, 'node_modules/.bin/vitest')];
  const npm = `echo "$1" >> ${installations}; if [ "$1" = ci ]; then rm ${vitest}; else touch ${vitest}; fi`;
  const run = (...command: string[]) => once(bootstrap(npm, command), 'exit');
  writeFileSync(vitest, '');

  await run(process.execPath, join(root, 'scripts', 'bootstrap.mjs'), '--installed');
  expect(await run(cotal, 'up')).toEqual([0, null]);
  expect(existsSync(installations)).toBe(false);
  pull();
  expect(await run(cotal, 'up')).toEqual([0, null]);
  expect(readFileSync(installations, 'utf8')).toBe('ci\ninstall\n');
  expect(existsSync(vitest)).toBe(true);
});

it('in a read-only checkout whose libraries have changed, up refuses, and down still runs', async () => {
  const cotal = checkout();
  expect(await once(bootstrap('', [cotal]), 'exit')).toEqual([0, null]);
  pull();
  execFileSync('mount', ['-o', 'remount,ro', root]);
  expect(await once(bootstrap('', [cotal, 'up']), 'exit')).toEqual([1, null]);
  expect(await once(bootstrap('', [cotal, 'down']), 'exit')).toEqual([0, null]);
});
