/** A workspace as release 2cb570c left it: one account, pending posts, a retired agent, a timer. Its keys are throw-away keys. */
import { cpSync, existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { openWorkstation, resignAgents } from '../../src/manager/embed.ts';
import { startBroker, stopBroker } from '../../src/services/local/broker/broker.ts';
import { findNatsServer } from '../../src/services/local/broker/nats-binary.ts';
import { accountsOf, addPlaneAccount, meshKeys } from '../../src/services/local/keys/auth-store.ts';
import { mint } from '../../src/services/local/keys/mint.ts';
import { connectOnce } from '../../src/services/nats/connection/connect.ts';
import { reuseProcess } from '../support/reused-process.ts';
import type { Workstation } from '../support/workstation.ts';
import { MeshSample } from './mesh-sample.ts';

reuseProcess();

let mesh: MeshSample;
let ws: Workstation;
beforeEach(() => {
  mesh = new MeshSample('2cb570c', { manager: true }).withWorkspace();
  ws = mesh.ws;
});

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
  const stop = async () => void (await stopBroker(started.child));
  onTestFinished(stop);
  const settings = { ...JSON.parse(ws.read('broker/mesh.json') ?? ''), port: Number(new URL(started.url).port) };
  writeFileSync(ws.file('broker/mesh.json'), JSON.stringify(settings));
  return { url: started.url, stop };
}

it('cotal up migrates an old workspace from one NATS account to two, once, and keeps its data and agent credentials', async () => {
  const creds = ws.read('space.KEY/agents/local.bob.creds');
  const { revoked } = (await keys()).space;
  expect(await mesh.up()).toContain('moved the streams of space main');
  await mesh.expectRecords();
  expect((await keys()).space.revoked).toMatchObject(revoked);
  expect((await mesh.cotal('doctor')).stdout).toMatch(/store\.layout.*up to date/);
  await mesh.post('plan 4');
  await mesh.cotal('down');
  expect(await mesh.up()).not.toContain('moved');
  await mesh.expectPending('bob', ['plan 4']);
  expect(ws.read('space.KEY/agents/local.bob.creds')).toBe(creds);
});

const storeOf = async (account: 'agents' | 'plane') =>
  join(ws.file('broker/store/jetstream'), accountsOf((await keys()).space)[account]);
async function expectTwoAccounts() {
  const stores = [await storeOf('agents'), await storeOf('plane')];
  expect(stores.map((store) => existsSync(join(store, 'streams', 'CHAT_main')))).toEqual([false, true]);
}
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
  await mesh.up();
  await mesh.expectPending();
  await expectTwoAccounts();
});

it('cotal up refuses to migrate an old workspace whose streams exist under both NATS accounts, and names both folders', async () => {
  await addPlaneAccount({ root: ws.root, space: 'main' });
  cpSync(await storeOf('agents'), await storeOf('plane'), { recursive: true });
  const { code, stderr } = await ws.run(['up', '--detach', '--port', '0']);
  expect(code).not.toBe(0);
  expect(stderr).toContain(`both in ${await storeOf('agents')} and in ${await storeOf('plane')}`);
});

async function expectRefusal(step: string, ...flags: string[]) {
  const refused = await ws.run(['up', '--detach', ...flags]);
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('any agent can delete the streams') });
  expect(refused.stderr).toContain(step);
  expect([ws.recorded('delivery'), ws.recorded('manager')]).toEqual([undefined, undefined]);
}

it('cotal up starts no daemon while the broker of one NATS account runs, and its steps convert the space', async () => {
  await brokerOfOneAccount(ws.root);
  await expectRefusal('cotal down --space NAME');
  expect(await ws.run(['doctor'])).toMatchObject({ code: 1, stdout: expect.stringContaining('share an account') });
  await mesh.cotal('down');
  await mesh.up();
  expect(await mesh.inbox('carol')).toEqual(mesh.expected.surfaces.carol);
  await expectTwoAccounts();
});

it('on the user’s own server, the steps of cotal up convert one NATS account through a backup', async () => {
  const elsewhere = join(ws.folder, 'elsewhere');
  cpSync(ws.file('broker/store'), join(elsewhere, '.cotal/broker/store'), { recursive: true });
  const server = await brokerOfOneAccount(elsewhere);
  const before = ws.read('auth/space.KEY.json');
  await expectRefusal('--server URL');
  expect(ws.read('auth/space.KEY.json')).toBe(before);
  rmSync(ws.file('broker/store'), { recursive: true });
  await expectRefusal('--server URL', '--port', '0');

  await expectRefusal('cotal backup FILE', '--server', server.url);
  const backup = join(ws.folder, 'main.backup');
  await mesh.cotal(`backup ${backup}`);
  await server.stop();
  rmSync(ws.file(''), { recursive: true });
  await mesh.cotal(`restore ${backup} --keep-credentials`);
  await mesh.up();
  await mesh.expectPending();
  await expectTwoAccounts();
});

it('agent resign is refused on a space with one account, whose key stays', async () => {
  const { url } = await brokerOfOneAccount(ws.root);
  const before = (await keys()).space;
  const station = await openWorkstation({ root: ws.root, space: 'main', url });
  onTestFinished(() => station.close());
  for (const asked of [{}, { all: true }, { step: 'sign' }])
    await expect(resignAgents(station, asked)).rejects.toMatchObject({ code: 'keys.one-account' });
  expect((await keys()).space.signingKeys).toEqual(before.signingKeys);
});
