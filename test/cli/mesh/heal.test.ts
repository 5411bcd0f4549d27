/** `cotal up` after parts of a mesh were killed. The tests share one mesh and build on each other. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { startOf } from '../../../src/services/local/processes/processes.ts';
import { Runbook } from '../../support/runbook.ts';
import { until } from '../../support/until.ts';
import { runs, Workstation } from '../../support/workstation.ts';

const station = new Workstation(
  { COTAL_DELIVERY_BROKER_GONE_MS: '60000', COTAL_MANAGER_DRAIN_MS: '500' },
  { manager: true, scaled: true },
);
afterAll(() => station.dispose());

const pidsOf = (verb: string) =>
  station
    .processes()
    .filter(({ line }) => line.includes(` ${verb} --space `))
    .map(({ pid }) => pid);
const children = () => [...pidsOf('deliver'), ...pidsOf('manager')];

async function kill(...parts: ('broker' | 'delivery' | 'manager')[]) {
  const pids = parts.map((part) => station.recorded(part) ?? expect.unreachable(`${part} is not recorded`));
  for (const pid of pids) process.kill(pid, 'SIGKILL');
  await until(() => !pids.some(runs), 'they still run');
}

async function up(...words: string[]) {
  const ran = await station.run(['up', '--detach', '--json', ...words]);
  expect(ran.code, ran.stderr + station.log() + station.read('manager.KEY.log')).toBe(0);
  expect(children()).toEqual([station.recorded('delivery'), station.recorded('manager')]);
  return { stderr: ran.stderr, url: ran.json<{ broker: { url: string } }>().broker.url };
}

it('cotal up starts no second daemon or manager beside those of an "up" that was killed', async () => {
  const killed = station.start(['up', '--detach', '--port', 0]);
  const first = await until(() => children().length === 2 && children(), killed.stderr);
  killed.kill('SIGKILL');
  for (const pid of first) process.kill(pid, 'SIGSTOP');
  await killed.ended;
  const next = station.start(['up', '--detach']);
  await station.said(next, 'manager is already running');
  for (const pid of first) process.kill(pid, 'SIGCONT');
  expect((await next.ended).code, next.stderr()).toBe(0);
  expect(children()).toEqual(first);
});

it('cotal up --port 0 restarts a killed broker on the port that the running daemon and manager use', async () => {
  const [before, { port }] = [children(), JSON.parse(station.read('broker/mesh.json') ?? '')];
  await kill('broker');
  expect((await up('--port', '0')).url).toBe(`nats://127.0.0.1:${port}`);
  expect(children()).toEqual(before);
});

it('cotal up --port 0 starts a new broker when the recorded one dies while it is being asked', async () => {
  const [before, { port }] = [children(), JSON.parse(station.read('broker/mesh.json') ?? '')];
  await kill('broker');
  // Like a killed broker whose last thread waits for the disk, it has a port and no command line.
  const script = `process.title = '';
    const server = require('node:net').createServer(() => process.kill(process.pid, 'SIGKILL'));
    server.listen(0, '127.0.0.1', () => process.stdout.write(String(server.address().port)));`;
  const dying = spawn(process.execPath, ['-e', script]);
  onTestFinished(() => void dying.kill('SIGKILL'));
  const nats = [`nats://127.0.0.1:${await once(dying.stdout, 'data')}`];
  writeFileSync(station.file(`broker/nats-server_${dying.pid}.ports`), JSON.stringify({ nats }));
  writeFileSync(station.file('broker.KEY.pid'), `${dying.pid}\n${startOf(dying.pid ?? 0)}\n`);
  expect((await up('--port', '0')).url).toBe(`nats://127.0.0.1:${port}`);
  expect([dying.signalCode, children()]).toEqual(['SIGKILL', before]);
});

it('cotal up --port 0 replaces daemon and manager when the port of the killed broker is taken', async () => {
  const [before, { port }] = [children(), JSON.parse(station.read('broker/mesh.json') ?? '')];
  await kill('broker');
  const taken = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
  await once(taken, 'listening');
  const { stderr } = await up('--port', '0').finally(() => taken.close());
  expect(stderr).toContain(`manager (pid ${before[1]}) still dials nats://127.0.0.1:${port}; replacing it`);
  expect(before.some(runs)).toBe(false);
});

it('cotal up --standby succeeds at the first try after daemon and broker were killed', async () => {
  await kill('delivery', 'broker');
  const book = new Runbook('repairing.md#a-part-is-not-running');
  await book.run('A part is not running', station);
  expect(book.left).toEqual([]);
  expect(children()).toEqual([station.recorded('delivery'), station.recorded('manager')]);
});
