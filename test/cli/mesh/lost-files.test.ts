/** Whatever happens to the files of a workspace, its processes are found, and nobody else's. */
import { execFileSync } from 'node:child_process';
import { cpSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { reuseProcess } from '../../support/reused-process.ts';
import { type Ran, runs, Workstation } from '../../support/workstation.ts';

reuseProcess();

const UP = ['up', '--detach', '--port', '0'];
let ws: Workstation;
let started: number[];
const pids = () => ws.processes().map(({ pid }) => pid);

async function ran(code: number, ...words: string[]): Promise<Ran> {
  const done = await ws.run(words);
  expect(done.code, `${words.join(' ')}: ${done.stdout}${done.stderr}`).toBe(code);
  return done;
}
function remove(pattern: RegExp): void {
  const files = [ws.file(''), ws.file('broker')].flatMap((folder) =>
    readdirSync(folder).flatMap((name) => (pattern.test(name) ? [join(folder, name)] : [])),
  );
  expect(files).not.toEqual([]);
  for (const file of files) rmSync(file);
}

async function start({ manager }: { manager: boolean }): Promise<void> {
  ws = new Workstation({}, { manager });
  await ran(0, ...UP);
  started = pids();
  expect(started).toHaveLength(manager ? 3 : 2);
}
afterEach(() => ws.dispose());

it('with the pid files lost, cotal up finds the running processes again and cotal down stops them one by one', async () => {
  await start({ manager: true });
  const daemon = ws.recorded('delivery');
  remove(/\.pid$/);
  expect((await ran(1, 'doctor')).stdout).toContain(`running (pid ${daemon}), but its record is lost`);
  await ran(0, ...UP);
  expect(pids()).toEqual(started);
  remove(/\.(pid|ports|log)$/);
  writeFileSync(ws.file('manager.KEY.pid'), 'damaged');
  await ran(1, ...UP);
  expect((await ran(1, 'down', 'broker')).stderr).toContain(`needed by delivery of space main (process ${daemon})`);
  expect(pids()).toEqual(started);
  expect((await ran(0, 'down', 'delivery')).stdout).toContain(`delivery stopped (pid ${daemon})`);
  expect(runs(daemon)).toBe(false);
  await ran(0, 'down', 'manager');
  await ran(0, 'down');
  expect(pids()).toEqual([]);
  rmSync(join(ws.home, 'meshes'), { recursive: true });
  expect((await ran(1, 'doctor')).stdout).toMatch(/store\.layout +unknown: the address of the broker is unknown/);
});

it('a copy of a running workspace can neither stop the original’s processes nor start a second broker on its store', async () => {
  await start({ manager: true });
  const [copy, moved] = [join(ws.folder, 'copy'), join(ws.folder, 'moved')];
  cpSync(ws.root, copy, { recursive: true, filter: (path) => !path.endsWith('/store') });
  symlinkSync(ws.file('broker/store'), join(copy, '.cotal/broker/store'));
  await ran(0, 'down', '--root', copy);
  expect((await ran(1, ...UP, '--root', copy)).stderr).toContain('has the store of this workspace open');
  renameSync(ws.root, moved);
  expect((await ran(1, ...UP, '--root', moved)).stderr).toContain('has the store of this workspace open');
  expect(pids()).toEqual(started);
  await ran(0, 'down', '--root', moved);
  expect(pids()).toEqual([]);
});

it('a second workspace with the same space name does not interfere with the mesh of the first', async () => {
  await start({ manager: false });
  const other = ['--root', join(ws.folder, 'other')];
  await ran(0, ...UP, ...other);
  await ran(0, 'agent', 'add', 'alice', '--post', 'team.>');
  await ran(0, 'post', 'team.a', 'hello', '--as', 'alice');
  expect((await ran(0, 'agent', 'list', ...other)).stdout).not.toContain('alice');
  expect((await ran(1, 'deliver')).stderr).toContain('Another delivery daemon already serves this space');
  expect((await ran(0, 'status')).stdout).not.toContain('another workspace');
});

it('cotal down can still stop a running mesh whose .cotal folder was deleted', async () => {
  await start({ manager: true });
  const git = (...words: string[]) => execFileSync('git', words, { cwd: ws.root, encoding: 'utf8' });
  git('init', '--quiet');
  expect(git('add', '-A', '--dry-run')).toBe('');
  remove(/^\.gitignore$/);
  rmSync(join(ws.home, 'meshes'), { recursive: true });
  remove(/^mesh\.json$/);
  for (const words of [['agent', 'list'], ['post', 'team.a', 'hello', '--as', 'alice'], ['manager'], ['deliver']]) {
    expect((await ran(1, ...words)).stderr).toContain('the address of the broker of space main is not recorded');
  }
  expect(git('add', '-A', '--dry-run')).toBe('');
  rmSync(ws.file(''), { recursive: true });
  await ran(1, 'down');
  expect((await ran(1, ...UP)).stderr).toContain('Stop that broker with "cotal down --root ');
  await ran(0, 'down');
  expect(pids()).toEqual([]);
});
