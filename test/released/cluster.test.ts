/** The folders that release 07c95f0 handed out for a cluster with TLS. Two posts are pending for bob. */
import { spawn } from 'node:child_process';
import { globSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent, textOf } from '../../src/client/client.ts';
import { findNatsServer } from '../../src/services/local/broker/nats-binary.ts';
import { ROUTE_OFFSET } from '../../src/services/local/broker/node-folders.ts';
import { freeNodePorts } from '../../src/torture/brokers.ts';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';
import { unpack } from './samples.ts';

const PORTS = [14221, 14222, 14223];

/** Moves the sample to free ports. The names of the nodes, which end in `-PORT`, stay. */
async function moveToFreePorts(folder: string) {
  const free = await freeNodePorts(PORTS.length);
  const moved = new Map<string, string>(
    PORTS.flatMap((port, n) => [0, ROUTE_OFFSET].map((by) => [`${port + by}`, `${(free[n] ?? 0) + by}`] as const)),
  );
  for (const file of globSync(['nodes/*/nats.conf', '*/.cotal/broker/mesh.json', '*.creds'], { cwd: folder })) {
    const text = readFileSync(join(folder, file), 'utf8');
    writeFileSync(
      join(folder, file),
      text.replace(/(?<=: ?)\d{5}\b/g, (port) => moved.get(port) ?? port),
    );
  }
}

it('a cluster set up by an earlier release delivers its pending posts with its old configuration and credential files', async () => {
  const ws = new Workstation({}, { manager: true });
  onTestFinished(async () => void (await ws.dispose()));
  unpack('cluster-07c95f0.tgz', ws.folder);
  await moveToFreePorts(ws.folder);
  const { path } = await findNatsServer();
  for (const port of PORTS) {
    const cwd = join(ws.folder, 'nodes', `127.0.0.1-${port}`);
    spawn(path, ['-c', 'nats.conf', '-l', join(cwd, 'log')], { cwd, stdio: 'ignore' });
  }
  const connect = async (name: string) => {
    const creds = readFileSync(join(ws.folder, `${name}.creds`));
    const agent = await until(() => connectAgent({ creds, journal: { tell: () => {} } }), `${name} connects`, 90_000);
    onTestFinished(() => agent.close());
    return agent;
  };
  const [alice, bob] = [await connect('alice'), await connect('bob')];
  await until(() => alice.post({ channel: 'team.plan', text: 'plan 3', id: '3' }), 'CHAT has a leader', 90_000);

  // The store has format 1, which only `up` converts.
  const startStandby = () => ws.start(['deliver', '--standby'], { cwd: join(ws.folder, 'standby') });
  const early = startStandby();
  expect([(await early.ended).code, early.stderr()]).toEqual([1, expect.stringContaining('run "cotal up"')]);
  renameSync(join(ws.folder, 'mesh', '.cotal'), join(ws.root, '.cotal'));
  const up = async (...flags: string[]) => {
    const { code, stderr } = await ws.run(['up', '--detach', ...flags]);
    expect([code, stderr]).toEqual([0, expect.not.stringContaining('rebuild')]);
  };
  await up('--no-delivery', '--no-manager');

  const standby = startStandby();
  const texts = [];
  for await (const post of bob.read({ limit: 3, idleMs: 90_000 })) {
    texts.push(textOf(post.message));
    await post.confirm();
  }
  expect(texts, standby.stderr()).toEqual(['plan 1', 'plan 2', 'plan 3']);
  standby.kill('SIGTERM');
  expect((await standby.ended).code).toBe(0);

  await up();
  expect((await ws.run(['doctor'])).stdout).toMatch(/store\.layout.*up to date/);
  expect((await ws.run(['members', 'team.plan', '--json'])).json().durable).toEqual(['local.bob']);
});
