import { spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { until } from '../../support/until.ts';
import { runs, Workstation } from '../../support/workstation.ts';

const ws = new Workstation();
const older = join(ws.folder, 'nats-server');
const refused = { code: 1, stderr: expect.stringContaining('nats-server 2.15.0; at least 2.15.1 is required') };

beforeAll(async () => {
  // The real server, with another version number in it.
  const { path, version } = await findNatsServer();
  const program = readFileSync(path, 'latin1').replaceAll(version, '2.15.0');
  writeFileSync(older, program, { encoding: 'latin1', mode: 0o755 });
});
afterAll(async () => expect(await ws.dispose()).toEqual([]));

it('up refuses an old nats-server in COTAL_NATS_SERVER before it makes any keys', async () => {
  expect(await ws.run(['up', '--port', 0, '--detach'], { env: { COTAL_NATS_SERVER: older } })).toMatchObject(refused);
  expect([existsSync(ws.file('auth')), ws.processes()]).toEqual([false, []]);
});

it('an old broker that already runs is refused, doctor names it, down stops it, and the advice works', async () => {
  const [port] = await freeNodePorts(1);
  expect((await ws.run(['up', '--port', port, '--detach'])).code).toBe(0);
  for (const pid of [ws.recorded('delivery'), ws.recorded('broker')]) {
    process.kill(pid, 'SIGTERM');
    await until(() => !runs(pid), 'it still runs');
  }
  // As an earlier release has started it.
  const { pid } = spawn(older, ['-c', ws.file('broker/nats-server.conf')], { stdio: 'ignore' });
  await until(() => existsSync(ws.file(`broker/nats-server_${pid}.ports`)), 'the old broker does not listen');

  expect(await ws.run(['up', '--detach', '--space', 'other'])).toMatchObject(refused);
  expect(existsSync(ws.file(`auth/space.${Buffer.from('other').toHex()}.json`))).toBe(false);
  for (const command of ['up --detach', 'deliver', 'manager', 'agent add bob'])
    expect(await ws.run(command.split(' ')), command).toMatchObject(refused);
  expect((await ws.run(['doctor'])).stdout).toContain('! plane3 needs nats-server 2.15.1 or later');

  expect((await ws.run(['down'])).code).toBe(0);
  expect(runs(pid)).toBe(false);
  expect((await ws.run(['up', '--detach'])).code).toBe(0);
  expect((await ws.run(['down'])).code).toBe(0);
});
