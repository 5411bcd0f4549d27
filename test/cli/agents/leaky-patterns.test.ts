/** Before nats-server 2.15.4, a read pattern that ends in `*` leaks. The tests follow one mesh from broker to broker. */
import { once } from 'node:events';
import { chmodSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { addAgent, grantAgent, openWorkstation } from '../../../src/manager/embed.ts';
import { findMesh } from '../../../src/services/local/broker/mesh-registry.ts';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { startMesh } from '../../../src/testing/mesh.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Workstation } from '../../support/workstation.ts';

reuseProcess();

const ws = new Workstation({}, { manager: true });
const [older, fixed] = ['path', 'fixed'].map((folder) => join(ws.folder, folder, 'nats-server'));
const backup = join(ws.folder, 'main.backup');
const fileOf = (name: string) => ws.file(`space.KEY/agents/local.${name}.creds`);

/** Stands in for the makers' site, and refuses each download. */
const proxy = createServer();
let downloads = 0;
proxy.on('connect', (_, socket) => {
  downloads++;
  socket.on('error', () => {}).end('HTTP/1.1 502 No\r\n\r\n');
});

beforeAll(async () => {
  // The real server, with other version numbers in it.
  const { path, version } = await findNatsServer();
  for (const [file, other] of Object.entries({ [older]: '2.15.3', [fixed]: '2.15.4' })) {
    mkdirSync(join(file, '..'));
    writeFileSync(file, readFileSync(path, 'latin1').replaceAll(version, other), { encoding: 'latin1', mode: 0o755 });
  }
  writeFileSync(join(ws.folder, 'path', 'apt-get'), '#!/bin/sh\nexit 100\n', { mode: 0o755 });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
});
afterAll(async () => {
  proxy.close();
  expect(await ws.dispose()).toEqual([]);
});

async function cotal(line: string, code = 0): Promise<string> {
  const ran = await ws.run(line.split(' '));
  expect(ran.code, ran.stdout + ran.stderr).toBe(code);
  return ran.stdout + ran.stderr;
}

/** Starts the mesh with the older broker on PATH. */
async function up({ named = '', code = 0, words = [] } = {}): Promise<string> {
  const env = {
    COTAL_NATS_SERVER: named,
    PATH: `${join(ws.folder, 'path')}:${process.env.PATH}`,
    https_proxy: `http://127.0.0.1:${proxy.address().port}`,
    no_proxy: '127.0.0.1',
  };
  downloads = 0;
  const ran = await ws.run(['up', '--detach', '--port', 0, '--durability', 'relaxed', ...words], { env });
  expect(ran.code, ran.stderr).toBe(code);
  return ran.stderr;
}

it('on an older broker, the command and the library refuse a new pattern that ends in *, and change nothing', async () => {
  expect(await up()).not.toContain('2.15.4');
  expect(downloads).toBe(0);
  await cotal('agent add ann --read team.plan');
  const state = async () => [await cotal('agent list --json'), readFileSync(fileOf('ann'), 'utf8')];
  const before = await state();

  for (const change of ['add eve --read *', 'grant ann --read news,team.*', 'grant ann --add-read to.*']) {
    const said = await cotal(`agent ${change}`, 1);
    expect(said).toMatch(/nats-server 2\.15\.3.*\*\n.*Name each channel.*2\.15\.4/);
    expect(said).not.toContain('>');
  }
  expect(await cotal('agent add ann --read team.*', 1)).toContain('already exists');
  const { url } = findMesh({ root: ws.root, space: 'main', home: ws.home });
  const station = await openWorkstation({ root: ws.root, space: 'main', url });
  onTestFinished(() => station.close());
  const refusal = { code: 'agent.leaky-pattern', facts: { patterns: 'team.*' } };
  await expect(addAgent(station, { name: 'eve', read: ['news', 'team.*'] })).rejects.toMatchObject(refusal);
  await expect(grantAgent(station, { principal: 'local.ann', read: ['team.*'] })).rejects.toMatchObject(refusal);
  expect(await state()).toEqual(before);
  await cotal('doctor');
});

it('on an older broker, harmless patterns pass, but not a change that makes one of them leak', async () => {
  await cotal('agent add cleo --read team.>,team.*');
  await cotal('agent add hana --read hosted.n1.*,*.plan --post team.*');
  expect(await cotal('agent grant cleo --read team.*', 1)).toContain('2.15.4');
  await cotal('doctor');
  await cotal('down');
});

it('on an older broker, startMesh refuses such a pattern', async () => {
  vi.stubEnv('COTAL_NATS_SERVER', older);
  onTestFinished(() => void vi.unstubAllEnvs());
  await using mesh = await startMesh();
  await expect(mesh.agent('tom', { read: ['team.*'] })).rejects.toMatchObject({ code: 'agent.leaky-pattern' });
});

it('up refuses to choose an older broker for a mesh with such a pattern, also for another space and after a restore', async () => {
  await up({ named: fixed });
  await cotal('agent add tom --read team.*,news');
  await cotal('doctor');
  await cotal(`backup ${backup}`);
  await cotal('down');

  expect(await up({ code: 1 })).toMatch(
    /local\.tom \(team\.\*\); cannot find or download 2\.15\.4.*COTAL_NATS_SERVER/s,
  );
  expect(downloads).toBe(1);
  expect(await up({ code: 1, words: ['--space', 'other'] })).toContain('local.tom of space main (team.*)');
  const restored = ['--root', join(ws.folder, 'restored')];
  await cotal(['restore', backup, ...restored].join(' '));
  expect(await up({ code: 1, words: restored })).toContain('local.tom (team.*)');
  expect(ws.processes()).toEqual([]);
});

it('for such a mesh, up passes over the older broker on PATH for an earlier download of 2.15.4', async () => {
  mkdirSync(join(ws.home, 'bin'), { recursive: true });
  symlinkSync(fixed, join(ws.home, 'bin', 'nats-server-release'));
  onTestFinished(() => rmSync(join(ws.home, 'bin'), { recursive: true }));
  expect(await up()).not.toContain('local.tom');
  expect(await cotal('doctor')).toContain('(2.15.4)');
  await cotal('down');
});

it('on an older broker that is named or already runs, up warns and doctor fails, until the grant is changed', async () => {
  const warning = /! up: .*local\.tom \(team\.\*\)\. Use 2\.15\.4 or later, or name each channel/;
  expect(await up({ named: older })).toMatch(warning);
  expect(await up({ words: ['--space', 'other', '--no-manager'] })).toContain('local.tom of space main (team.*)');
  // The stored grant counts, also if the agent's file is elsewhere.
  renameSync(fileOf('tom'), join(ws.folder, 'tom.creds'));
  expect(await up()).toMatch(warning);
  const failed = await cotal('doctor', 1);
  expect(failed).toMatch(/✗ agents\.patterns .*: local\.tom \(team\.\*\)\n/);
  expect(failed).toMatch(/→ .*2\.15\.4.*name each channel/);
  renameSync(join(ws.folder, 'tom.creds'), fileOf('tom'));

  await cotal('agent rotate tom');
  await cotal('agent grant tom --add-read ops');
  expect(await cotal('agent grant tom --add-read ops.*', 1)).toMatch(/too: ops\.\*\n/);
  await cotal('agent grant tom --read team.plan,team.ops');
  await cotal('doctor');
  await cotal('down --space other');
  await cotal('down');
  expect(await up()).not.toContain('2.15.4');
  expect(downloads).toBe(0);
  await cotal('down');
});

it('a credential file that up may not read may have such a pattern, and does not keep up from starting 2.15.4', async () => {
  await up();
  await cotal('agent add ida --read news');
  await cotal('down');
  chmodSync(fileOf('ida'), 0);
  const asOwner = process.getuid() === 0 ? 'setpriv --bounding-set -dac_override,-dac_read_search' : '';
  const network = `https_proxy=http://127.0.0.1:${proxy.address().port} no_proxy=127.0.0.1`;
  const upWith = (path: string) =>
    ws.shell(`${network} COTAL_NATS_SERVER= PATH='${path}':"$PATH" ${asOwner} cotal up --detach --port 0`);

  const refused = await upWith(join(older, '..'));
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('local.ida.creds: EACCES')]);
  const started = await upWith(`${join(older, '..')}:${join(fixed, '..')}`);
  expect(started.code, started.stderr).toBe(0);
  chmodSync(fileOf('ida'), 0o600);
  expect(await cotal('doctor')).toContain('(2.15.4)');
  await cotal('down');
});
