/** A node takes clients, but has no route to the other two. The tests share one cluster, and build on each other. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { connectionsSubject } from '../../../src/domain/wire/subjects.ts';
import { openManager } from '../../../src/embedding/open-manager.ts';
import { addAgent, openWorkstation } from '../../../src/manager/embed.ts';
import { readCreds } from '../../../src/services/credential.ts';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { accountsOf, type MeshKeys, meshKeys } from '../../../src/services/local/keys/auth-store.ts';
import { credsPath, mint } from '../../../src/services/local/keys/mint.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { type BrokerServer, Brokers } from '../../../src/torture/brokers.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { letIn } from '../../support/revocations.ts';
import { until } from '../../support/until.ts';
import { type Ran, Workstation } from '../../support/workstation.ts';

reuseProcess();

const LONG_MS = 400_000;
const WAIT_MS = 120_000;
const ws = new Workstation();
const place = { root: ws.root, space: 'main' };
const journal = { tell: () => {} };
const grant = { read: ['team', 'pay'], post: ['team', 'pay'] };
const creds: Record<string, string> = {};
let keys: MeshKeys;
let brokers: Brokers;
let url: string;
let manager: Awaited<ReturnType<typeof openManager>>;

async function cotal(line: string): Promise<Ran> {
  const ran = await ws.run(line.split(' '));
  expect(ran.code, `${line}\n${ran.stdout}${ran.stderr}`).toBe(0);
  return ran;
}

async function connect(name: string, node: BrokerServer) {
  const agent = await connectAgent({ url: node.url, creds: creds[name], journal });
  onTestFinished(() => agent.close());
  return agent;
}

/** Returns the output of the first `doctor` that matches. */
function doctorSays(pattern: RegExp): Promise<string> {
  let said = '';
  const ask = async () => {
    const { stdout, stderr } = await ws.run(['doctor']);
    said = stdout + stderr;
    return pattern.test(said) && said;
  };
  return until(ask, () => said, WAIT_MS);
}

async function daemonsNode(): Promise<BrokerServer | undefined> {
  const credential = readCreds(readFileSync(credsPath(ws.root, 'main', 'observer'), 'utf8'), 'observer');
  await using connection = await connectOnce({ url, name: 'test', credential });
  for await (const reply of await connection.requestMany(connectionsSubject(accountsOf(keys.space).plane), '')) {
    const { server, data } = reply.json();
    if (data.connections?.some(({ name }) => name === 'delivery')) return brokers.find(server.name.replace('-', '.'));
  }
}

beforeAll(async () => {
  keys = await meshKeys({ ...place, create: true });
  const credential = await mint(keys, { profile: { profile: 'provisioner', space: 'main' }, name: 'test' });
  brokers = await Brokers.start({
    folder: ws.folder,
    workspace: place,
    servers: 3,
    durability: 'relaxed',
    binary: await findNatsServer(),
    auth: { operator: keys.operator, spaces: [keys.space] },
    clientsMove: true,
    dial: (node) => connectOnce({ url: node, name: 'test', credential }),
  });
  url = brokers.servers.map((node) => node.url).join();
  await cotal(`up --detach --server ${url} --replicas 3`);
  const station = await openWorkstation({ ...place, url });
  for (const name of ['alice', 'bob', 'retired', 'narrowed'])
    creds[name] = (await addAgent(station, { name, ...grant })).creds;
  await station.close();
  await cotal('join team --as bob');

  // The first node goes down, which moves the daemon off it, and comes back without its routes.
  const [first] = brokers.servers;
  await first.stop();
  await doctorSays(/offline: broker-1\n.*✓ delivery.responder/s);
  manager = await openManager({ root: ws.root, signals: false, journal });
  await manager.ready();
  brokers.partition(first.name, true);
  await first.start();
}, LONG_MS);

afterAll(async () => {
  await manager?.stop();
  await brokers?.dispose();
  await ws.dispose();
});

it('while the first node is lone, a retirement and a narrowed grant shut the agent out of the other nodes', {
  timeout: LONG_MS,
}, async () => {
  const healthy = brokers.servers.slice(1);
  expect(await manager.retireAgent({ principal: 'retired' })).toMatchObject({ end: 'retired' });
  await manager.grantAgent({ principal: 'narrowed', read: ['team'], post: ['team'] });
  for (const node of healthy) {
    const admitted = () => letIn(node.url, creds.alice, creds.retired, creds.narrowed);
    await expect.poll(admitted, { timeout: 20_000 }).toEqual([true, false, false]);
  }
});

it('while the first node is lone, commands use the others', { timeout: LONG_MS }, async () => {
  await cotal('agent add dora --post team');
  await cotal('post team hello --as dora');
  await cotal('agent retire dora');
});

it('if the daemon’s node becomes lone, doctor says to stop that node, and delivery then resumes', {
  timeout: LONG_MS,
}, async () => {
  await manager.stop();
  brokers.partition(brokers.servers[0].name, false);
  await doctorSays(/3 of 3 answer.*all current/s);
  const lone = await until(daemonsNode, 'the daemon is on no node');
  const healthy = brokers.servers.find((node) => node !== lone);
  brokers.partition(lone.name, true);

  const said = await doctorSays(new RegExp(`offline: ${lone.name.replace('.', '-')}`));
  expect(said).toContain('if a node runs but counts as offline, stop it, so that its clients move');
  const alice = await connect('alice', healthy);
  const post = () => alice.post({ channel: 'team', id: 'cut', text: 'during the cut' }).catch(() => false);
  await until(post, 'the healthy nodes store nothing', WAIT_MS);
  await lone.stop();

  const bob = await connect('bob', healthy);
  let delivered: unknown;
  for await (const each of bob.read({ idleMs: WAIT_MS })) {
    await each.confirm();
    if (textOf(each.message) !== 'during the cut') continue;
    delivered = each;
    break;
  }
  expect(delivered, ws.log()).toMatchObject({ durable: true });
});
