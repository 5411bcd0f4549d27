/** One cluster with TLS, set up and used through public commands. The tests build on each other. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { cpSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { type Agent, connectAgent, textOf } from '../../../src/client/client.ts';
import { KnownServers } from '../../../src/domain/daemon/known-servers.ts';
import { confirmLoss } from '../../../src/launcher/cluster/leaders.ts';
import { lossesPath } from '../../../src/launcher/rebuild/losses.ts';
import { readSettings, trustOf } from '../../../src/services/local/broker/saved-settings.ts';
import { accountsOf, spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { nodeCertificate } from '../../../src/services/local/keys/certificates.ts';
import { fsStore } from '../../../src/services/local/keys/fs-store.ts';
import { Sweeper } from '../../../src/services/nats/system/sweep.ts';
import { Tally } from '../../../src/services/tally.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { nodeAt, startNodes, type TestNode } from '../../support/nodes.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Runbook } from '../../support/runbook.ts';
import { keepSilentRoutes } from '../../support/silent-node.ts';
import { until } from '../../support/until.ts';
import { type Ran, Workstation } from '../../support/workstation.ts';

reuseProcess();

const LONG_MS = 400_000;
const station = new Workstation({ COTAL_LOG_LEVEL: 'info' }, { manager: true });
const elsewhere = new Workstation();
const agents: Agent[] = [];
let nodes: TestNode[];
let servers: string;

async function cotal(...words: string[]): Promise<Ran> {
  const ran = await station.run(words);
  expect(ran.code, `${words.join(' ')}\n${ran.stdout}${ran.stderr}`).toBe(0);
  return ran;
}
async function add(name: string): Promise<void> {
  await cotal('agent', 'add', name, '--read', 'team', '--post', 'team');
  await cotal('agent', 'export', name);
}
async function connect(name: string, url?: string): Promise<Agent> {
  const creds = readFileSync(join(station.folder, `${name}.creds`));
  const agent = await connectAgent({ creds, journal: { tell: () => {} }, ...(url && { url }) });
  agents.push(agent);
  return agent;
}
async function healthy(): Promise<string> {
  let last = '';
  const ask = async () => {
    const { code, stdout } = await station.run(['doctor']);
    last = stdout;
    return code === 0 && stdout.includes('all current') && stdout;
  };
  return until(ask, () => last + station.read('manager.KEY.log'), 90_000);
}
async function receive(agent: Agent, count: number): Promise<string[]> {
  const seen = new Set<string>();
  for await (const post of agent.read({ idleMs: 90_000 })) {
    seen.add(textOf(post.message));
    await post.confirm();
    if (seen.size === count) break;
  }
  return [...seen].sort();
}
const contentOf = (folder: string): string =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .map((path) => (statSync(path, { throwIfNoEntry: false })?.isFile() ? readFileSync(path, 'latin1') : ''))
    .join();
function expectNoSigningKey(folder: string): void {
  expect(contentOf(folder)).toContain('BEGIN CERTIFICATE');
  expect(contentOf(folder)).not.toMatch(/\bS[AO][A-Z2-7]{56}\b/);
  expect(contentOf(folder)).not.toContain(station.read('broker/tls/ca.key'));
}

beforeAll(async () => {
  nodes = await startNodes(station, ['--tls', '--durability', 'relaxed']);
  servers = nodes.map(({ url }) => url).join();
}, LONG_MS);
afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.close()));
  await Promise.all([station.dispose(), elsewhere.dispose()]);
});

it('cotal up refuses 5 replicas on a cluster of 3 nodes, and starts a healthy mesh with 3 replicas', {
  timeout: LONG_MS,
}, async () => {
  const refused = await station.run(['up', '-d', '--server', servers, '--replicas', '5']);
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('5 replicas need 5 nodes')]);
  expect(existsSync(station.file('broker/mesh.json'))).toBe(false);
  expectNoSigningKey(join(station.folder, 'nodes'));
  const up = await cotal('up', '-d', '--server', servers, '--replicas', '3', '--json');
  expect(up.json()).toMatchObject({ healthy: true, broker: { pid: null, url: servers, durability: 'relaxed' } });
  expect(await healthy()).toMatch(/3 of 3 answer[\s\S]*replicas of each: 3/);
  await Promise.all(['alice', 'bob'].map(add));
  await cotal('join', 'team', '--as', 'bob');
});

it('under TLS, a client of a healthy cluster opens one socket, although it learns of the other nodes only after its login', async () => {
  let sockets = 0;
  const count = () => void sockets++;
  subscribe('net.client.socket', count);
  onTestFinished(() => void unsubscribe('net.client.socket', count));
  for (let n = 0; n < 10; n++) await (await connect('alice')).close();
  expect(sockets).toBe(10);
});

it('on a cluster, cotal agent retire succeeds while the manager is frozen, and a new agent of that name survives its waking', {
  timeout: LONG_MS,
}, async () => {
  const answered = () => station.read('manager.KEY.log')?.match(/"op":"retire"/g)?.length ?? 0;
  await add('carol');
  await cotal('agent', 'retire', 'carol');
  await until(() => answered() === 1, 'the manager has not answered the retirement');

  await cotal('agent', 'add', 'carol');
  const manager = station.recorded('manager') as number;
  process.kill(manager, 'SIGSTOP');
  try {
    expect((await cotal('agent', 'retire', 'carol', '--json')).json()).toMatchObject({ already: false });
    await cotal('agent', 'add', 'carol', '--read', 'team');
  } finally {
    process.kill(manager, 'SIGCONT');
  }
  await healthy();
  await cotal('join', 'team', '--as', 'carol');
  await cotal('agent', 'retire', 'carol');
});

it('under TLS, neither an eviction nor a scan is complete while a node is silent', { timeout: LONG_MS }, async () => {
  const { root } = station;
  const store = fsStore({ root, space: 'main' });
  const accounts = await spaceKeys({ root, space: 'main', create: false }).then(accountsOf);
  const dial = { url: nodes[0].url, tls: trustOf(root, readSettings(root)) };
  // A new one remembers no node from an earlier scan.
  const sweeper = () =>
    new Sweeper({
      source: { store, accounts, dial, nowMs: Date.now },
      gate: () => undefined,
      tally: new Tally(),
      servers: new KnownServers(Date.now),
    });
  expect(await sweeper().liveness('local.nobody')).toMatchObject({ liveness: 'gone' });
  await using _routes = await keepSilentRoutes([nodes[0].running(), nodes[1].running()]);
  nodes[2].signal('SIGSTOP');
  try {
    const [scan, eviction] = await Promise.all([sweeper().liveness('local.nobody'), sweeper().evict(['local.nobody'])]);
    expect(scan).toMatchObject({ liveness: 'unknown', note: expect.stringContaining('only 2 of 3') });
    expect(eviction.results).toMatchObject([{ verifiedGone: false }]);
  } finally {
    nodes[2].signal('SIGCONT');
  }
  await healthy();
});

it('a cluster loses no post, agent or revocation while each node is killed in turn', { timeout: LONG_MS }, async () => {
  await add('temp0');
  const alice = await connect('alice');
  const posted: string[] = [];
  for (const [n, node] of nodes.entries()) {
    const post = async (): Promise<void> => {
      for (let i = 0; i < 20; i++) {
        const text = `${n}.${i}`;
        await Promise.all([alice.post({ channel: 'team', text }), i === 10 && node.kill()]);
        posted.push(text);
      }
    };
    await Promise.all([post(), add(`temp${n + 1}`), cotal('agent', 'retire', `temp${n}`)]);
    await expect(connect(`temp${n}`)).rejects.toMatchObject({ code: 'credential.refused' });
    await node.start();
    const isRefused = () =>
      connect(`temp${n}`, node.url).then(
        () => false,
        ({ code }) => code === 'credential.refused',
      );
    await until(isRefused, `${node.name} has not learned of the revocation`);
    await connect(`temp${n + 1}`, node.url);
    await healthy();
  }
  const bob = await connect('bob');
  expect(await receive(bob, posted.length)).toEqual(posted.sort());
  await bob.close();
});

it('a standby without signing keys keeps serving after its first credentials have expired', {
  timeout: LONG_MS,
}, async () => {
  const supply = async (...words: string[]): Promise<number> => {
    const ran = await cotal('cluster', 'standby', '--out', 'standby', '--json', ...words);
    cpSync(join(station.folder, 'standby'), elsewhere.root, { recursive: true });
    return Date.parse(ran.json<{ expiresAt: string }>().expiresAt);
  };
  const expiresAt = await supply('--valid', '15');
  const standby = elsewhere.start(['deliver', '--standby']);
  await elsewhere.said(standby, 'standing by');
  await supply();
  expectNoSigningKey(elsewhere.root);
  await until(() => Date.now() > expiresAt + 1_000, 'the first credentials have not expired');
  expect((await cotal('down')).stdout).toContain('the servers were left alone');
  await cotal('post', 'team', 'by the standby', '--as', 'alice');
  expect(await receive(await connect('bob'), 1)).toEqual(['by the standby']);

  const book = new Runbook('reference/rare-repairs.md#a-standby-has-taken-over');
  const there = await book.run('A standby has taken over', elsewhere);
  expect(there.stdout).toMatch(new RegExp(`3 of 3 answer[^]*serving \\(pid ${standby.pid}\\)[^]*✓ certificate.nodes`));
  const bare = await station.run(['up', '-d']);
  expect([bare.code, bare.stderr]).toEqual([1, expect.stringContaining('another delivery daemon holds the lease')]);
  const beside = await book.run('A standby has taken over', station);
  expect(beside.stdout).toMatch(/another daemon serves; standing by.*✓ delivery.process +standing by/s);
  await book.run('A standby has taken over', elsewhere);
  expect([(await standby.ended).code, elsewhere.hasCredential(), book.left]).toEqual([0, true, []]);
  await until(
    () => station.recorded('delivery'),
    () => station.log(),
  );
  await cotal('down');
});

it('cotal up does not mistake an offline cluster node for data loss, and rebuilds nothing', {
  timeout: LONG_MS,
}, async () => {
  await nodes[0]?.kill();
  await cotal('up', '-d');
  // A rebuild writes this file before it changes anything, and leaves it there.
  expect(existsSync(lossesPath({ root: station.root, space: 'main' }))).toBe(false);
  const { stdout } = await cotal('status');
  expect(stdout).toContain(`offline on ${nodes[0]?.name}`);
  expect(stdout).not.toContain('store.lost');
  const settings = readSettings(station.root) ?? expect.unreachable();
  await expect(confirmLoss({ root: station.root, space: 'main', settings }, [])).rejects.toThrow('only 2 of 3');
});

const addressOf = ({ url }: TestNode): string => url.replace('nats://', '');
let lostNode: Runbook;

it('a cluster with a lost node works with its majority, also after the remaining nodes were restarted', {
  timeout: LONG_MS,
}, async () => {
  const [lost, one, other] = nodes as [TestNode, TestNode, TestNode];
  await Promise.all([cotal('down'), ...agents.map((agent) => agent.close())]);
  await Promise.all(nodes.map((node) => node.kill()));
  // One of them comes back with a certificate that has a week left.
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 390 * 86_400_000 });
  const old = await nodeCertificate({ root: station.root, host: '127.0.0.1' }).finally(() => vi.useRealTimers());
  writeFileSync(join(one.folder, 'node.pem'), old.certificate);
  writeFileSync(join(one.folder, 'node.key'), old.key);
  await Promise.all([one.start(), other.start()]);
  const addresses = { '10.0.0.1:4222': addressOf(one), '10.0.0.2:4222': addressOf(other) };
  lostNode = new Runbook('runbooks/cluster-repair.md#a-node-is-down', {
    ...addresses,
    '10.0.0.3:4222': addressOf(lost),
  });
  const { stdout } = await lostNode.run('A node is down', station);
  expect(stdout).toContain(`offline: ${lost.name}`);
  expect(stdout).toMatch(new RegExp(`✗ certificate.nodes +expires at \\S+; to renew: ${one.name}\n`));
});

it('a cluster survives the loss of another node after a lost one was replaced and the certificates renewed', {
  timeout: LONG_MS,
}, async () => {
  const [lost, one, other] = nodes as [TestNode, TestNode, TestNode];
  const [port] = await freeNodePorts(1);
  const name = `127.0.0.1-${port}`;
  const fresh = nodeAt({ name, url: `nats://127.0.0.1:${port}`, folder: join(station.folder, 'nodes', name) });
  const values = { '10.0.0.4:4222': addressOf(fresh), '--out nodes': '--out ../nodes' };
  await lostNode.run('Replace the node', station, { values });
  await fresh.start();
  const living = await station.run(['cluster', 'replace', other.url, fresh.url]);
  expect([living.code, living.stderr]).toEqual([1, expect.stringContaining('it still answers')]);
  // The `doctor` at its end fails on the old certificate alone.
  const { stdout } = await lostNode.run('Replace the node', station, { values, code: 1 });
  expect(stdout).toContain(`${addressOf(fresh)} has replaced ${addressOf(lost)}`);
  expect(stdout.match(/^[✗?] \S+/gm), stdout).toEqual(['✗ certificate.nodes']);

  const expiry = new Runbook('reference/rare-repairs.md#something-expires', { '--out nodes': '--out ../nodes' });
  await expiry.run('Certificates of the nodes', station);
  await one.kill();
  // The exported files have the old addresses, of which one answers.
  await (await connect('alice')).post({ channel: 'team', text: 'without two of the first three' });
  expect(await receive(await connect('bob'), 1)).toEqual(['without two of the first three']);
  await one.start();
  await healthy();
  for (const heading of expiry.left) await expiry.run(heading, station);
  expect(lostNode.left).toEqual([]);
});
