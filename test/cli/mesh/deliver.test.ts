import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { encodeUser } from '@nats-io/jwt';
import { beforeAll, describe, expect, it } from 'vitest';
import { permissionsOf } from '../../../src/domain/auth/permissions.ts';
import { credsText, newPair } from '../../../src/services/credential.ts';
import { planeOf, spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { runs, Workstation } from '../../support/workstation.ts';

reuseProcess();

let ws: Workstation;
/** One for all tests of a block. */
function shareWorkstation(): void {
  beforeAll(() => {
    ws = new Workstation({}, { scaled: true });
    return () => ws.dispose();
  });
}

const DELIVER = ['deliver', '--space', 'main'];
const kill = (pid: number | undefined, signal: NodeJS.Signals) => process.kill(pid ?? 0, signal);

/** Asked again: each question of one `doctor` has 2 s, and a busy machine may not answer all of them in time. */
const healthy = () =>
  until(
    async () => (await ws.run(['doctor'])).code === 0,
    () => ws.log(),
    60_000,
  );

/** A mesh whose daemon was asked to stop; broker and credentials stay. Its log begins anew. */
async function withoutDaemon(): Promise<void> {
  if (!runs(ws.recorded('broker'))) expect((await ws.run(['up', '--detach', '--port', 0])).code).toBe(0);
  const daemon = ws.recorded('delivery');
  if (runs(daemon)) kill(daemon, 'SIGTERM');
  await until(
    () => !runs(daemon),
    () => ws.log(),
  );
  rmSync(ws.file('delivery.KEY.log'), { recursive: true, force: true });
}

/** A delivery credential without these rights. */
async function credentialWithout(...missing: string[]): Promise<string> {
  const keys = await spaceKeys({ root: ws.root, space: 'main', create: false });
  const pair = newPair('user');
  const rights = permissionsOf({ profile: 'delivery', space: 'main' }, pair.publicKey);
  const allow = rights.publish.filter((line) => !missing.some((part) => line.includes(part)));
  const jwt = await encodeUser(
    'local.delivery',
    pair,
    planeOf(keys).account,
    { pub: { allow, deny: [] }, sub: { allow: [...rights.subscribe], deny: [] } },
    { signer: planeOf(keys).signing },
  );
  const path = join(ws.folder, 'poor.creds');
  writeFileSync(path, credsText({ jwt, pair }));
  return path;
}

describe('cotal deliver', () => {
  shareWorkstation();

  it('cotal deliver fails outside a workspace, and names the directory that it searched from', async () => {
    const ran = await ws.run(DELIVER, { cwd: ws.folder });
    expect(ran.code).toBe(1);
    expect(ran.stderr).toContain(`there is no workspace (.cotal) in ${ws.folder} or above it`);
  });

  it('a second daemon exits 1, names the daemon that has the lease, and leaves that daemon’s pid file alone', async () => {
    expect((await ws.run(['up', '--detach', '--port', 0])).code).toBe(0);
    const record = ws.read('delivery.KEY.pid');
    const second = await ws.run(DELIVER);
    expect(second.code).toBe(1);
    expect(second.stderr).toContain('✗ delivery: the lease is held by local.delivery');
    expect(ws.log()).toContain('✗ delivery: the lease is held by local.delivery');
    expect(ws.read('delivery.KEY.pid')).toBe(record);
    await healthy();
  });

  it('cotal deliver refuses a --server that is not the recorded broker without connecting, on stderr and in the log', async () => {
    await withoutDaemon();
    const dialled: Socket[] = [];
    const other = createServer((socket) => dialled.push(socket)).listen(0, '127.0.0.1');
    await until(() => other.listening, 'not listening');
    const { port } = other.address() as { port: number };
    const ran = await ws.run([...DELIVER, '--server', `nats://127.0.0.1:${port}`]);
    other.close();
    expect(ran.code).toBe(1);
    const line = `✗ delivery: --server nats://127.0.0.1:${port} does not match the broker of space main`;
    expect(ran.stderr).toContain(line);
    expect(ws.log()).toContain(line);
    expect(dialled).toEqual([]);
  });

  it('cotal deliver reports a denied lease write with subject and operation, not as a lease held by another daemon', async () => {
    await withoutDaemon();
    const creds = await credentialWithout('$KV.cotal_delivery_main.');
    const ran = await ws.run([...DELIVER, '--creds', creds]);
    expect(ran.code).toBe(1);
    expect(ran.stderr).toContain('✗ delivery: publish on $KV.cotal_delivery_main.lease.2 was denied');
    expect(ran.stderr).not.toContain('the lease is held by');
    expect(ws.recorded('delivery')).toBeUndefined();
  });

  it('on SIGINT cotal deliver logs the signal, removes its pid file, and exits 0', async () => {
    await withoutDaemon();
    const daemon = ws.start(DELIVER);
    await until(() => ws.recorded('delivery') === daemon.pid, daemon.stderr);
    daemon.kill('SIGINT');
    expect(await daemon.ended).toEqual({ code: 0, signal: null });
    expect(ws.log()).toContain('• delivery: received SIGINT, exiting (space main, shard 0)\n');
    expect(ws.recorded('delivery')).toBeUndefined();
    // The lease was given back: the next one serves at once.
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
  });

  it('without a recorded broker, cotal deliver finds the broker in the settings of its workspace', async () => {
    await withoutDaemon();
    const daemon = ws.start(DELIVER, { env: { COTAL_HOME: join(ws.folder, 'empty-home') } });
    await until(() => ws.recorded('delivery') === daemon.pid, daemon.stderr);
    daemon.kill('SIGINT');
    expect(await daemon.ended).toEqual({ code: 0, signal: null });
  });

  it('cotal deliver serves although its log cannot be written, and warns once', async () => {
    await withoutDaemon();
    mkdirSync(ws.file('delivery.KEY.log'));
    const daemon = ws.start(DELIVER);
    await until(
      () => ws.recorded('delivery') === daemon.pid,
      () => daemon.stderr(),
    );
    daemon.kill('SIGTERM');
    expect((await daemon.ended).code).toBe(0);
    expect(daemon.stderr().match(/cannot write/g)).toHaveLength(1);
  });

  it.each([
    ['a corrupt delivery.creds', 'space.KEY/delivery.creds', 'delivery.creds'],
    ['a corrupt observer.creds', 'space.KEY/observer.creds', 'observer.creds'],
  ])('cotal deliver exits 1 on %s, and names the file without printing its content', async (_, file, named) => {
    await withoutDaemon();
    writeFileSync(ws.file(file), 'not a credential');
    const ran = await ws.run(DELIVER);
    expect(ran.code).toBe(1);
    expect(ws.log()).toContain(named);
    expect(ran.stderr).not.toContain('not a credential');
    // `up` makes it anew.
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
  });

  it('cotal deliver and up exit 1 and name the mesh registry file when it is corrupt or belongs to another space', async () => {
    await withoutDaemon();
    const path = ws.file('../../home/meshes/space.KEY.json');
    const text = readFileSync(path, 'utf8');
    for (const wrong of [text.slice(0, text.length / 2), text.replace('"main"', '"other"')]) {
      writeFileSync(path, wrong);
      const ran = await ws.run(DELIVER);
      expect([ran.code, ran.stderr]).toEqual([1, expect.stringContaining('meshes/space.6d61696e.json: it is')]);
    }
    const up = await ws.run(['up', '--detach']);
    expect([up.code, up.stderr]).toEqual([1, expect.stringContaining('meshes/space.6d61696e.json: it is')]);
    writeFileSync(path, text);
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
  });

  it('cotal deliver exits 1 when the broker stays unreachable, logs why, and removes its pid file', async () => {
    await withoutDaemon();
    const daemon = ws.start(DELIVER);
    await until(
      () => ws.recorded('delivery') === daemon.pid,
      () => daemon.stderr(),
    );
    kill(ws.recorded('broker'), 'SIGKILL');
    expect((await daemon.ended).code).toBe(1);
    const line = '✗ delivery: broker connection unavailable (broker unreachable), exiting (coupled to the broker)\n';
    expect(daemon.stderr()).toContain(line);
    expect(ws.log()).toContain(line);
    expect(ws.recorded('delivery')).toBeUndefined();
  });
});

describe('a mesh with TLS', () => {
  shareWorkstation();

  /** Speaks the first line of a broker without TLS, and keeps what it hears. */
  function plaintext(port: number): Promise<{ server: Server; heard: () => string; dialled: () => number }> {
    let heard = '';
    let dialled = 0;
    const server = createServer((socket) => {
      dialled += 1;
      socket.on('data', (bytes) => {
        heard += bytes.toString('latin1');
      });
      socket.on('error', () => {});
      socket.write(`INFO {"server_id":"x","version":"2.14.0","max_payload":1048576,"headers":true,"proto":1}\r\n`);
    });
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      server.listen(port, '127.0.0.1', () => resolve({ server, heard: () => heard, dialled: () => dialled }));
    });
  }

  it('a restarted daemon still requires TLS, and never logs in to a plaintext server, at start or on reconnect', async () => {
    const up = await ws.run(['up', '--detach', '--tls', '--port', 0, '--json']);
    expect(up.code, up.stderr).toBe(0);
    const port = Number(new URL(up.json<{ broker: { url: string } }>().broker.url).port);
    kill(ws.recorded('delivery'), 'SIGTERM');
    await until(() => !runs(ws.recorded('delivery')), 'it lives');
    expect((await ws.run(['up', '--detach'])).code).toBe(0);
    expect(ws.processes().find(({ line }) => line.includes(' deliver '))?.line).toContain('--tls');
    await healthy();

    // On reconnect: the broker is replaced by a listener without TLS.
    const daemon = ws.recorded('delivery');
    kill(ws.recorded('broker'), 'SIGKILL');
    const fake = await until(async () => plaintext(port), 'the port is not free');
    await until(
      () => !runs(daemon),
      () => ws.log(),
      60_000,
    );
    expect(ws.log()).toContain('broker connection unavailable');
    expect(fake.dialled()).toBeGreaterThan(0);
    expect(fake.heard()).not.toContain('CONNECT');

    // At start, by hand: the record of the machine demands it.
    const ran = await ws.run(DELIVER);
    fake.server.close();
    expect(ran.code).toBe(1);
    expect(ran.stderr).toContain('cannot connect to the broker');
    expect(fake.heard()).not.toContain('CONNECT');
  });
});
