/** The inspector, the metrics and the probes of `bindManager` and `bindDaemon`, under a program's own root. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { assign, createActor, forwardTo, setup } from 'xstate';
import { connectAgent } from '../../../src/client/client.ts';
import { agentsOf, bindManager } from '../../../src/embedding/manager.ts';
import { addressFiles, readAddress, urlOf } from '../../../src/inspector/address.ts';
import { bindDaemon } from '../../../src/main.ts';
import { startMesh, type TestMesh } from '../../../src/testing/mesh.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { cotalOn, program, serving, stop } from '../../support/own-system.ts';
import { until } from '../../support/until.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });
const PATIENT = 60_000;
const PORTS = { http: 0, inspectorPort: 0 };

let mesh: TestMesh;
let other: TestMesh;
const creds = {};
beforeAll(async () => {
  [mesh, other] = await Promise.all([startMesh(), startMesh({ space: 'other' })]);
  for (const name of ['ann', 'bob']) creds[name] = (await mesh.manager.addAgent({ name, direct: true })).creds;
  await Promise.all([mesh.manager.stop(), other.manager.stop()]);
});
afterAll(() => Promise.all([mesh.stop(), other.stop()]));

const env = { COTAL_MANAGER_RAIL_FIRST_GAP_MS: '50' };
const binders = {
  bindManager: ({ root, space, url }, more) => bindManager({ root, space, url, env, daemon: true, ...more }),
  bindDaemon: ({ root, space, url }, more) => bindDaemon({ root, space, server: url, standby: true, ...more }),
};

/** The address of the metrics of the journal's nth actor. */
const metricsUrl = (journal, nth = 0) =>
  until(
    () => journal.told.filter(({ name, facts }) => name === 'door.opened' && facts.what === 'metrics')[nth]?.facts.url,
    () => journal.lines(),
  );
const get = (url) => fetch(url, { headers: { connection: 'close' } });
const textAt = async (url) => (await get(url)).text();
const isClosed = (url) => get(url).then(() => false, Boolean);
const postsAt = async (url) =>
  [...(await textAt(`${url}/metrics`)).matchAll(/^plane3_posts_total\S* (\d+)$/gm)].map(([, n]) => Number(n));
const sum = (numbers) => numbers.reduce((total, n) => total + n);

it.each(Object.entries(binders))(
  'an actor of %s has its ports while it runs, with figures of its own that begin at 0',
  async (_, bind) => {
    const journals = [new TestJournal(), new TestJournal()];
    const [one, two] = [mesh, other].map((place, n) => bind(place, { ...PORTS, journal: journals[n] }));
    const machine = setup({ actors: { one, two } }).createMachine({
      invoke: { id: 'two', src: 'two' },
      initial: 'On',
      states: { On: { invoke: { id: 'one', src: 'one' }, on: { again: { target: 'On', reenter: true } } } },
    });
    const app = createActor(machine);
    onTestFinished(() => void app.stop());
    // An actor that is never started opens no port.
    createActor(machine);
    const actors = () => Object.values(app.getSnapshot().children);
    app.start();
    await Promise.all(actors().map(serving));
    const [first, second] = await Promise.all(journals.map((journal) => metricsUrl(journal)));
    for (const path of ['healthz', 'readyz']) expect((await get(`${first}/${path}`)).status).toBe(200);
    const { url, pid } = JSON.parse((await cotalOn(mesh, 'inspect', '--json')).stdout);
    expect([pid, await (await get(`${url}overview`)).json()]).toMatchObject([process.pid, { ready: true }]);

    await using ann = await connectAgent({ url: mesh.url, creds: creds.ann, timeoutMs: 30_000 });
    await ann.post({ to: 'bob', text: 'hello' });
    await until(async () => sum(await postsAt(first)) === 1, 'the post is counted');
    expect(sum(await postsAt(second))).toBe(0);
    for (const each of [first, second])
      expect((await textAt(`${each}/metrics`)).match(/^plane3_actors{machine="fanout".*/gm)).toHaveLength(1);

    app.send({ type: 'again' });
    await Promise.all(actors().map(serving));
    const next = await metricsUrl(journals[0], 1);
    expect(sum(await postsAt(next))).toBe(0);
    expect(await isClosed(url)).toBe(true);

    await Promise.all(actors().map(stop));
    for (const each of [first, second, next]) await until(() => isClosed(each), `${each} closes`);
    expect([mesh, other].flatMap((place) => addressFiles({ ...place, what: 'delivery' }))).toEqual([]);
    expect(journals.map((journal) => journal.count('door.opened'))).toEqual([4, 2]);
  },
);

it.each(Object.entries(binders))('%s refuses the options that it cannot honour', (_, bind) => {
  const journal = new TestJournal();
  for (const bad of [{ record: 'steps.jsonl' }, { signals: true }, { http: 70_000 }, { inspectorPort: -1 }])
    expect(() => bind(mesh, { journal, ...bad })).toThrow(`the option "${Object.keys(bad)}" cannot be used`);
  expect(() => bind(mesh, { journal, signals: false })).not.toThrow();
});

/** Collects all that the inspector sends, in the form with the most detail. */
async function view(place) {
  const url = urlOf(await until(() => readAddress({ ...place, what: 'delivery' }), 'the inspector opens'));
  const socket = new WebSocket(`${url.replace('http', 'ws')}socket?whole`);
  onTestFinished(() => socket.close());
  const frames = [];
  socket.onmessage = ({ data }) => frames.push(JSON.parse(data));
  const has = (text) => until(() => JSON.stringify(frames).includes(text), `the inspector shows ${text}`, PATIENT);
  return { url, frames, has };
}

it.each(Object.entries(binders))('an actor of %s shows and counts nothing of its program', async (name, bind) => {
  vi.stubEnv('COTAL_LOG_LEVEL', 'debug');
  onTestFinished(() => void vi.unstubAllEnvs());
  const journal = new TestJournal();
  // Each of the program's words begins with "planted", and is in a field that the inspector shows of our own machines.
  const plantedChild = setup({}).createMachine({ id: 'plantedMachine', context: { name: 'plantedSibling' } });
  const machine = setup({ actors: { plantedSrc: bind(mesh, { ...PORTS, journal }), plantedChild } }).createMachine({
    id: 'plantedShop',
    context: { name: 'plantedContext' },
    initial: 'plantedState',
    states: {
      plantedState: {
        // Without an id, XState names an actor after the machine and the state that invoke it.
        invoke: [
          { src: 'plantedSrc', systemId: 'plantedSystem', input: { name: 'plantedInput' } },
          { src: 'plantedChild' },
        ],
      },
    },
    on: {
      plantedEvent: { actions: assign({ name: 'plantedLater' }) },
      login: { actions: forwardTo(({ system }) => system.get('plantedSystem')) },
    },
  });
  const app = createActor(machine, { id: 'plantedRoot' }).start();
  onTestFinished(() => void app.stop());
  const ours = app.system.get('plantedSystem');
  await serving(ours);
  const [{ url, frames, has }, http] = [await view(mesh), await metricsUrl(journal)];
  const plain = new WebSocket(`${url.replace('http', 'ws')}socket?batched`);
  onTestFinished(() => plain.close());
  plain.onmessage = ({ data }) => frames.push(...JSON.parse(data));
  app.send({ type: 'plantedEvent' });
  app.send({ type: 'login', name: 'plantedPassword', message: 'plantedMessage' });
  ours.send({ type: 'direct', name: 'plantedDirect' });
  await Promise.all(['"machine":"fanout"', '"event":{"type":"login"}', '"event":{"type":"direct"}'].map(has));

  const pages = await Promise.all([`${http}/metrics`, `${http}/readyz`, `${url}overview`].map(textAt));
  expect(journal.count('machine.stepped')).toBeGreaterThan(0);
  expect(JSON.stringify([frames, pages, journal.told]).match(/.{0,80}planted.{0,40}/g)).toBeNull();
  const roots = frames.filter(({ type, parentId }) => type === '@xstate.actor' && parentId === undefined);
  expect(roots.map(({ name }) => name)).toContain(name === 'bindManager' ? 'host' : 'invoked-daemon');
  await stop(ours);
});

it('a manager alone is watched too, also after a restore, with the machines that it runs outside its system', async () => {
  const daemon = program(binders.bindDaemon(mesh, { journal: new TestJournal() })).child;
  const journal = new TestJournal();
  const logic = binders.bindManager(mesh, { ...PORTS, journal, daemon: false });
  const before = program(logic);
  await serving(before.child);
  const snapshot = JSON.parse(JSON.stringify(before.app.getPersistedSnapshot()));
  await stop(before.child);
  const { child } = program(logic, { snapshot });
  await agentsOf(child).addAgent({ name: 'late' });
  await serving(child);
  const metrics = await textAt(`${await metricsUrl(journal, 1)}/metrics`);
  for (const line of [/^plane3_ready 1$/m, /machine="registration"/, /machine="name-wait"/])
    expect(metrics).toMatch(line);
  expect(metrics).not.toContain('machine="fanout"');
  expect(JSON.parse((await cotalOn(mesh, 'inspect', '--json')).stdout).process).toBe('manager');
  await stop(child);
  await stop(daemon);
});

const node = (...words) => promisify(execFile)(process.execPath, words, { timeout: PATIENT, cwd: import.meta.dirname });

/** Its daemon waits for a store that never answers, so it needs no broker. */
const AGAIN_AND_AGAIN = `
  import { createHook } from 'node:async_hooks';
  import { setTimeout as pause } from 'node:timers/promises';
  import { bindDaemon } from 'plane3';
  import { createActor, setup } from 'xstate';
  let [samplers, opened] = [0, undefined];
  createHook({ init: (_, type) => type === 'ELDHISTOGRAM' && samplers++ }).enable();
  const journal = { tell: (name, { what }) => name === 'door.opened' && what === 'metrics' && opened() };
  const store = { identity: () => ({ kind: 'injected', coordinate: 'slow' }), read: () => new Promise(() => {}) };
  const ours = bindDaemon({ space: 'main', root: process.argv[1], store, journal, http: 0, inspectorPort: 0 });
  const states = { Off: { on: { toggle: 'On' } }, On: { invoke: { id: 'ours', src: 'ours' }, on: { toggle: 'Off' } } };
  const app = createActor(setup({ actors: { ours } }).createMachine({ initial: 'Off', states })).start();
  const actors = [];
  while (actors.length < 30) {
    await new Promise((resolve) => {
      opened = resolve;
      app.send({ type: 'toggle' });
    });
    actors.push(new WeakRef(app.getSnapshot().children.ours));
    app.send({ type: 'toggle' });
  }
  // The program may still hold the last actor.
  do {
    await pause(50);
    gc();
  } while (actors.slice(0, -1).some((actor) => actor.deref()));
  console.log(samplers, app.getSnapshot().value);`;

it('an actor that is invoked again and again leaves neither samplers nor its predecessors behind', async () => {
  const flags = ['--conditions=plane3-source', '--expose-gc', '--input-type=module'];
  expect((await node(...flags, '--eval', AGAIN_AND_AGAIN, other.root)).stdout).toBe('1 Off\n');
});

const BUNDLED = `
  import { bindDaemon } from 'plane3';
  import { createActor, waitFor } from 'xstate';
  const [root, server] = process.argv.slice(2);
  const door = Promise.withResolvers();
  const journal = { tell: (name, { url }) => name === 'door.opened' && door.resolve(url) };
  const actor = createActor(bindDaemon({ space: 'main', root, server, journal, standby: true, http: 0 })).start();
  Promise.all([door.promise, waitFor(actor, (now) => now.hasTag('serving'))]).then(async ([url]) => {
    console.log(await (await fetch(url + '/metrics')).text());
    actor.send({ type: 'stop.requested', signal: 'end' });
  });`;
const REQUIRE = "import { createRequire as requireOf } from 'node:module'; const require = requireOf(import.meta.url);";

it.each(['esm', 'cjs'])('a bundle of plane3 alone, as %s, serves and has its metrics', async (format) => {
  const outfile = join(mesh.root, format === 'esm' ? 'app.mjs' : 'app.cjs');
  await build({
    stdin: { contents: BUNDLED, resolveDir: import.meta.dirname },
    ...{ bundle: true, platform: 'node', conditions: ['plane3-source'], logLevel: 'error', format, outfile },
    banner: { js: format === 'esm' ? REQUIRE : '' },
  });
  expect((await node(outfile, mesh.root, mesh.url)).stdout).toMatch(/^plane3_ready 1$/m);
});

const WITH_OWN_XSTATE = `
  import { bindManager } from 'plane3/manager';
  import { createActor, setup, waitFor } from 'xstate';
  const [root, url] = process.argv.slice(1);
  const journal = { tell: (name, facts) => name === 'door.opened' && facts.what === 'metrics' && console.log(facts.url) };
  const env = ${JSON.stringify(env)};
  const plane = bindManager({ root, url, env, journal, daemon: true, http: 0, inspectorPort: 0 });
  const app = createActor(setup({ actors: { plane } }).createMachine({ invoke: { id: 'plane', src: 'plane' } })).start();
  process.stdin.resume().on('end', () => app.stop());
  await waitFor(app.getSnapshot().children.plane, (now) => now.hasTag('serving'));
  console.log('serving');`;

it('in a program with a copy of XState of its own, the host is on the page and in the metrics', async () => {
  const { outputFiles } = await build({
    stdin: { contents: WITH_OWN_XSTATE, resolveDir: import.meta.dirname },
    ...{ bundle: true, minify: true, write: false, platform: 'node', format: 'esm', external: ['plane3'] },
  });
  const flags = ['--conditions=plane3-source', '--input-type=module'];
  const running = node(...flags, '--eval', outputFiles[0].text, mesh.root, mesh.url);
  onTestFinished(() => running.child.stdin.end() && running);
  let output = '';
  running.child.stdout.on('data', (chunk) => (output += chunk));
  const [http] = await until(() => output.includes('serving') && /http\S+/.exec(output), 'it serves', PATIENT);

  const metrics = await textAt(`${http}/metrics`);
  expect(metrics).toMatch(/^plane3_actors{machine="host",state="Hosting.Up.Serving"} 1$/m);
  expect(metrics).toMatch(/^plane3_actors{machine="part",state="Running.Serving"} 2$/m);
  expect(metrics).toMatch(/^plane3_actors{machine="door",.* 2$/m);
  const { frames, has } = await view(mesh);
  await has('"machine":"fanout"');
  const actors = frames.filter(({ type }) => type === '@xstate.actor');
  const childrenOf = (id) => actors.filter(({ parentId }) => parentId === id).map(({ name }) => name);
  expect(childrenOf(undefined)).toEqual(expect.arrayContaining(['host', 'door']));
  expect(childrenOf(actors.find(({ name }) => name === 'host').sessionId)).toEqual(
    expect.arrayContaining(['part.delivery', 'part.manager']),
  );
});
