/** What the search for a node that is not lone costs and changes. */
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { railSubject } from '../../../src/domain/wire/subjects.ts';
import { RailLine } from '../../../src/manager/rail-line.ts';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { ROUTE_OFFSET } from '../../../src/services/local/broker/node-folders.ts';
import { connectLasting, connectOnce } from '../../../src/services/nats/connection/connect.ts';
import { greetingOf } from '../../../src/services/nats/connection/greeting.ts';
import { addressesAfter } from '../../../src/services/nats/connection/lone-node.ts';
import { freeNodePorts } from '../../../src/torture/brokers.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { until } from '../../support/until.ts';

const NAMES = ['single', 'leaf', 'lone', 'a', 'b', 'quiet', 'locked'] as const;
const folder = mkdtempSync(join(tmpdir(), 'plane3-lone-'));
const children = [];
const urls: Record<string, string> = {};

beforeAll(async () => {
  const [{ path }, [nowhere, ...ports]] = await Promise.all([findNatsServer(), freeNodePorts(NAMES.length + 1)]);
  const routeOf = (name) => `127.0.0.1:${ports[NAMES.indexOf(name)] + ROUTE_OFFSET}`;
  const node = (name, more = {}) => ({
    cluster: { name: 'test', listen: routeOf(name), routes: [`nats://${routeOf('a')}`], ...more },
  });
  const settings = {
    single: {},
    leaf: { leafnodes: { remotes: [{ url: `nats://127.0.0.1:${nowhere}` }] } },
    lone: node('lone', { routes: [] }),
    a: node('a'),
    b: node('b'),
    quiet: node('quiet', { no_advertise: true }),
    locked: { ...node('locked'), authorization: { token: 'unknown' } },
  };
  for (const [n, name] of NAMES.entries()) {
    const config = join(folder, name);
    writeFileSync(config, JSON.stringify({ server_name: name, listen: `127.0.0.1:${ports[n]}`, ...settings[name] }));
    children.push(spawn(path, ['-c', config], { stdio: 'ignore' }));
    urls[name] = `nats://127.0.0.1:${ports[n]}`;
  }
  for (const name of NAMES) {
    const expected = ['a', 'b', 'locked'].includes(name) ? /"connect_urls":\["[^"]+",/ : /^INFO/;
    await until(async () => expected.test((await greetingOf(urls[name], 5_000)).line ?? ''), `${name} is not ready`);
  }
});
afterAll(() => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(folder, { recursive: true });
});

async function proxiesOf(...names: string[]): Promise<TcpProxy[]> {
  const proxies = await Promise.all(names.map((name) => TcpProxy.to(urls[name])));
  onTestFinished(async () => void (await Promise.all(proxies.map((proxy) => proxy.close()))));
  return proxies;
}

describe.each([
  ['a connection for one task', connectOnce],
  ['a lasting connection', (dial) => connectLasting(dial, { noRandomize: true })],
])('%s', (_, connect) => {
  /** Returns the name of the server that a connection to these addresses uses. */
  async function serverFor(addresses: string[]): Promise<string> {
    await using connection = await connect({ url: addresses.join(), name: 'test' });
    await connection.flush();
    return connection.info.server_name;
  }

  it.each([
    ['a single server', ['single']],
    ['a single server with two addresses', ['single', 'single']],
    ['a single server with a leaf remote', ['leaf']],
    ['the single address of a lone node', ['lone']],
    ['a healthy cluster', ['a', 'a']],
  ])('to %s is the only one', async (_, names) => {
    // A slow first address makes a connection for one task try the second too, so only the first is counted.
    const proxies = await proxiesOf(...names);
    expect(await serverFor(proxies.map(({ url }) => url))).toBe(names[0]);
    await until(() => proxies[0].accepted > 0, 'the first address was not dialled');
    expect(proxies[0].accepted).toBe(1);
  });

  it('leaves a lone node for one that names others and accepts the login', async () => {
    const [lone] = await proxiesOf('lone');
    await until(async () => (await serverFor([lone.url, urls.locked, urls.b])) === 'b', 'it stays on the lone node');
    await until(() => lone.open === 0, 'the first connection is left open');
  });

  it.each([
    ['a single server with a leaf remote and two addresses', ['leaf', 'leaf']],
    ['nodes with no_advertise', ['quiet', 'quiet']],
    ['a node with no_advertise, if the others refuse the login', ['quiet', 'locked']],
  ])('is not refused by %s', async (_, names) => {
    expect(await serverFor(names.map((name) => urls[name]))).toBe(names[0]);
  });

  it('stays on the last node, if the others are dead or silent, and accepts an address with a login', async () => {
    const [dead, silent] = await proxiesOf('a', 'b');
    dead.refuse(true);
    silent.hold('toClient');
    expect(await serverFor([urls.lone.replace('//', '//user:secret@'), dead.url, silent.url])).toBe('lone');
  });
});

it('a task’s further connections skip the other addresses only if its node names no other', async () => {
  const [dead] = await proxiesOf('b');
  dead.refuse(true);
  for (const [name, expected] of [
    ['lone', urls.lone],
    ['a', `${dead.url},${urls.a}`],
  ]) {
    const url = `${dead.url},${urls[name]}`;
    await using connection = await connectOnce({ url, name: 'test' });
    expect(addressesAfter(connection, url)).toBe(expected);
  }
});

it('a manager’s line to the daemon leaves a node that turns out to be lone', async () => {
  await using daemon = await connectOnce({ url: urls.b, name: 'daemon' });
  daemon.subscribe(railSubject('main', 'delivery-admin', 'local.manager'), {
    callback: (_, message) => void message.respond(JSON.stringify({ ok: true, data: 'here' })),
  });
  await daemon.flush();
  const [healthy] = await proxiesOf('b');
  healthy.refuse(true);
  const line = new RailLine({
    space: 'main',
    principal: 'local.manager',
    dial: () => ({ url: `${urls.lone},${healthy.url}`, name: 'manager' }),
    clock: { now: () => ({ monotonicMs: performance.now() }) },
  });
  onTestFinished(() => line.close());
  const ask = () => line.ask({ op: 'test', args: {}, waitMs: 30_000, attemptMs: 30_000 }, new AbortController().signal);
  expect(await ask()).toMatchObject({ why: 'no responder is bound' });
  healthy.refuse(false);
  await until(async () => (await ask()).type === 'rail.answered', ask);
});
