/** A system without `/proc` and without GNU's tools. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { Workstation } from '../../support/workstation.ts';

const ws = new Workstation({ COTAL_PROC: '/nowhere' });
afterAll(() => ws.dispose());

it('cotal starts, finds and stops a workspace’s processes on a system without /proc and GNU tools', async () => {
  const [tools, root, moved] = [join(ws.folder, 'tools'), join(ws.folder, 'my  größe'), join(ws.folder, 'moved')];
  const readlink = execFileSync('sh', ['-c', 'command -v readlink'], { encoding: 'utf8' }).trim();
  mkdirSync(tools);
  writeFileSync(join(tools, 'sha256sum'), '#!/bin/sh\nexit 127', { mode: 0o755 });
  writeFileSync(join(tools, 'readlink'), `#!/bin/sh\n[ "$1" != -f ] && ${readlink} "$1"`, { mode: 0o755 });
  const run = (at: string, TZ: string, ...words: string[]) =>
    ws.run([...words, '--root', at], { env: { TZ, PATH: `${tools}:${process.env.PATH}` } });

  expect(await run(root, 'UTC', 'up', '--detach', '--port', '0')).toMatchObject({ code: 0 });
  const started = ws.processes();
  expect(started).not.toEqual([]);
  expect(await run(root, 'Asia/Tokyo', 'up', '--detach')).toMatchObject({ code: 0 });
  expect(ws.processes()).toEqual(started);

  const log = readFileSync(join(root, '.cotal', 'delivery.6d61696e.log'), 'utf8').trim();
  expect(log).toMatch(/ delivery\b/);
  for (const line of log.split('\n')) expect(line).toMatch(/^\d{4}-\d\d-\d\dT[\d:.]{12}Z [•!✓✗] /);

  for (const name of readdirSync(join(root, '.cotal'))) if (name.endsWith('.pid')) rmSync(join(root, '.cotal', name));
  renameSync(root, moved);
  expect(await run(moved, 'UTC', 'down')).toMatchObject({ code: 0 });
  expect(ws.processes()).toEqual([]);
});

it('on a Mac, which has no flock, doctor says that the store is not locked, and up and status do not', async () => {
  const tools = join(ws.folder, 'mac');
  mkdirSync(tools);
  writeFileSync(join(tools, 'flock'), '#!/bin/sh\nexit 127', { mode: 0o755 });
  writeFileSync(join(tools, 'darwin.cjs'), "Object.defineProperty(process, 'platform', { value: 'darwin' });");
  const env = { PATH: `${tools}:${process.env.PATH}`, NODE_OPTIONS: `--require=${tools}/darwin.cjs` };
  for (const line of ['up --detach --port 0', 'status', 'doctor']) {
    const { code, stdout, stderr } = await ws.run(line.split(' '), { env });
    expect([code, (stdout + stderr).includes('not locked')], stdout + stderr).toEqual([0, line === 'doctor']);
  }
});
