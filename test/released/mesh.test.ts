/** A workspace as release 2cb570c left it: one account, pending posts, a retired agent, a timer. Its keys are throw-away keys. */
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { accountsOf, addPlaneAccount, meshKeys } from '../../src/services/local/auth-store.ts';
import { startBroker, stopBroker } from '../../src/services/local/broker.ts';
import { mint } from '../../src/services/local/mint.ts';
import { findNatsServer } from '../../src/services/local/nats-binary.ts';
import { connectOnce } from '../../src/services/nats/connection/connect.ts';
import { Workstation } from '../support/workstation.ts';
import { unpack } from './samples.ts';

let ws: Workstation;
let expected: Record<string, string[]> & { surfaces: Record<string, string[]> };
beforeEach(() => {
  ws = new Workstation({}, { manager: true, scaled: false });
  unpack('mesh-2cb570c.tgz', ws.folder);
  renameSync(join(ws.folder, 'mesh', '.cotal'), join(ws.root, '.cotal'));
  expected = JSON.parse(readFileSync(join(ws.folder, 'expected.json'), 'utf8'));
});
afterEach(() => ws.dispose());

async function cotal(...words: string[]) {
  const ran = await ws.run(words);
  expect(ran.code, ran.stdout + ran.stderr).toBe(0);
  return ran;
}
const up = () => cotal('up', '--detach', '--port', '0');
const plans = async (...words: string[]) => (await cotal(...words)).stdout.match(/(?<!\.)plan \d/g);
const keys = () => meshKeys({ root: ws.root, space: 'main', create: false });

/** Starts a broker on the keys as they are, as the released version did. */
async function brokerOfOneAccount(root: string) {
  const { operator, space } = await keys();
  const credential = await mint(
    { operator, space },
    { profile: { profile: 'provisioner', space: 'main' }, name: 'test' },
  );
  const started = await startBroker({
    root,
    port: -1,
    durability: 'strict',
    binary: await findNatsServer(),
    log: join(ws.folder, 'broker.log'),
    auth: { operator, spaces: [space] },
    dial: (url) => connectOnce({ url, name: 'test', credential }),
  });
  if (started.kind !== 'started') throw new Error(JSON.stringify(started));
  onTestFinished(async () => void (await stopBroker(started.child)));
  const settings = { ...JSON.parse(ws.read('broker/mesh.json') ?? ''), port: Number(new URL(started.url).port) };
  writeFileSync(ws.file('broker/mesh.json'), JSON.stringify(settings));
}

it('cotal up migrates an old workspace from one NATS account to two, once, and keeps its data and agent credentials', async () => {
  const creds = ws.read('space.KEY/agents/local.bob.creds');
  const { revoked } = (await keys()).space;
  expect((await up()).stderr).toContain('moved the streams of space main');
  for (const [name, posts] of Object.entries(expected.surfaces))
    expect(await plans('inbox', '--as', name)).toEqual(posts);
  expect((await cotal('members', 'team.plan', '--json')).json().durable).toEqual(expected['members of team.plan']);
  expect(await plans('channel', 'history', 'team.plan', '--as', 'bob')).toEqual(expected['history of team.plan']);
  expect((await cotal('agent', 'list')).stdout).toMatch(/gone.*retired/);
  expect((await cotal('timer', 'list')).stdout).toContain(expected.timer);
  expect((await keys()).space.revoked).toMatchObject(revoked);
  expect((await cotal('doctor')).stdout).toMatch(/store\.layout.*up to date/);
  await cotal('post', 'team.plan', 'plan 4', '--as', 'alice');
  await cotal('down');
  expect((await up()).stderr).not.toContain('moved');
  expect(await plans('inbox', '--as', 'bob')).toEqual(['plan 4']);
  expect(ws.read('space.KEY/agents/local.bob.creds')).toBe(creds);
});

const storeOf = async (account: 'agents' | 'plane') =>
  join(ws.file('broker/store/jetstream'), accountsOf((await keys()).space)[account]);
const STEPS = [
  async () => {
    rmSync(ws.file('broker/nats-server.conf'));
    rmSync(join(ws.file('broker/accounts'), `${accountsOf((await keys()).space).agents}.jwt`));
  },
  () => addPlaneAccount({ root: ws.root, space: 'main' }),
  async () => renameSync(await storeOf('agents'), await storeOf('plane')),
];

it.each([
  ['removing the old broker configuration', 1],
  ['adding the second account', 2],
  ['moving the streams', 3],
])('cotal up finishes a migration from one NATS account to two that was interrupted after %s', async (_, done) => {
  for (const step of STEPS.slice(0, done)) await step();
  await up();
  expect(await plans('inbox', '--as', 'bob')).toEqual(expected.surfaces.bob);
  await cotal('doctor');
});

it('cotal up refuses to migrate an old workspace whose streams exist under both NATS accounts, and names both folders', async () => {
  await addPlaneAccount({ root: ws.root, space: 'main' });
  cpSync(await storeOf('agents'), await storeOf('plane'), { recursive: true });
  const { code, stderr } = await ws.run(['up', '--detach', '--port', '0']);
  expect(code).not.toBe(0);
  expect(stderr).toContain(`both in ${await storeOf('agents')} and in ${await storeOf('plane')}`);
});

it('an old workspace with one NATS account still delivers while its broker runs, and cotal doctor says to migrate it to two', async () => {
  await brokerOfOneAccount(ws.root);
  await cotal('up', '--detach');
  expect(await plans('inbox', '--as', 'bob')).toEqual(expected.surfaces.bob);
  const doctor = await ws.run(['doctor']);
  expect([doctor.code, doctor.stdout + doctor.stderr]).toEqual([
    1,
    expect.stringContaining('move the space to two accounts'),
  ]);
  await cotal('down');
  await up();
  expect(await plans('inbox', '--as', 'carol')).toEqual(expected.surfaces.carol);
  await cotal('doctor');
});

it('cotal up refuses to migrate an old workspace to two NATS accounts while an external broker serves it', async () => {
  await brokerOfOneAccount(join(ws.folder, 'elsewhere'));
  const before = ws.read('auth/space.KEY.json');
  expect((await ws.run(['up', '--detach'])).code).not.toBe(0);
  expect(ws.read('auth/space.KEY.json')).toBe(before);
});
