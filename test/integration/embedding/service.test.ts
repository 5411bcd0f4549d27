/** What a service needs of the manager that it embeds. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { jetstreamManager } from '@nats-io/jetstream';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { LIFE_S } from '../../../src/domain/auth/profiles.ts';
import { headKey, headSchema } from '../../../src/domain/manager/auth-rows.ts';
import { deliveryConsumer, streams } from '../../../src/domain/wire/subjects.ts';
import { openManager, openWorkstation, standingCredentials, type Workstation } from '../../../src/embedding/manager.ts';
import { keyFacts } from '../../../src/launcher/doctor/key-facts.ts';
import { createDaemon } from '../../../src/main.ts';
import { credsPath } from '../../../src/services/local/keys/mint.ts';
import { readProcess } from '../../../src/services/local/processes/process-record.ts';
import { startMesh, type TestMesh } from '../../../src/testing/mesh.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { hasSaid, startService } from '../../support/service.ts';
import { until } from '../../support/until.ts';

vi.setConfig({ testTimeout: 120_000 });
const PATIENT = 60_000;

let mesh: TestMesh;
let station: Workstation;
/** Of a manager for the mesh, whose own is stopped. */
let options = {};
beforeAll(async () => {
  mesh = await startMesh();
  await mesh.manager.stop();
  const { root, space, url } = mesh;
  station = await openWorkstation({ root, space, url });
  const env = { COTAL_MANAGER_RAIL_FIRST_GAP_MS: '50' };
  options = { root, space, url, env, journal: new TestJournal(), daemon: true, signals: false };
}, PATIENT);
afterAll(async () => {
  await station.close();
  await mesh.stop();
});

/** What a process leaves that is killed after the first write of a retirement. */
async function beginRetirement(principal) {
  const { rows } = station.ports;
  const { row, revision } = await rows.read({ key: headKey(principal), schema: headSchema });
  await rows.write({
    key: headKey(principal),
    value: { ...row, state: 'retiring', op: { opId: 'left' } },
    expect: revision,
  });
}

it('stop() lets the adds and retirements end that have begun, and begins no other', async () => {
  await using manager = await openManager(options);
  const old = await Promise.all(['old1', 'old2'].map((name) => manager.addAgent({ name })));
  const retired = old.map(({ principal }) => manager.retireAgent({ principal }));
  const added = ['new1', 'new2', 'queued'].map((name) => manager.addAgent({ name }).catch((error) => error));
  expect(await manager.stop()).toMatchObject({ end: 'stopped' });
  expect(await Promise.all(retired)).toMatchObject([{ end: 'retired' }, { end: 'retired' }]);
  expect(await Promise.all(added)).toMatchObject([
    { principal: 'local.new1' },
    { principal: 'local.new2' },
    { code: 'manager.ended' },
  ]);
});

it('doctor names a half retired agent, and a manager finishes it: at its start, and while it serves', async () => {
  const first = await openManager(options);
  for (const name of ['half', 'later']) await first.addAgent({ name });
  await first.stop();
  await beginRetirement('local.half');
  const checked = async () =>
    (await keyFacts({ ...station, space: mesh.space })).find(({ name }) => name === 'agents.retired');
  expect(await checked()).toMatchObject({ ok: false, words: expect.stringContaining('local.half') });

  const journal = new TestJournal();
  await using _next = await openManager({ ...options, journal });
  await until(() => journal.count('manager.resumed') === 1, 'the first is retired', PATIENT);
  await beginRetirement('local.later');
  await until(() => journal.count('manager.resumed') === 2, 'the second is retired', PATIENT);
  expect(await checked()).toMatchObject({ ok: true });
});

it('manager.agent adds an agent once, connects it again, and refuses another grant', async () => {
  await using manager = await openManager(options);
  const connect = async (name, grant?) => (await manager.agent(name, grant)).close();
  const grant = { read: ['a.>', 'a.b', 'b'], post: ['a.b'], direct: true };
  await Promise.all([connect('own', grant), connect('own', grant)]);
  await connect('own', { ...grant, read: ['b', 'a.b', 'a.>'] });
  await connect('own');
  for (const other of [{ read: ['b'] }, { post: [] }, { direct: false }]) {
    await expect(connect('own', { ...grant, ...other })).rejects.toThrow(/another grant.*grantAgent/);
  }
  await expect(connect('OWN', grant)).rejects.toMatchObject({ code: 'agent.exists' });
  await expect(connect('../own')).rejects.toMatchObject({ code: 'rail.bad-args' });
  await manager.grantAgent({ principal: 'local.own', read: ['b'] });
  await connect('own', { ...grant, read: ['b'] });
  await manager.retireAgent({ principal: 'local.own' });
  await connect('own');
  expect(await manager.listAgents()).toContainEqual(
    expect.objectContaining({ principal: 'local.own', state: 'active', read: [] }),
  );
});

it('manager.agent begins a new life if the credential file is that of a retired or half retired one', async () => {
  await using manager = await openManager(options);
  const [gone, going] = await Promise.all(['gone', 'going'].map((name) => manager.addAgent({ name, read: ['a'] })));
  await manager.retireAgent({ principal: gone.principal });
  writeFileSync(gone.credsPath, gone.creds, { mode: 0o600 });
  await beginRetirement(going.principal);
  await Promise.all(['gone', 'going', 'going'].map(async (name) => (await manager.agent(name)).close()));
  const living = await manager.listAgents({ living: true });
  for (const { principal } of [gone, going])
    expect(living).toContainEqual(expect.objectContaining({ principal, state: 'active', read: [] }));
  // A test mesh needs no manager to connect an agent again, and its own is stopped.
  await (await mesh.agent('gone')).close();
});

it('a worker of a standby gets its next job after the takeover without waiting for its pull to time out', async () => {
  const old = await openManager(options);
  await old.ready();
  await using next = await openManager(options);
  const events = new Set();
  const inspect = ({ event }) => events.add(event?.type);
  await using worker = await next.agent('heir', { direct: true }, { inspect });
  await using asker = await next.agent('caller', { direct: true });
  void worker.work(() => 'done');
  await asker.ask({ to: 'heir', text: 'before' });
  await old.stop();
  await next.ready();
  expect(textOf(await asker.ask({ to: 'heir', text: 'after' }))).toBe('done');
  expect([events.has('read.requested'), events.has('pull.lost')]).toEqual([true, false]);
});

it('a post that is made under fake timers is delivered once the real ones are back', async () => {
  await using manager = await openManager(options);
  await using alice = await manager.agent('alice', { direct: true });
  await using bob = await manager.agent('bob', { direct: true });
  onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers();
  await alice.post({ to: 'bob', text: 'faked' });
  await manager.listAgents();
  vi.useRealTimers();
  await alice.post({ to: 'bob', text: 'real' });
  const posts = await Array.fromAsync(bob.read({ follow: true, limit: 2 }));
  expect(posts.map(({ message }) => textOf(message))).toEqual(['faked', 'real']);
});

it('a worker that gets a redelivered post under fake timers goes on once the real ones are back', async () => {
  await using manager = await openManager(options);
  await using alice = await manager.agent('alice', { direct: true });
  await using carl = await manager.agent('carl', { direct: true });
  await alice.post({ to: 'carl', text: 'again' });
  for await (const post of carl.read({ follow: true, limit: 1 })) await post.retryLater({ delayMs: 0 });
  const ran = [];

  onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers();
  const faked = vi.spyOn(globalThis, 'setImmediate');
  const working = carl.work(({ message }) => void ran.push(textOf(message)), { limit: 2 });
  await until(() => ran.length > 0 || faked.mock.calls.length > 0, 'the worker gets the post');
  faked.mockRestore();
  vi.useRealTimers();
  await alice.post({ to: 'carl', text: 'real' });
  await until(() => ran.length === 2, 'the worker goes on');
  await working;
  expect(ran).toEqual(['again', 'real']);
});

it('a worker neither prefetches nor ends at its limit through a fake setImmediate', async () => {
  await using manager = await openManager(options);
  await using alice = await manager.agent('alice', { direct: true });
  await using dora = await manager.agent('dora', { direct: true });
  for (const text of ['one', 'two', 'three']) await alice.post({ to: 'dora', text });

  onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers({ toFake: ['setImmediate'] });
  let hasEnded = false;
  const working = dora.work(() => {}, { limit: 3 }).finally(() => (hasEnded = true));
  await until(() => hasEnded || vi.getTimerCount() > 0, 'the worker ends');
  expect(vi.getTimerCount()).toBe(0);
  await working;
});

it.each(['the workspace', 'a store of its own'])(
  'a manager and a separate daemon start when the credentials in %s have expired',
  async (place) => {
    const names = ['delivery', 'observer', 'evictor'];
    const texts = new Map(names.map((name) => [name, readFileSync(credsPath(mesh.root, mesh.space, name), 'utf8')]));
    const own = {
      identity: () => ({ kind: 'injected', coordinate: 'vault' }),
      read: async (name) => texts.get(name),
      write: async (name, text) => void texts.set(name, text),
    };
    const store = place === 'the workspace' ? undefined : own;
    const lives = names.map((name) => vi.spyOn(LIFE_S, name, 'get').mockReturnValue(-30 * 86_400));
    await standingCredentials({ keys: station.keys, space: mesh.space, store: store ?? station.store }).sign(names);
    for (const life of lives) life.mockRestore();

    const journal = new TestJournal();
    await using manager = await openManager({ ...options, daemon: false, store, journal });
    expect(journal.told).toContainEqual(
      expect.objectContaining({ name: 'manager.revived', facts: { space: mesh.space, names: names.join(', ') } }),
    );
    const daemon = createDaemon({
      space: mesh.space,
      server: mesh.url,
      store: store ?? station.store,
      journal,
      signals: false,
    });
    const ended = daemon.run();
    await Promise.race([manager.ready(), ended]);
    daemon.stop();
    expect(await ended).toMatchObject({ end: 'stopped' });
  },
);

const EXAMPLE = [
  process.execPath,
  '--conditions=plane3-source',
  join(import.meta.dirname, '../../../examples/service.ts'),
];

it('the example service stops although callers never finish their requests, and refuses a long question', async () => {
  const service = await startService(mesh, EXAMPLE);
  for (const begun of ['POST / HT', 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf']) {
    const caller = createConnection(Number(new URL(service.url).port), '127.0.0.1').on('error', () => {});
    onTestFinished(() => void caller.destroy());
    await new Promise((resolve) => caller.write(begun, resolve));
  }
  const refusal = await (await fetch(service.url, { method: 'POST', body: 'a'.repeat(100_001) })).text();
  service.child.kill('SIGTERM');
  expect(await service.ended, service.said).toEqual([0, null]);
  expect(refusal).toContain('at most 100000 characters');
});

it('the example service starts after a crash while it added its worker', async () => {
  await using manager = await openManager(options);
  await manager.retireAgent({ principal: 'local.worker' });
  const added = await manager.addAgent({ name: 'worker', direct: true });
  const { consumers } = await jetstreamManager(station.connection, { checkAPI: false });
  await consumers.delete(
    streams(mesh.space).dlv,
    deliveryConsumer({ owner: 'local', actor: 'worker', uid: added.lifecycleUid }),
  );
  // One that has only lost its consumer still has its jobs, and must not be taken for half added.
  await expect(manager.agent('worker', { direct: true })).rejects.toMatchObject({ code: 'client.no-durable' });
  rmSync(added.credsPath);

  const service = await startService(mesh, EXAMPLE);
  expect(await (await fetch(service.url, { method: 'POST', body: 'again' })).text()).toBe('AGAIN');
  service.child.kill('SIGTERM');
  expect(await service.ended, service.said).toEqual([0, null]);
});

it('the example service cancels a job whose request has run out of time', async () => {
  await using manager = await openManager(options);
  const service = await startService(mesh, ['env', 'TASK_MS=3000', 'JOB_MS=600000', ...EXAMPLE]);
  // On a busy machine, a task may run out of time before its job has begun.
  const hasRunJob = async () =>
    (await fetch(service.url, { method: 'POST', body: 'slow' })).status === 500 && service.said.includes('job of');
  await until(hasRunJob, () => service.said, PATIENT);
  await using worker = await manager.agent('worker');
  await until(async () => (await worker.pendingCount()).pending === 0, 'the job is cancelled', PATIENT);
  service.child.kill('SIGTERM');
  expect(await service.ended, service.said).toEqual([0, null]);
});

it('the example service gives up a task, and stops, while its broker is gone', async () => {
  await using own = await startMesh();
  await own.manager.stop();
  const service = await startService(own, ['env', 'TASK_MS=500', ...EXAMPLE]);
  process.kill(readProcess({ ...own, what: 'broker' }).pid, 'SIGKILL');
  await hasSaid(service, /manager: not serving/);
  expect((await fetch(service.url, { method: 'POST', body: 'lost' })).status).toBe(500);
  service.child.kill('SIGTERM');
  expect(await service.ended, service.said).toEqual([0, null]);
});

const PROGRAM = `
  import { openJournal, openManager } from 'plane3/manager';
  const [root, url, habit] = process.argv.slice(2);
  if (habit === 'listens') process.once('SIGTERM', () => {});
  if (habit === 'lives on') process.stdin.resume();
  openManager({ root, url, daemon: true, journal: openJournal({ process: 'app', level: 'info' }) }).then(async (manager) => {
    await (await manager.agent('bundled')).close();
    process.kill(process.pid, 'SIGTERM');
  });`;
const REQUIRE = "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url);";

/** The bundle lies in a folder without packages. */
async function bundled(format) {
  const outfile = join(mesh.root, format === 'esm' ? 'app.mjs' : 'app.cjs');
  await build({
    stdin: { contents: PROGRAM, resolveDir: import.meta.dirname },
    bundle: true,
    platform: 'node',
    conditions: ['plane3-source'],
    logLevel: 'error',
    format,
    outfile,
    banner: { js: format === 'esm' ? REQUIRE : '' },
  });
  return [outfile, mesh.root, mesh.url];
}
const run = (...words) => promisify(execFile)(process.execPath, words, { timeout: PATIENT });

it('a program that is bundled as a module starts, and stops on SIGTERM without a warning', async () => {
  const { stderr } = await run(...(await bundled('esm')));
  expect(stderr).toContain('"event":"manager.serving"');
  expect(stderr).not.toContain('signals: false');
});

it('a program that is bundled as CommonJS is told of the option signals if it listens itself, or outlives the stop', async () => {
  const words = await bundled('cjs');
  expect((await run(...words, 'listens')).stderr).toMatch(/listener of its own.*signals: false/);
  const child = spawn(process.execPath, [...words, 'lives on']);
  const ended = once(child, 'close');
  onTestFinished(() => void child.kill('SIGKILL'));
  let said = '';
  child.stderr.on('data', (text) => (said += text));
  await until(
    () => /lives on without it.*signals: false/.test(said),
    () => said,
    PATIENT,
  );
  child.stdin.end();
  expect(await ended).toEqual([0, null]);
});
