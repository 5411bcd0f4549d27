/** `cotal inbox` into a file on a full disk. */
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { COTAL, type Cotal, cotalOf } from '../../support/cli.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { reuseProcess } from '../../support/reused-process.ts';

reuseProcess();

const run = promisify(execFile);
let mesh: Mesh;
let cotal: Cotal;
let daemon: InProcess;
let disk: string;

beforeEach(async () => {
  mesh = await startMesh();
  cotal = cotalOf(mesh);
  daemon = await startInProcess(mesh);
  disk = join(mesh.root, 'disk');
  mkdirSync(disk);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=8k', 'tmpfs', disk]);
});
afterEach(async () => {
  execFileSync('umount', ['-l', disk]);
  await cotal?.dispose();
  await daemon?.stop();
  await mesh?.dispose();
});

it('cotal inbox fails without confirming a post that did not fit on the output disk; the next inbox prints it', async () => {
  await cotal.run('agent', 'add', 'bob', '--read', 'team', '--post', 'team');
  await cotal.run('agent', 'add', 'alice', '--post', 'team');
  await cotal.run('join', 'team', '--as', 'bob');
  const text = 'x'.repeat(20_000);
  expect((await cotal.run('post', 'team', text, '--as', 'alice')).code).toBe(0);
  const inbox = ['inbox', '--as', 'bob', '--wait', '30000', '--json', '--confirm'];
  const written = run('sh', ['-c', 'exec "$0" "$@" > disk/posts', COTAL, ...inbox], {
    cwd: mesh.root,
    env: { ...process.env, ...cotal.env },
  });
  await expect(written).rejects.toMatchObject({ code: 1, stderr: expect.stringContaining('ENOSPC') });
  expect((await cotal.run(...inbox)).json()).toMatchObject([{ parts: [{ text }] }]);
});
