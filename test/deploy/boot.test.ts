/** The entrypoint, its health check and the worker's unit, as after a boot. No container is needed for these. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freeNodePorts } from '../../src/torture/brokers.ts';
import { type Running, Workstation } from '../support/workstation.ts';
import { scriptOf } from './units.ts';

const ws = new Workstation({}, { cotal: 'sh' });
const root = join(ws.folder, 'mesh');
const COMPOSE = readFileSync('deploy/compose.yaml', 'utf8');
const HEALTH = resolve('deploy/healthcheck.sh');
const more = { cwd: root, env: { COTAL_ROOT: root, PATH: `${resolve('bin')}:${process.env.PATH}` } };
const start = (script: string) => ws.start(['-ec', script], more);
let port: number;
let http: number;
let mesh: Running;

async function sh(script: string, code = 0) {
  const ran = await ws.run(['-ec', script], more);
  expect(ran.code, ran.stdout + ran.stderr).toBe(code);
  return ran;
}

beforeAll(async () => {
  [port, http] = await freeNodePorts(2);
  mkdirSync(join(root, 'workers'), { recursive: true });
  writeFileSync(join(root, 'workers/bob'), '#!/bin/sh\ncat\n', { mode: 0o755 });
  await sh(`cotal up --detach --no-delivery --no-manager --tls --port ${port} --advertise mesh,localhost
    cotal agent add bob --direct; cotal agent add ann --direct; cotal agent export ann --server 127.0.0.1:${port}; cotal down`);
});
afterAll(() => ws.dispose());

it('the workers of the unit and of the Compose file wait for the mesh, and a plain one does not', async () => {
  await sh('cotal work --as bob -- cat', 1);
  await sh('cotal work --wait --as ./missing.creds -- cat', 1);
  await sh(HEALTH, 1);
  const words = /\[(cotal, work.*)\]/.exec(COMPOSE)[1].replaceAll(',', '');
  const ofCompose = start(`exec ${words.replace('/agents/bob', './ann')}`);
  const ofUnit = start(scriptOf('cotal-worker@.service', ws.folder, 'bob'));
  for (const each of [ofCompose, ofUnit]) await ws.said(each, 'waiting for the mesh');
  ofCompose.kill('SIGTERM');
  expect(await ofCompose.ended).toMatchObject({ code: 0 });

  mesh = start(`exec env COTAL_HOST=127.0.0.1 COTAL_TLS=off COTAL_HTTP=${http} ${resolve('deploy/entrypoint.sh')}`);
  await ws.said(mesh, 'is up');
  await sh('cotal post --to bob after-the-boot --as ann');
  await ws.said(ofUnit, 'after-the-boot');
});

it('the entrypoint says that COTAL_TLS=off does not change a mesh with TLS', () => {
  expect(mesh.stderr()).toContain('COTAL_TLS=off has no effect');
});

it('the health check of a mesh that delivers runs no command of cotal', () => sh(`PATH=/usr/bin:/bin ${HEALTH}`));

it('a second "up" beside the entrypoint does not advise what would end the container', async () => {
  const { stderr } = await sh('cotal up --detach --quota 5', 1);
  expect(stderr).toContain("add it to the container's command");
  expect(stderr).not.toContain('cotal down');
});

it('the advice of the Compose file gives an outside agent a file that works', async () => {
  const [line] = /cotal agent export .*--server.*/.exec(COMPOSE);
  await sh(line.replace('HOST:4222', `localhost:${port}`).replace('/data', root));
  await sh('cotal post --to ann from-outside --as ./bob.creds');
});
