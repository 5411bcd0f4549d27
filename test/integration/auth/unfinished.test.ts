/** Changes to credentials that end half-way, and those that take two steps on purpose. */
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { finishRotations } from '../../../src/cli/agents/finish-rotations.ts';
import { connectAgent } from '../../../src/client/client.ts';
import { readGrant } from '../../../src/domain/client/agent-identity.ts';
import { filesOf } from '../../../src/launcher/backup/workspace.ts';
import { keyFacts } from '../../../src/launcher/doctor/key-facts.ts';
import {
  addAgent,
  grantAgent,
  openWorkstation,
  resignAgents,
  retire,
  rotateAgent,
} from '../../../src/manager/embed.ts';
import { readCreds } from '../../../src/services/credential.ts';
import { saveSettings } from '../../../src/services/local/broker/saved-settings.ts';
import { withNewKey } from '../../../src/services/local/keys/auth-store.ts';
import { cotalOf } from '../../support/cli.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { letIn } from '../../support/revocations.ts';
import { until } from '../../support/until.ts';

const suite = deliverySuite();
afterEach(() => void vi.useRealTimers());

async function open(root = suite.mesh.root) {
  const local = { mode: 'auth', host: '127.0.0.1', port: 0, durability: 'relaxed', tls: false };
  saveSettings(root, { ...local, version: 2, servers: [suite.mesh.url], spaces: { main: {} } });
  const station = await openWorkstation({ root, space: 'main', url: suite.mesh.url });
  onTestFinished(() => station.close());
  return station;
}
const add = (station, name) => addAgent(station, { name, read: ['team.>'], post: ['team.>'] });
const getIn = (...agents) => letIn(suite.mesh.url, ...agents.map(({ creds }) => creds));
const fileOf = ({ credsPath }) => ({ creds: readFileSync(credsPath, 'utf8') });
const factsOf = ({ root, dial, connection }) => keyFacts({ root, space: 'main', dial, connection });
const failing = async (station) => (await factsOf(station)).filter(({ ok }) => !ok).map(({ name }) => name);
const fix = ({ root }) => finishRotations({ root, space: 'main' });

/** The station of a process that dies at its nth write to the broker, just before it or just after. */
function dying(station, nth) {
  let left = nth;
  const die = () => {
    if (left-- <= 0) throw new Error('killed');
  };
  const mortal =
    (write) =>
    async (...asked) => {
      die();
      const outcome = await write(...asked);
      die();
      return outcome;
    };
  const { rows, revoke, keyring } = station.ports;
  const ports = {
    rows: { read: rows.read.bind(rows), keys: rows.keys.bind(rows), write: mortal(rows.write.bind(rows)) },
    revoke: mortal(revoke),
    keyring: { ...keyring, change: mortal(keyring.change) },
  };
  return { ...station, ports: { ...station.ports, ...ports } };
}

it('cotal doctor names a rotation that ended at any of its steps, and --fix finishes it', async () => {
  const station = await open();
  const lockedOut = [];
  for (let nth = 0; ; nth++) {
    const bob = await add(station, `bob${nth}`);
    const { principal } = bob;
    const ended = await rotateAgent(dying(station, nth), { principal, post: ['news'] }).catch((error) => error);
    if (!(ended instanceof Error)) break;
    expect(ended.message).toContain('killed');
    const left = fileOf(bob);
    const [works] = await getIn(left);
    lockedOut.push(!works);
    expect(await failing(station), `step ${nth}`).toEqual(['agents.rotated', ...(works ? [] : ['agents.accepted'])]);
    await expect(grantAgent(station, { principal, post: ['>'] })).rejects.toMatchObject({ code: 'agent.rotating' });

    expect(await fix(station)).toContainEqual(expect.stringContaining(`finished the rotation of ${principal}`));
    expect(await getIn(bob, fileOf(bob)), `step ${nth}`).toEqual([false, true]);
    expect(readGrant(readCreds(fileOf(bob).creds, '').claims, 'main', principal).post).toEqual(['news']);
    if (left.creds !== bob.creds) expect(fileOf(bob)).toEqual(left);
    expect(await failing(station), `step ${nth}`).toEqual([]);
  }
  expect(lockedOut.map(Number).join('')).toMatch(/^0+1+0+$/);
});

it('neither a refused rotation nor that of a retired agent is finished later', async () => {
  const station = await open();
  const { principal } = await add(station, 'bob');
  await expect(rotateAgent(station, { principal: 'local.nobody' })).rejects.toMatchObject({ code: 'agent.unknown' });
  expect(await failing(station)).toEqual([]);
  await expect(rotateAgent(dying(station, 2), { principal, post: ['>'] })).rejects.toThrow('killed');
  await retire(station.ports, { principal });
  const next = await add(station, 'bob');
  expect((await cotalOf(suite.mesh).run('doctor', '--fix')).stderr).toContain('forgot the rotation of local.bob');
  expect([await failing(station), fileOf(next).creds]).toEqual([[], next.creds]);
});

it('an older copy of the workspace exports no dead file, and its doctor --fix cuts nobody off', async () => {
  const station = await open();
  const [alice, bob, carol] = [await add(station, 'alice'), await add(station, 'bob'), await add(station, 'carol')];
  const root = join(suite.mesh.root, 'copy');
  cpSync(join(suite.mesh.root, '.cotal'), join(root, '.cotal'), {
    recursive: true,
    filter: (path) => !path.includes('broker'),
  });
  const older = await open(root);
  const rotated = await rotateAgent(station, { principal: bob.principal });
  await retire(station.ports, { principal: carol.principal });
  const cotal = cotalOf(suite.mesh, { cwd: root });

  const dead = await cotal.run('agent', 'export', 'bob', '--json');
  expect([dead.code, dead.last().error.code]).toEqual([1, 'agent.refused']);
  expect(() => readFileSync(join(root, 'bob.creds'))).toThrow('ENOENT');
  expect((await cotal.run('agent', 'export', 'alice', '--json')).last()).toMatchObject({ checked: true });
  await fix(older);
  expect((await factsOf(older)).filter(({ ok }) => !ok)).toMatchObject([{ value: { refused: ['local.bob'] } }]);
  expect(await getIn(alice, rotated)).toEqual([true, true]);
});

it('cotal agent resign in two steps cuts nobody off, and doctor shows a forgotten second step', async () => {
  const station = await open();
  const [alice, bob] = [await add(station, 'alice'), await add(station, 'bob')];
  const cotal = cotalOf(suite.mesh);
  const resigned = async () => (await factsOf(station)).find(({ name }) => name === 'agents.resigned');
  const running = await connectAgent({ url: suite.mesh.url, creds: alice.creds, journal: { tell: () => {} } });
  onTestFinished(() => running.close());
  await station.ports.keyring.change(withNewKey);
  await expect(resignAgents(station, { step: 'drop' })).rejects.toThrow('local.alice has not been signed again');
  expect(await resigned()).toMatchObject({ ok: true, value: null });

  expect((await cotal.run('agent', 'resign', '--keep-old')).stdout).toContain('cotal agent export local.alice');
  const exported = fileOf(alice);
  await resignAgents(station, { step: 'sign' });
  // A retirement drops the keys that nobody has.
  await retire(station.ports, { principal: bob.principal });
  expect(exported.creds).not.toBe(alice.creds);
  expect(await getIn(alice, exported, bob)).toEqual([true, true, false]);
  expect(await resigned()).toMatchObject({ ok: true, value: { connected: ['local.alice'] } });
  expect(Object.keys(filesOf({ root: station.root, space: 'main' })).join()).toContain('resigning.json');
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 25 * 3_600_000 });
  expect(await resigned()).toMatchObject({ ok: false, words: expect.stringContaining('--drop-old') });
  vi.useRealTimers();

  await expect(resignAgents(station, { step: 'drop' })).rejects.toThrow('connected with it: local.alice');
  await running.close();
  await until(async () => (await resigned()).value.connected.length === 0, 'alice is still connected');
  const dropped = await cotal.run('agent', 'resign', '--drop-old', '--json');
  expect(dropped.last()).toMatchObject({ droppedKeys: 1, signed: [] });
  expect(await resignAgents(station, { step: 'drop' })).toMatchObject({ droppedKeys: 0 });
  expect(await getIn(alice, exported, bob)).toEqual([false, true, false]);
  expect(await resigned()).toMatchObject({ ok: true, value: null });
});

it('adding an agent starts no process, which would hold up a large host', async () => {
  const station = await open();
  await add(station, 'first');
  const { root } = station;
  writeFileSync(join(root, 'flock'), `#!/bin/sh\n: > '${root}/forked'\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${root}:${process.env.PATH}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const { principal } = await add(station, 'second');
  expect(existsSync(join(root, 'forked'))).toBe(false);
  await rotateAgent(station, { principal });
  expect(existsSync(join(root, 'forked'))).toBe(true);
});
