/** A broker with 128 file descriptors, and an agent that leaks connections. */

import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { connect as connectDriver, credsAuthenticator } from '@nats-io/transport-node';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();
const ws = new Workstation({}, { manager: true });
const clients = [];
let url: string;

async function ran(line: string, code = 0) {
  const result = await ws.run(line.split(' '));
  expect(result.code, `${line}\n${result.stdout}\n${result.stderr}`).toBe(code);
  return result;
}
async function up() {
  const started = await ws.shell('ulimit -n 128; cotal up --detach --port 0 --json');
  expect(started.code, started.stderr).toBe(0);
  url = started.json().broker.url;
}
async function connect(name: string) {
  const agent = await connectAgent({ url, creds: ws.read(`space.KEY/agents/local.${name}.creds`) });
  clients.push(agent);
  return agent;
}
/** Returns the error that ends the leak. */
async function leak(name: string, count = 140) {
  try {
    for (let n = 0; n < count; n++) await connect(name);
  } catch (error) {
    return error;
  }
}
const closeAll = () => Promise.all(clients.splice(0).map((each) => each.close()));
const limitOf = async (space: string) =>
  (await ran(`status --json --space ${space}`)).json().facts.find(({ name }) => name === 'agents.connections').value
    .limit;

beforeAll(up);
afterAll(async () => {
  await closeAll();
  await ws.dispose();
});

it('a leak is named and then refused, while connected agents and the commands of the operator work', async () => {
  for (const name of ['alice', 'bob', 'leaky']) await ran(`agent add ${name} --direct`);
  const [alice, bob] = [await connect('alice'), await connect('bob')];
  void bob.work(() => 'here');
  expect(await leak('leaky', 26)).toBeUndefined();
  expect((await ran('doctor', 1)).stdout).toContain('28 open, of at most 32; local.leaky has the most (26)');

  expect(await leak('leaky')).toMatchObject({ code: 'broker.full' });
  // The client by itself says why only if its login was still written. Once it always does, `refused-dials.ts` can go.
  const authenticator = credsAuthenticator(Buffer.from(ws.read('space.KEY/agents/local.leaky.creds')));
  await expect(connectDriver({ servers: url, authenticator })).rejects.toThrow(/maximum account|EPIPE|ECONNRESET/);
  expect((await ran('post --to bob hello --as alice', 1)).stderr).toContain('limit of connections');
  expect(JSON.stringify(await alice.ask({ to: 'bob', text: 'anybody?' }))).toContain('here');
  expect((await ran('status')).stdout).toMatch(/^✓ delivery /);
  expect((await ran('doctor', 1)).stdout.match(/^[✗?] \S+/gm)).toEqual(['✗ agents.connections']);
  await ran('agent retire leaky');
  await ran('doctor');
});

it('at the limit, the operator lists, retries, drops and cancels jobs', async () => {
  for (const name of ['boss', 'clerk']) await ran(`agent add ${name} --direct`);
  const before = clients.length;
  const [boss, clerk] = [await connect('boss'), await connect('clerk')];
  for (const id of ['one', 'two']) await boss.post({ to: 'clerk', id, text: id });
  await clerk.work(() => Promise.reject(new Error('broken')), { attempts: 1, limit: 2 });
  expect(await leak('boss')).toMatchObject({ code: 'broker.full' });

  expect((await ran('parked')).stdout.match(/parked at .*: broken$/gm)).toHaveLength(2);
  expect((await ran('job one --retry')).stdout).toContain('is pending again');
  expect((await ran('parked --as clerk --drop all')).stdout).toContain('was dropped');
  const waiting = boss.ask({ to: 'clerk', id: 'one' }).catch((error) => error);
  expect(await ran('job one --cancel')).toMatchObject({ stdout: expect.stringContaining('cancelled'), stderr: '' });
  expect(await waiting).toMatchObject({ facts: { outcome: 'gone' } });
  await Promise.all(clients.splice(before).map((each) => each.close()));
});

it('the question of a running job waits at the limit, and does not fail its run', async () => {
  await ran('agent add planner --direct');
  await ran('post --to planner plan --as alice');
  const script = 'echo begun; until [ -e full ]; do sleep 0.1; done; "$0" ask --child --to bob well --as planner';
  const command = ['sh', '-c', script, resolve('bin/cotal')];
  const worker = ws.start(['work', '--root', ws.root, '--as', 'planner', '--limit', '1', '--', ...command]);
  onTestFinished(() => worker.kill('SIGKILL'));
  await ws.said(worker, 'begun');
  const before = clients.length;
  await leak('alice');
  writeFileSync(join(ws.folder, 'full'), '');
  await ws.said(worker, 'limit of connections');
  expect(worker.stderr()).toContain('limit of connections; still waiting');
  await Promise.all(clients.splice(before).map((each) => each.close()));
  expect([(await worker.ended).code, worker.stdout()]).toEqual([0, expect.stringContaining('here')]);
});

it('signers with more descriptors keep the limit, down works at it, and the next start shares it among the spaces', async () => {
  await ran('up --detach');
  await ran('agent rotate alice');
  await ran('up --detach --space other --no-delivery --no-manager');
  expect([await limitOf('main'), await limitOf('other')]).toEqual([32, 8]);
  expect(await leak('alice')).toMatchObject({ code: 'broker.full' });
  await ran('down --space main');
  await closeAll();
  await ws.quiet();
  await up();
  expect(await limitOf('main')).toBe(8);
});
