/** The command below npx and npm's scripts, and given to Node.js: it stops with what wraps it, and with nothing else. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { COTAL } from '../../support/cli.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

const ws = new Workstation();
const root = ['--root', ws.root];
const project = join(ws.folder, 'project');
const env = { ...process.env, COTAL_HOME: ws.home };
const isRunning = (words: string) => ws.processes().some(({ line }) => line.includes(words));
const ask = (to: string, text = 'hello') => ws.run(['ask', '--to', to, text, '--as', 'boss', '--wait', '2m']);

/** Starts a process group, which ends with the test at the latest. */
function start([program, ...words]: string[], cwd = project) {
  const child = spawn(program, words, { cwd, env, detached: true });
  const ran = { child, said: '', ended: once(child, 'exit'), closed: once(child, 'close') };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (ran.said += text));
  onTestFinished(() => {
    try {
      process.kill(-child.pid, 'SIGKILL');
    } catch {}
  });
  return ran;
}
const says = (ran, text: string) =>
  until(
    () => ran.said.includes(text),
    () => ran.said,
    120_000,
  );
const work = (name: string, ...more: string[]) => ['work', '--as', name, '--reply', ...root, ...more];

/** Stops a worker through its npx. Any earlier end of a parent has been noticed by then. */
async function stopsThroughNpx(runner = ['npx', 'cotal']) {
  const worker = start([...runner, ...work('plain', '--', 'cat')]);
  expect((await ask('plain')).stdout).toBe('hello\n');
  worker.child.kill('SIGTERM');
  await says(worker, 'stopping (SIGTERM)');
  await worker.closed;
}

beforeAll(async () => {
  mkdirSync(join(project, 'node_modules/.bin'), { recursive: true });
  symlinkSync(COTAL, join(project, 'node_modules/.bin/cotal'));
  const inBackground = (name: string) => `cotal ${work(name, '--', 'cat').join(' ')} & sleep 1`;
  // As /bin/sh, bash replaces itself by the last command even without `exec`.
  const scripts = { mesh: 'cotal', background: inBackground('scripted'), file: 'cotal --version; . ./file.sh' };
  writeFileSync(join(project, 'file.sh'), inBackground('filed'));
  writeFileSync(join(project, 'package.json'), JSON.stringify({ scripts }));
  // All tests use this mesh, and so show that what `up --detach` starts outlives npx.
  const up = await ws.shell(
    `npx cotal up --detach --port 0 --durability relaxed --no-manager --root ${ws.root}
     for name in boss plain slow outer inner scripted filed given absent; do cotal agent add $name --direct --root ${ws.root}; done`,
    project,
  );
  expect(up.code, up.stderr).toBe(0);
});
afterAll(() => ws.dispose());

it.each([['npx cotal'], ['npm run-script mesh --']])('a SIGTERM to "%s" stops its worker', (runner) =>
  stopsThroughNpx(runner.split(' ')),
);

it('a SIGTERM to the whole group of npx counts once, so the drain goes on', async () => {
  const [begun, done] = [join(ws.folder, 'begun'), join(ws.folder, 'done')];
  const job = `touch ${begun}; until [ -e ${done} ]; do sleep 0.1; done; cat`;
  const worker = start(['npx', 'cotal', ...work('slow', '--drain', '3m', '--', 'sh', '-c', job)]);
  const answer = ask('slow');
  await until(() => existsSync(begun), 'the job runs', 120_000);
  process.kill(-worker.child.pid, 'SIGTERM');
  await says(worker, 'no new post is taken');
  await stopsThroughNpx();
  writeFileSync(done, '');
  expect((await answer).stdout).toBe('hello\n');
  await worker.closed;
});

it('a command that a job or a script starts below npm outlives its parent', async () => {
  const [inner, parent] = [`cotal ${work('inner', '--', 'cat').join(' ')}`, join(ws.folder, 'parent')];
  const job = `setsid sh -c 'echo $$ > ${parent}; ${inner}; :' > /dev/null 2>&1 < /dev/null & sleep 1; echo started`;
  const outer = start(['npx', 'cotal', ...work('outer', '--limit', '1', '--', 'sh', '-c', job)]);
  const scripts = ['background', 'file'].map((name) => start(['npm', 'run', name]));
  expect((await ask('outer')).stdout).toBe('started\n');
  expect((await ask('inner')).stdout).toBe('hello\n');
  expect((await ws.shell(`kill -KILL $(cat ${parent})`)).code).toBe(0);
  await Promise.all([outer, ...scripts].map(({ ended }) => ended));
  await stopsThroughNpx();
  for (const name of ['inner', 'scripted', 'filed']) expect((await ask(name, 'still')).stdout).toBe('still\n');
});

it('given to Node.js, the command gets its arguments and stdin, and gives its exit code', async () => {
  const worker = start([process.execPath, COTAL, ...work('given', '--', 'sh', '-c', 'echo "$0"; cat', 'two  words')]);
  const asking = start([process.execPath, COTAL, 'ask', '--to', 'given', '-', '--as', 'boss', ...root]);
  asking.child.stdin.end('piped');
  expect(await asking.closed).toEqual([0, null]);
  expect(asking.said).toContain('two  words\npiped');
  expect(await start([process.execPath, COTAL, 'no-such-command']).ended).toEqual([64, null]);
  worker.child.kill('SIGHUP');
  expect(await worker.closed).toEqual([0, null]);
  expect(worker.said).toContain('stopping (SIGHUP)');
});

it('one Ctrl-C that arrives twice, directly and through a wrapper, lets ask say how to go on', async () => {
  const asking = start([process.execPath, COTAL, 'ask', '--to', 'absent', 'hello', '--as', 'boss', ...root]);
  await says(asking, 'no reader of absent is connected');
  process.kill(-asking.child.pid, 'SIGINT');
  expect(await asking.closed).toEqual([null, 'SIGINT']);
  expect(asking.said).toContain('to wait again');
});

it('given to Node.js, a daemon counts as one, and stops when that process is killed', async () => {
  const standby = start([process.execPath, COTAL, 'deliver', '--standby', ...root]);
  await until(() => standby.said !== '', 'the standby starts', 120_000);
  expect(ws.processes().filter(({ line }) => line.includes('deliver --standby'))).toHaveLength(1);
  standby.child.kill('SIGKILL');
  await until(() => !isRunning('deliver --standby'), 'the standby ends', 120_000);
});

it('a SIGTERM to "npm start" stops its mesh', async () => {
  const own = join(ws.folder, 'own');
  mkdirSync(own);
  const words = ['--port', '0', '--space', 'own', '--no-manager', '--no-delivery', '--root', own];
  const npm = start(['npm', 'start', '--', ...words], process.cwd());
  await says(npm, 'is up');
  npm.child.kill('SIGTERM');
  await until(() => !isRunning(own), 'the mesh ends', 120_000);
});
