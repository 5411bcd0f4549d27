/** What a folder remembers for later starts, and that the mesh of another folder does not override it. */
import { once } from 'node:events';
import { cpSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { recordMesh } from '../../../src/services/local/broker/mesh-registry.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

const LONG = { timeout: 300_000 };
const ws = new Workstation({}, { manager: true });
const standby = join(ws.folder, 'standby');
let [daemonPort, managerPort, standbyPort] = [0, 0, 0];

const status = (port, path = 'readyz') =>
  fetch(`http://127.0.0.1:${port}/${path}`).then(
    (response) => response.status,
    () => 'closed',
  );
async function ok(words, more = {}) {
  const ran = await ws.run(words, more);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}

beforeAll(async () => {
  [daemonPort, managerPort, standbyPort] = await freeNodePorts(3);
  const http = ['--http', daemonPort, '--manager-http', managerPort];
  await ok(['up', '-d', '--port', 0, '--tls', '--durability', 'relaxed', ...http]);
}, LONG.timeout);
afterAll(() => ws.dispose());

it('cotal up remembers --http and --manager-http until off, and only warns of a taken port', LONG, async () => {
  expect(readFileSync(ws.file('broker/mesh.json'), 'utf8')).not.toMatch(/http/i);
  expect((await ws.run(['up', '-d', '--manager-http', 'of'])).stderr).toContain('--manager-http');
  expect((await ws.run(['up', '-d', '--replicas', 3, '--http', 'off'])).code).toBe(1);
  await ok(['down', 'manager']);
  await ok(['down', 'delivery']);
  const squatter = createServer((socket) => socket.destroy()).listen(daemonPort, '127.0.0.1');
  await once(squatter, 'listening');
  const again = await ok(['up', '--detach', '--standby']).finally(() => squatter.close());
  expect(again.stderr).toContain(`no metrics on port ${daemonPort} yet: EADDRINUSE`);
  expect(await status(managerPort, 'healthz')).toBe(200);
  await until(async () => (await status(daemonPort)) === 200, 'the daemon does not take the port once it is free');

  expect((await ok(['up', '-d', '--manager-http', 'OFF'])).stderr).toMatch(/^! up: manager was already running/m);
  await ok(['down', 'manager']);
  expect((await ok(['up', '-d'])).stderr).not.toContain('without');
  expect([await status(daemonPort), await status(managerPort)]).toEqual([200, 'closed']);
});

it('the folder of a standby remembers --http', LONG, async () => {
  await ok(['cluster', 'standby', '--out', standby]);
  const env = { COTAL_HOME: join(ws.folder, 'other-machine') };
  for (const words of [['--http', standbyPort], []]) {
    const daemon = ws.start(['deliver', '--standby', '--root', standby, ...words], { env });
    await until(async () => (await status(standbyPort, 'healthz')) === 200, daemon.stderr);
    daemon.kill('SIGTERM');
    await daemon.ended;
    await ok(['cluster', 'standby', '--out', standby]);
  }
});

it('a folder that names its own servers uses them and its CA, whatever the machine has recorded', LONG, async () => {
  const { servers } = (await ok(['cluster', 'standby', '--out', standby, '--json'])).json();
  const env = { COTAL_HOME: join(ws.folder, 'used-machine') };
  const stale = { url: `nats://127.0.0.1:${managerPort}`, durability: 'strict', updatedAt: 1 };
  const cases = [
    [{ space: 'main', root: join(ws.folder, 'trial') }, []],
    [{ space: 'trial', root: standby }, ['--server', servers]],
    [{ space: 'main', root: standby, url: servers }, []],
  ];
  for (const [record, words] of cases) {
    recordMesh({ home: env.COTAL_HOME, record: { ...stale, ...record } });
    const daemon = ws.start(['deliver', '--standby', '--root', standby, '--http', 'off', ...words], { env });
    await Promise.race([ws.said(daemon, 'standing by'), daemon.ended]);
    daemon.kill('SIGTERM');
    expect(await daemon.ended, daemon.stderr()).toMatchObject({ code: 0 });
  }

  // With the keys, it is a workspace of servers that somebody else runs.
  cpSync(ws.file('auth'), join(standby, '.cotal/auth'), { recursive: true });
  recordMesh({ home: env.COTAL_HOME, record: { ...stale, ...cases[0][0] } });
  await ok(['agent', 'list', '--root', standby], { env });
});
