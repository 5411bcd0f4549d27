/** Agents without a workspace, the operator's own certificate, and servers that `cotal up` cannot use. */
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { decode } from '@nats-io/jwt';
import { connectAgent, Plane3Error } from 'plane3/client';
import { openManager } from 'plane3/manager';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { newPair } from '../../../src/services/credential.ts';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { revokeUsers, spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { selfSigned } from '../../support/certificate.ts';
import { nodeAt, startNodes, type TestNode } from '../../support/nodes.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { type Ran, Workstation } from '../../support/workstation.ts';

reuseProcess();

const LONG = { timeout: 240_000 };
let station: Workstation;
let other: Workstation;
beforeEach(() => {
  [station, other] = [new Workstation(), new Workstation()];
});
afterEach(() => Promise.all([station.dispose(), other.dispose()]));

async function refused(running: Promise<Ran>, cause: string): Promise<void> {
  const { code, stderr } = await running;
  expect(stderr.split('\n').filter((line) => line.startsWith('✗'))).toEqual([expect.stringContaining(cause)]);
  expect(stderr).not.toContain('Start the mesh');
  expect(code).not.toBe(0);
}

it(
  'the file from cotal agent export lets an agent without a workspace join and read on a mesh with a custom TLS certificate',
  LONG,
  async () => {
    const { certFile, keyFile } = selfSigned(join(station.folder, 'tls'), 'DNS:mesh.invalid,IP:127.0.0.1');
    const up = ['up', '-d', '--port', 0, '--durability', 'relaxed', '--tls-cert', certFile, '--tls-key'];
    await refused(station.run([...up, selfSigned(other.folder).keyFile]), 'is not its key');
    await refused(station.run([...up, keyFile]), 'the CA is missing');
    const http = `127.0.0.2:${await freeNodePorts(1)}`;
    expect(await station.run([...up, keyFile, '--tls-ca', certFile, '--http', http])).toMatchObject({ code: 0 });
    expect((await fetch(`http://${http}/healthz`)).status).toBe(200);
    await station.run(['agent', 'add', 'alice', '--post', 'team']);
    await station.run(['agent', 'add', 'bob', '--read', 'team']);
    const file = join(other.folder, 'bob.creds');
    await station.run(['agent', 'export', 'bob', '--out', file]);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    await refused(station.run(['agent', 'export', 'bob', '--out', keyFile]), 'did not write');

    const away = (...words: string[]) => other.run(words, { cwd: other.folder });
    expect((await away('join', 'team', '--as', 'bob.creds')).stdout).toContain('(durable)');
    await station.run(['post', 'team', 'over there', '--as', 'alice']);
    expect((await away('inbox', '--confirm', '--as', file, '--limit', '1', '--wait', '30000')).stdout).toContain(
      'over there',
    );
    expect(existsSync(join(other.folder, '.cotal'))).toBe(false);

    writeFileSync(`${file}.cut`, readFileSync(file, 'utf8').replace(/-----BEGIN CERTIFICATE[\s\S]*/, ''));
    await refused(away('inbox', '--confirm', '--as', `${file}.cut`), 'the CA is missing');
    await station.run(['agent', 'retire', 'bob']);
    await refused(away('inbox', '--confirm', '--as', file), 'revoked');
  },
);

it(
  'cotal up and deliver refuse a --server that is unreachable, lacks JetStream or belongs to another mesh, and say why',
  LONG,
  async () => {
    const [closed, plain] = await freeNodePorts(2);
    spawn((await findNatsServer()).path, ['-a', '127.0.0.1', '-p', `${plain}`, '-l', join(other.folder, 'log')], {
      stdio: 'ignore',
    });
    const url = (await startNodes(other, [], 1))[0]?.url ?? '';
    const up = (...words: string[]) => station.run(['up', '-d', ...words]);
    await refused(up('--replicas', '3', '--port', '0'), '3 replicas need 3 nodes');
    await refused(up('--server', 'http://x'), 'http://x is not the address');
    await refused(up('--server', `127.0.0.1:${closed}`), 'ECONNREFUSED');
    await refused(up('--server', `127.0.0.1:${plain}`), 'without JetStream');
    await refused(up('--server', url), 'another operator');
    await refused(station.run(['cluster', 'init', '--node', url, '--node', url, '--out', 'nodes']), 'named twice');
    expect([station.file('auth'), station.file('broker'), join(station.folder, 'nodes')].filter(existsSync)).toEqual(
      [],
    );
    await spaceKeys({ root: station.root, space: 'main', create: true });
    await refused(up('--server', url), 'another operator');

    // The server knows the accounts of this workspace, whose streams are on its own broker.
    await other.run(['up', '-d', '--port', 0, '--durability', 'relaxed']);
    const env = { COTAL_HOME: station.home };
    await refused(other.run(['deliver', '--server', url], { env }), 'has no streams of space main');
    await refused(other.run(['deliver', '--server', `127.0.0.1:${plain}`], { env }), 'without JetStream');
    await other.run(['down']);
    await refused(other.run(['up', '-d', '--server', url]), 'has its streams on another broker');
  },
);

/** Starts a nats-server that is somebody else's, and returns its address. */
async function foreignServer(config: object): Promise<string> {
  const [port] = await freeNodePorts(1);
  const folder = mkdtempSync(join(other.folder, 'server-'));
  writeFileSync(
    join(folder, 'nats.conf'),
    JSON.stringify({ host: '127.0.0.1', port, jetstream: { store_dir: 'store' }, ...config }, null, 2),
  );
  await nodeAt({ name: 'foreign', url: `127.0.0.1:${port}`, folder }).start();
  return `127.0.0.1:${port}`;
}

async function restartWith(node: TestNode, changes: object): Promise<void> {
  const file = join(node.folder, 'nats.conf');
  await node.kill();
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...changes }, null, 2));
  await node.start();
}

it.each([
  ['a token', { token: 'secret' }, 'has no operator'],
  ['a password', { user: 'ann', password: 'secret' }, 'has no operator'],
  ['nkey users', { users: [{ nkey: newPair('user').publicKey }] }, 'another operator, or has none'],
])('cotal up refuses a server with %s, and advises a broker of its own', LONG, async (_, authorization, reason) => {
  const url = await foreignServer({ authorization });
  const isRefused = async () => {
    const up = station.run(['up', '-d', '--server', url]);
    await refused(up, reason);
    expect((await up).stderr).toMatch(/its own beside yours.*replaces their authentication/);
  };
  await isRefused();
  await spaceKeys({ root: station.root, space: 'main', create: true });
  await isRefused();
});

it('no error of a command or library has the secret of an address', LONG, async () => {
  await station.run(['up', '-d', '--port', 0, '--durability', 'relaxed']);
  await station.run(['agent', 'add', 'bob']);
  await station.run(['agent', 'export', 'bob', '--out', 'bob.creds']);
  const creds = readFileSync(join(station.folder, 'bob.creds'), 'utf8');
  const at = `127.0.0.1:${await freeNodePorts(1)}`;
  const hard = `nats://ann:s3cret,s3cret/s3cret@s3cret@${at}`;
  const hides = async (...words: string[]) => {
    const { stdout, stderr } = await station.run([...words, '--json']);
    expect(stdout + stderr).not.toContain('s3cret');
    expect(stdout + stderr).toContain('***');
  };
  for (const url of [
    hard,
    `nats://ann:s3cret@${at}`,
    `s3cret@${at}`,
    `${at},tls://s3cret@${at}`,
    `${at}?token=s3cret`,
  ]) {
    await hides('agent', 'export', 'bob', '--out', 'other.creds', '--server', url);
    for (const options of [{}, { tls: {} }]) {
      const error = await connectAgent({ url, creds, ...options }).catch((error) => error);
      expect(error.code).toBe('broker.unreachable');
      expect(inspect(error, { depth: null })).not.toContain('s3cret');
    }
  }
  for (const command of ['up', 'deliver', 'manager', 'status']) await hides(command, `--server=${hard}`);
  for (const flag of ['--advertise', '--host', '--port', '--space', '--durability']) await hides('up', flag, hard);
  await hides('hosted', 'serve', '--host', hard);
  await hides('status', '--root', hard);
  await hides('deliver', '--creds', hard);
  await hides('cluster', 'init', '--out', 'nodes', '--node', hard);
  await hides('provider', '--node-id', 'n', '--agent', 'A', '--url', hard.replace('nats', 'ws'));
});

it.each([
  'up --port ann:s3cret@127.0.0.1',
  'agent add bob --read nats://ann:s3cret,s3cret@127.0.0.1',
  'agent add bob --join team,ann:s3cret,s3cret@127.0.0.1',
  'agent add bob --read team,~nats://ann:s3cret,s3cret@127.0.0.1',
  'agent add bob --read team,~ann:s3cret,~s3cret@127.0.0.1',
  'agent add bob --join team~ann:s3cret@127.0.0.1',
  'parked bob --drop 1,~2~ann:s3cret;s3cret@127.0.0.1',
  'provider --node-id n --url ws://127.0.0.1:1 --map Ann,~ann:s3cret,s3cret@127.0.0.1',
  'parked bob --retry nats://ann:s3cret,s3cret@127.0.0.1',
  'parked bob --drop ann:s3cret;s3cret@127.0.0.1',
  'provider --node-id n --url ws://127.0.0.1:1 --map ann:s3cret,s3cret@127.0.0.1',
])('cotal %s does not echo the password', LONG, async (line) => {
  // A "~" stands for a space within a word.
  const words = line.split(' ').map((word) => word.replaceAll('~', ' '));
  const { stdout, stderr } = await station.run([...words, '--json']);
  expect(stdout + stderr).not.toContain('s3cret');
  expect(stderr).toContain('***@127.0.0.1');
});

it('a surplus argument is not repeated, since it may be a secret', LONG, async () => {
  const { code, stdout, stderr } = await station.run(['status', 's3cret', '--json']);
  expect([code, stderr]).toEqual([64, expect.stringContaining('Expected 0 arguments but got 1.')]);
  expect(stdout + stderr).not.toContain('s3cret');
});

it.each([
  ['agent add bob --read', 'team:a, ops, @bob', 'team:a'],
  ['provider --node-id n --url ws://127.0.0.1:1 --map', 'x.example:ann=local.ann,bob@corp', 'bob@corp'],
])('the error of cotal %s "%s" names %s, which is no login', LONG, async (command, list, part) => {
  expect((await station.run([...command.split(' '), list])).stderr).toContain(`"${part}" is not a valid`);
});

it('the facts of an error hide the password of an address that was taken for a path, but keep an id whole', async () => {
  const address = 'nats://ann:s3cret@127.0.0.1';
  const error = await openManager({ root: address, signals: false }).catch((error) => error);
  expect(error.code).toBe('place.root');
  expect(inspect(error, { depth: null })).not.toContain('s3cret');
  expect(new Plane3Error('ask.timeout', { id: address }).facts.id).toBe(address);
});

it('cotal up names what is wrong with a changed server: max_control_line, or a leaf link', LONG, async () => {
  const [node] = await startNodes(station, [], 1);
  const { max_control_line } = JSON.parse(readFileSync(join(node.folder, 'nats.conf'), 'utf8'));
  const up = () => station.shell(`cotal up -d --server ${node.url}`);
  // From its default of 4,096 on, nats-server 2.15.4 gives the login a longer line of its own.
  for (const tooShort of [4_000, 512]) {
    await restartWith(node, { max_control_line: tooShort });
    expect((await up()).stderr).toContain(`max_control_line of the server below the ${max_control_line}`);
  }

  await restartWith(node, { max_control_line });
  expect(await up()).toMatchObject({ code: 0 });
  await station.run(['down']);

  const listen = `127.0.0.1:${await freeNodePorts(1)}`;
  await foreignServer({ leafnodes: { listen } });
  const { account } = await spaceKeys({ root: station.root, space: 'main', create: false });
  await restartWith(node, {
    leafnodes: { remotes: [{ url: `nats://${listen}`, account: account.publicKey }] },
  });
  const log = () => readFileSync(join(node.folder, 'log'), 'utf8');
  await until(() => log().includes('Leafnode connection created'), log);
  const { code, stderr } = await up();
  expect(stderr).toContain('is a leaf link');
  expect(code).toBe(1);
});

it('each revocation gives the account JWT a later issue time, so that no cluster node prefers the older JWT', async () => {
  const place = { root: station.root, space: 'main' };
  let before = await spaceKeys({ ...place, create: true });
  for (let i = 0; i < 3; i++) {
    const { keys } = await revokeUsers({ ...place, users: [newPair('user').publicKey], at: 1, push: async () => {} });
    expect(decode(keys.accountJwt).iat).toBeGreaterThan(decode(before.accountJwt).iat);
    before = keys;
  }
});
