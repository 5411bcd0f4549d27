/** A mesh and a worker as a container or a service manager runs them, as far as that needs no root. */
import { X509Certificate } from 'node:crypto';
import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { shownCertificate } from '../../../src/services/nats/connection/shown-certificate.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';
import { type Running, Workstation } from '../../support/workstation.ts';

reuseProcess();

const LONG = { timeout: 180_000 };
const JSON_LOG = { COTAL_LOG_FORMAT: 'json' };
/** What Kubernetes sets for the Services cotal-manager and cotal-delivery-metrics, and what a template leaves empty. */
const POD = {
  COTAL_MANAGER_SERVICE_HOST: '10.0.0.11',
  COTAL_MANAGER_SERVICE_PORT: '9465',
  COTAL_MANAGER_SERVICE_PORT_HTTP: '9465',
  COTAL_MANAGER_PORT: 'tcp://10.0.0.11:9465',
  COTAL_MANAGER_PORT_9465_TCP: 'tcp://10.0.0.11:9465',
  COTAL_MANAGER_PORT_9465_TCP_PROTO: 'tcp',
  COTAL_MANAGER_PORT_9465_TCP_PORT: '9465',
  COTAL_MANAGER_PORT_9465_TCP_ADDR: '10.0.0.11',
  COTAL_DELIVERY_METRICS_SERVICE_HOST: '10.0.0.12',
  COTAL_DELIVERY_METRICS_PORT: 'udp://10.0.0.12:9464',
  COTAL_LOG_LEVEL: '',
  COTAL_LOG_FORMAT: '',
};

const ws = new Workstation({}, { manager: true });
const at = (name: string) => join(ws.folder, name);
let mesh: Running;

async function ok(words: string[], more = {}) {
  const ran = await ws.run(words, more);
  expect(ran.code, `${words.join(' ')}\n${ran.stdout}\n${ran.stderr}`).toBe(0);
  return ran;
}

async function startMesh(words: string[], env = {}) {
  mesh = ws.start(['up', ...words], { env });
  await Promise.race([
    ws.said(mesh, 'the mesh of space main is up'),
    mesh.ended.then(() => expect.fail(mesh.stderr())),
  ]);
}

async function stopMesh() {
  mesh.kill('SIGTERM');
  expect((await mesh.ended).code).toBe(0);
}

/** Fails for a line that is no JSON, lacks a field of every record, or has a key twice. */
function recordsIn(text: string) {
  const lines = text.trimEnd().split('\n');
  return lines.map((line) => {
    const record = JSON.parse(line);
    expect(JSON.stringify(record)).toBe(line);
    expect(record).toMatchObject({
      level: expect.any(Number),
      time: expect.stringMatching(/^\d{4}-.*Z$/),
      process: expect.any(String),
      pid: expect.any(Number),
      event: expect.any(String),
    });
    return record;
  });
}

const certificate = () => new X509Certificate(ws.read('broker/tls/server.pem'));
const port = () => JSON.parse(ws.read('broker/mesh.json')).port;

beforeAll(async () => {
  await startMesh(['--port', '0', '--tls', '--durability', 'relaxed'], POD);
  await ok(['agent', 'add', 'bob', '--read', 'jobs', '--post', 'jobs']);
  await ok(['agent', 'add', 'alice', '--read', 'jobs', '--post', 'jobs']);
  await ok(['join', 'jobs', '--as', 'bob']);
});
afterAll(() => ws.dispose());

it('commands with another home find the broker by the workspace alone', LONG, async () => {
  const env = { COTAL_HOME: at('other-home') };
  await ok(['agent', 'add', 'carol', '--read', 'jobs'], { env });
  await ok(['join', 'jobs', '--as', 'carol'], { env });
  await ok(['backup', at('main.backup')], { env });
  await ok(['doctor'], { env });
});

it('a copy of a running workspace does not reach the broker of the original from another home', LONG, async () => {
  cpSync(ws.root, at('copy'), { recursive: true, filter: (path) => !path.endsWith('/store') });
  const ran = await ws.run(['agent', 'list', '--json', '--root', at('copy')], {
    env: { COTAL_HOME: at('other-home') },
  });
  expect(ran.json().error.code).toBe('place.no-broker');
});

it('COTAL_ROOT names the workspace unless --root does, also in the process table', LONG, async () => {
  const elsewhere = { cwd: at('copy'), env: { COTAL_ROOT: ws.root } };
  expect((await ok(['agent', 'list'], elsewhere)).stdout).toContain('alice');
  await ok(['agent', 'list'], { env: { COTAL_ROOT: at('copy') } });
  await ok(['agent', 'list'], { cwd: ws.root, env: { COTAL_ROOT: '' } });
  const standby = ws.start(['deliver', '--standby'], elsewhere);
  await ws.said(standby, 'standing by');
  expect(ws.processes().find(({ pid }) => pid === standby.pid)?.line).toContain(`--root ${ws.root}`);
  standby.kill('SIGTERM');
  await standby.ended;
});

it('an export and a standby’s folder warn of a name that the certificate lacks', LONG, async () => {
  const lacking = ['--server', 'mesh.invalid:4222'];
  for (const words of [
    ['agent', 'export', 'bob', '--out', at('bob.creds')],
    ['cluster', 'standby', '--out', at('standby')],
  ]) {
    expect((await ok([...words, ...lacking])).stderr).toContain('certificate does not name mesh.invalid');
    expect((await ok(words)).stderr).not.toContain('certificate');
  }
});

it('the variables of Kubernetes Services and empty log settings are ignored, a misspelt one is not', LONG, async () => {
  // The mesh was started with them too.
  await ok(['doctor'], { env: POD });
  for (const env of [{ COTAL_MANAGER_LEASE_TTL: '1' }, { COTAL_MANAGER_PORT: '9465' }, { COTAL_LOG_FORMAT: 'jsn' }]) {
    const ran = await ws.run(['up'], { env });
    expect([ran.code, ran.stderr]).toEqual([64, expect.stringContaining(Object.keys(env)[0])]);
  }
});

it(
  'an error that advises "cotal up --detach" says that the mesh runs in the foreground, or in a container',
  LONG,
  async () => {
    const beside = await ws.run(['inspect', '--no-open', '--json']);
    expect(beside.stderr).toContain(`A "cotal up" in the foreground (pid ${mesh.pid}) runs this mesh`);
    expect(beside.json().error.help).not.toContain('runs this mesh');
    expect((await ws.run(['inbox', '--confirm', '--as', 'nobody'])).stderr).not.toContain('runs this mesh');
    await stopMesh();
    expect((await ws.run(['inspect', '--no-open'])).stderr).not.toContain('runs this mesh');
    await startMesh([], { COTAL_ENTRYPOINT: '1' });
    expect((await ws.run(['inspect', '--no-open'])).stderr).toMatch(
      /command runs this mesh.*"docker restart CONTAINER"/,
    );
  },
);

it('with COTAL_LOG_FORMAT=json, each line of the mesh is one record, also in its log file', LONG, async () => {
  await stopMesh();
  const before = ws.log().length;
  await startMesh(['--inspect'], { ...JSON_LOG, COTAL_LOG_LEVEL: 'info' });
  await stopMesh();
  const records = recordsIn(mesh.stdout() + mesh.stderr());
  expect(new Set(records.map(({ process }) => process))).toEqual(new Set(['up', 'delivery', 'manager']));
  expect(records).toContainEqual(expect.objectContaining({ event: 'up.ready', healthy: true }));
  expect(recordsIn(ws.log().slice(before)).map(({ msg }) => msg)).toContainEqual(expect.stringContaining('received'));

  const refused = await ws.run(['up', '--port', 'x'], { env: JSON_LOG });
  expect(recordsIn(refused.stderr)).toMatchObject([{ level: 50, event: 'command.failed', code: 'number.positive' }]);
  await startMesh([], JSON_LOG);
  expect(recordsIn(mesh.stderr()).filter(({ msg }) => msg === undefined)).toEqual([]);
  expect((await ok(['status'], { env: JSON_LOG })).stdout).toMatch(/^✓/);
});

it('with COTAL_LOG_FORMAT=json, a worker’s outcomes and its command’s lines are records', LONG, async () => {
  const script = `printf 'first "line"\\r\\nla'; printf st; head -c 20000 /dev/zero | tr '\\0' x >&2`;
  for (const json of [[], ['--json']]) {
    await ok(['post', 'jobs', 'one', '--as', 'alice']);
    const words = ['work', '--root', ws.root, '--as', 'bob', '--limit', '1', ...json, '--', 'sh', '-c', script];
    const ran = await ok(words, { env: JSON_LOG });
    const records = recordsIn(ran.stdout + ran.stderr);
    const printed = records.filter(({ event }) => event === 'work.output').map(({ msg }) => msg);
    expect(printed.filter((line) => !line.startsWith('x'))).toEqual(['first "line"', 'last']);
    expect(printed.filter((line) => line.startsWith('x')).join('')).toBe('x'.repeat(20_000));
    expect(records).toContainEqual(expect.objectContaining({ event: 'work.outcome', outcome: 'confirmed', level: 30 }));
  }
});

it('a worker names an interpreter that cannot run its script, and takes no post', LONG, async () => {
  await ok(['post', 'jobs', 'waiting', '--as', 'alice']);
  writeFileSync(at('crlf'), '#!/bin/sh\r\ncat\r\n', { mode: 0o755 });
  const work = ['work', '--root', ws.root, '--as', 'bob', '--max-deliveries', '1', '--limit', '1', '--'];
  const refused = await ws.run([...work, at('crlf')]);
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringMatching(/interpreter "\/bin\/sh\\r".*CRLF/)]);
  expect((await ok([...work, 'cat'])).stdout).toContain('waiting');
});

it('status and doctor say that the daemon is of another version than the command, and pass', LONG, async () => {
  const upgraded = at('upgraded');
  for (const name of ['bin', 'src', 'package.json']) cpSync(name, join(upgraded, name), { recursive: true });
  symlinkSync(resolve('node_modules'), join(upgraded, 'node_modules'));
  const own = JSON.parse(readFileSync('package.json', 'utf8'));
  writeFileSync(join(upgraded, 'package.json'), JSON.stringify({ ...own, version: '99.0.0' }));
  for (const command of ['status', 'doctor']) {
    const ran = await ws.shell(
      `${process.execPath} --conditions=plane3-source ${upgraded}/src/cli/cotal.ts ${command}`,
    );
    expect(ran.code, ran.stdout + ran.stderr).toBe(0);
    const warning = `.*\\n! it runs plane3 ${own.version}, but this command is 99.0.0`;
    for (const part of ['delivery', 'manager']) expect(ran.stdout).toMatch(new RegExp(`${part}\\.lease${warning}`));
    expect((await ok([command])).stdout).not.toContain('it runs plane3');
  }
});

it('--advertise puts its names into certificate, exports and backups, and is remembered', LONG, async () => {
  for (const wrong of ['', '0.0.0.0', 'a b', 'mesh:0', '10.0.0.256']) {
    expect([wrong, (await ws.run(['up', '--advertise', wrong])).code]).toEqual([wrong, 64]);
  }
  const brokerOnly = ['--no-delivery', '--no-manager'];
  await stopMesh();
  await ok(['up', '--detach', ...brokerOnly]);
  await ok(['up', '--detach', ...brokerOnly, '--advertise', 'Mesh.invalid, 192.0.2.7:14222,2001:db8::7']);
  const isShown = async () =>
    (await shownCertificate(`nats://127.0.0.1:${port()}`, 5_000, AbortSignal.timeout(60_000))) ===
    certificate().fingerprint256;
  await until(isShown, 'the running broker shows the new certificate');
  await ok(['down']);
  await startMesh(brokerOnly);
  expect(certificate().checkHost('mesh.invalid')).toBe('mesh.invalid');
  for (const address of ['192.0.2.7', '2001:db8::7']) expect(certificate().checkIP(address)).toBe(address);
  const env = { COTAL_HOME: at('other-home') };
  const exported = await ok(['agent', 'export', 'bob', '--out', at('bob.creds'), '--json'], { env });
  expect([exported.json().servers, exported.stderr]).toEqual([`nats://mesh.invalid:${port()}`, '']);
  expect(readFileSync(at('bob.creds'), 'utf8')).toContain(`nats://mesh.invalid:${port()}`);

  await ok(['backup', at('main.backup')]);
  await ok(['restore', at('main.backup'), '--root', at('restored')]);
  expect(readFileSync(at('restored/.cotal/broker/advertise.json'), 'utf8')).toBe(ws.read('broker/advertise.json'));
  await stopMesh();
  await startMesh([...brokerOnly, '--advertise', 'off']);
  const local = await ok(['agent', 'export', 'bob', '--out', at('bob.creds'), '--json']);
  expect(local.json().servers).toBe(`nats://127.0.0.1:${port()}`);
});
