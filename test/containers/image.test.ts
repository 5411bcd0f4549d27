/** The image of deploy/Dockerfile, run as deploy/compose.yaml says, with the default settings. */
import { execFileSync } from 'node:child_process';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { inOneShell } from '../support/examples.ts';
import { until } from '../support/until.ts';
import type { Container } from './container.ts';
import { Engine } from './engine.ts';
import { buildImage } from './image.ts';

const UP = 'the mesh of space main is up';
const COMPOSE = 'deploy/compose.yaml';

/** Two questions a second until TERM, with at most 12 open. It prints each one that the broker has acknowledged, and each reply. */
const ASKER = `
  import { readFileSync } from 'node:fs';
  import { connectAgent, textOf } from '/opt/plane3/dist/client/client.js';
  const alice = await connectAgent({ creds: readFileSync('/agents/alice.creds', 'utf8') });
  let n = 0;
  let open = 0;
  const flow = setInterval(() => {
    if (open === 12) return;
    open++;
    const id = 'q' + n++;
    alice.ask({ to: 'bob', id, text: id }, { onAsked: () => console.log('stored', id) }).then(
      (reply) => console.log('reply', id, textOf(reply.message ?? reply).trim()),
      (error) => console.log('failed', id, error.code),
    ).finally(() => open--);
  }, 500);
  process.on('SIGTERM', () => (clearInterval(flow), console.log('asked', n)));`;

let image: Awaited<ReturnType<typeof buildImage>>;
let services: Record<string, { command: string[]; volumes: object[] }>;
let engine: Engine;
beforeAll(async () => {
  const config = execFileSync('docker-compose', ['--file', COMPOSE, 'config', '--format', 'json'], {
    encoding: 'utf8',
  });
  services = JSON.parse(config).services;
  image = await buildImage();
}, 1_200_000);
afterAll(() => image?.remove());
beforeEach(() => {
  engine = new Engine(image);
});
afterEach(() => engine.dispose());

it('the README’s first examples run in the image, not as root', async () => {
  const example = readFileSync('README.md', 'utf8')
    .split('```')
    .filter((block) => block.startsWith('sh\nbin/cotal'))
    .join('');
  const script = `${inOneShell(example).replace(/^sh\n/gm, '').replaceAll('bin/cotal', 'cotal')}wait $!`;
  const container = await engine.start('readme', { volumes: services.mesh.volumes, command: ['sh', '-ec', script] });
  expect(await container.succeeded()).toContain('IS ANYBODY THERE?');
  expect(container.stderr).not.toContain('downloading');
  expect(statSync(join(engine.volume('data', '/data'), '.cotal')).uid).toBe(10001);
});

it('a worker in a second container answers every acknowledged question across an overlapping deploy and a kill', async () => {
  const first = await engine.start('mesh', services.mesh);
  await first.said(UP);
  const steps = readFileSync(COMPOSE, 'utf8').match(/(?<=docker compose exec mesh ).*/g);
  const script = [...steps, ...steps.map((step) => step.replaceAll('bob', 'alice'))].join('\n');
  await (await engine.exec(first, 'sh', '-ec', script)).succeeded();
  expect(await engine.isHealthy(first)).toBe(true);
  // The check needs no Node.js.
  await (await engine.exec(first, 'sh', '-c', `PATH=/usr/bin; ${image.config.Healthcheck.Test[1]}`)).succeeded();

  const worker = await engine.start('worker', services.worker);
  writeFileSync(join(engine.volume('agents', '/agents'), 'asker.mjs'), ASKER);
  const asker = await engine.start('asker', { ...services.worker, command: ['node', '/agents/asker.mjs'] });
  const lines = (kind: string) => asker.stdout.match(new RegExp(`(?<=^${kind} ).*`, 'gm')) ?? [];
  const said = () => [first, second, third, worker, asker].map((each) => each?.output.slice(-1_500)).join('\n---\n');
  /** Waits for the replies to five questions that are yet to be stored. */
  async function flows() {
    const { length } = lines('stored');
    const isAnswered = (id) => lines('reply').includes(`${id} ${id.toUpperCase()}`);
    await until(() => lines('stored').slice(length).filter(isAnswered).length >= 5, said, 120_000);
  }
  let second: Container;
  let third: Container;
  await flows();

  second = await engine.start('mesh', services.mesh);
  await second.said('standing by');
  await flows();
  expect(second.stdout).not.toContain(UP);
  expect(await engine.isHealthy(second)).toBe(false);
  expect(await first.signal('SIGTERM')).toBe(0);
  await second.said(UP);
  await flows();

  await second.signal('SIGKILL');
  third = await engine.start('mesh', services.mesh);
  await third.said(UP);
  await flows();

  process.kill(await asker.pid(), 'SIGTERM');
  const isSettled = () => lines('reply').length + lines('failed').length === Number(lines('asked')[0]);
  await until(isSettled, said, 180_000);
  const expected = lines('stored').map((id) => `${id} ${id.toUpperCase()}`);
  expect(lines('reply').sort(), said()).toEqual(expected.sort());
  expect(await engine.isHealthy(third)).toBe(true);
  await (await engine.exec(third, 'cotal', 'doctor')).succeeded();
  expect(await worker.signal('SIGTERM'), worker.output.slice(-1_500)).toBe(0);
}, 600_000);
