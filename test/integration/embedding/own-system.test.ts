/** `bindDaemon` in a program's own actor system, and what becomes of our actors when the program restores a snapshot. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { dirname } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { createActor, setup, spawnChild, toPromise, waitFor } from 'xstate';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { readNumbers } from '../../../src/domain/config.ts';
import { agentsOf, bindHandshakes, bindManager, openWorkstation } from '../../../src/embedding/manager.ts';
import { stopOf } from '../../../src/launcher/stopper.ts';
import { bindDaemon } from '../../../src/main.ts';
import { fsStore } from '../../../src/services/local/keys/fs-store.ts';
import { credsPath } from '../../../src/services/local/keys/mint.ts';
import { startMesh } from '../../../src/testing/mesh.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { program, serving, stop } from '../../support/own-system.ts';
import { until } from '../../support/until.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });
/** A seed, a JWT, or a credential file. */
const SECRET = /\bS[UAO][A-Z2-7]{56}\b|eyJ[\w-]{20,}\.|-BEGIN/;
const journal = new TestJournal();

let mesh: Awaited<ReturnType<typeof startMesh>>;
let place: { root: string; space: string; url: string };
const creds = {};
beforeAll(async () => {
  mesh = await startMesh();
  for (const name of ['ann', 'bob']) creds[name] = (await mesh.manager.addAgent({ name, direct: true })).creds;
  await mesh.manager.stop();
  place = { root: mesh.root, space: mesh.space, url: mesh.url };
});
afterAll(() => mesh.stop());

/** Neither stands by, so a lease that was left behind fails the next test. */
const daemon = (more = {}) =>
  bindDaemon({ space: mesh.space, server: mesh.url, store: fsStore(place), journal, ...more });
const manager = (more = {}) => bindManager({ ...place, daemon: true, standby: false, journal, ...more });

function persisted(actor) {
  const text = JSON.stringify(actor.getPersistedSnapshot());
  expect(text).not.toMatch(SECRET);
  return JSON.parse(text);
}

async function expectDelivering() {
  await using ann = await connectAgent({ url: mesh.url, creds: creds.ann, timeoutMs: 30_000 });
  await using bob = await connectAgent({ url: mesh.url, creds: creds.bob, timeoutMs: 30_000 });
  await ann.post({ to: 'bob', text: 'hello' });
  for await (const post of bob.read({ follow: true, limit: 1 })) {
    expect(textOf(post.message)).toBe('hello');
    await post.confirm();
  }
}

it('bad options are refused at once', () => {
  expect(() => manager({ store: { ...fsStore(place), write: undefined } })).toThrow('no method "write"');
  expect(() => daemon({ space: 'no space' })).toThrow('no space');
});

it('a secret in place of a path is refused, and reaches neither snapshot nor log', async () => {
  const journal = new TestJournal();
  const { app, child } = program(daemon({ journal, creds: await fsStore(place).read('delivery') }));
  const ended = await toPromise(child);
  expect(JSON.stringify([persisted(app), journal.told])).not.toMatch(SECRET);
  expect(ended).toMatchObject({ end: 'refused', message: expect.stringContaining('"creds" takes the path') });
});

it('a secret in the broker’s address is refused before an actor could keep it', () => {
  const url = mesh.url.replace('//', '//user:password@');
  expect(() => manager({ url })).toThrow('not the address');
  expect(() => daemon({ server: url })).toThrow('not the address');
});

it('an invoked daemon shows its phases as tags, handles no signal, and can be stopped after its program has thrown', async () => {
  const listeners = process.listenerCount('SIGTERM');
  const { app, child } = program(daemon());
  const tags = new Set([[...child.getSnapshot().tags].join()]);
  child.subscribe((now) => tags.add([...now.tags].join()));
  await serving(child);
  expect([...tags]).toEqual(['Starting', 'LeaseHeld', 'Serving', 'Serving,serving']);
  expect(process.listenerCount('SIGTERM')).toBe(listeners);
  const failed = toPromise(app);
  app.send({ type: 'fail' });
  await expect(failed).rejects.toThrow('a fault of the program');
  await expectDelivering();
  expect(await stop(app.getSnapshot().children.ours)).toEqual({ end: 'stopped', message: 'asked to stop', code: 0 });
});

it('a second actor of one binding is another daemon, and a spawned one releases its lease when its program stops', async () => {
  const journal = new TestJournal();
  const ours = daemon({ journal, incarnation: 'shared' });
  const app = createActor(setup({ actors: { ours } }).createMachine({ entry: spawnChild('ours', { id: 'ours' }) }));
  await serving(app.start().getSnapshot().children.ours);
  expect(await toPromise(program(ours).child)).toMatchObject({ end: 'lease-refused', code: 1 });
  app.stop();
  await until(() => journal.told.filter(({ name }) => name === 'daemon.ended').length === 2, 'its end', 60_000);
  const { child } = program(ours);
  await serving(child);
  await stop(child);
});

it('a manager that was persisted while it reached no broker starts when it is restored', async () => {
  const noBroker = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void noBroker.close());
  await once(noBroker, 'listening');
  const before = program(manager({ url: `nats://127.0.0.1:${noBroker.address().port}` }));
  const parts = Object.values(before.child.getSnapshot().children).filter(({ id }) => id.startsWith('part.'));
  const snapshot = await until(
    () => parts.every((part) => part.getSnapshot().matches('Resting')) && persisted(before.app),
    'both parts rest',
    60_000,
  );
  await stop(before.child);
  const { child } = program(manager(), { snapshot });
  await serving(child);
  expect(await agentsOf(child).listAgents()).toHaveLength(2);
  await stop(child);
});

it.each(Object.entries({ daemon, manager }))(
  'a restored %s starts afresh if it served, also after provide, and ends once if it was stopping or had ended',
  async (_, bind) => {
    const before = program(bind());
    before.app.send({ type: 'next' });
    await serving(before.child);
    const snapshot = persisted(before.app);
    const stopped = stop(before.child);
    const stopping = persisted(before.app);
    const output = await stopped;
    for (const snapshot of [stopping, persisted(before.app)]) {
      const { app } = program(bind(), { snapshot });
      expect(app.getSnapshot().context.outputs).toEqual([output]);
    }

    const { app, child } = program(bind().provide({}).provide({}), { snapshot });
    expect([app.getSnapshot().value, child.getSnapshot().hasTag('serving')]).toEqual(['Second', false]);
    await serving(child);
    await expectDelivering();
    await stop(child);
  },
);

it('handshakes that were persisted while no daemon answered start afresh with their input, in another process’s name', async () => {
  const [earlier, later] = [await openWorkstation(place), await openWorkstation(place)];
  for (const station of [earlier, later]) onTestFinished(station.close);
  const family = (instance) => ({ endpoint: 'own', instance });
  const freeze = (instance) => ({ ...family(instance), opId: 'op1', freezeToken: '7' });
  const cases = [
    ['waitForRail', { op: 'reloadStoreIdentity', args: { challenge: 'a'.repeat(48) } }, { type: 'wait.answered' }],
    ['proveStore', {}, { end: 'matched' }],
    ['evictHolders', { ...freeze('a'), holders: ['local.gone'] }, { end: 'verified', verified: 1 }],
    ['evictFamily', freeze('b'), { end: 'cleared' }],
    ['repairGate', family('c'), { end: 'no-gate' }],
    // With another opId, it would find its own gate frozen.
    ['register', { ...family('d'), incarnation: 'one' }, { end: 'registered', processEpoch: 1 }],
  ];
  const snapshots = {};
  for (const [name, input] of cases) {
    const { app, child } = program(bindHandshakes(earlier)[name], { input: { ...input, waitMs: 77_000 } });
    const state = { waitForRail: 'Waiting.Resting', evictHolders: 'Requesting', register: 'Working.Clearing' }[name];
    if (state) await waitFor(child, (now) => now.matches(state));
    snapshots[name] = persisted(app);
    app.stop();
  }
  const running = program(daemon()).child;
  await serving(running);
  for (const [name, input, outcome] of cases) {
    const { child } = program(bindHandshakes(later)[name], { snapshot: snapshots[name] });
    const { context } = child.getSnapshot();
    expect(context, name).toMatchObject(input);
    expect((context.wait ?? context).waitMs, name).toBe(77_000);
    if (name === 'register') expect(context.by).toBe(later.ports.principal);
    expect(await toPromise(child), name).toMatchObject(outcome);
  }
  await stop(running);
});

it('examples/two-spaces.ts serves two spaces from their stores, and one goes on when the other’s broker is gone', async () => {
  await using other = await startMesh({ space: 'other' });
  await other.manager.stop();
  const words = [mesh, other].flatMap(({ root, space, url }) => [
    space,
    url,
    dirname(credsPath(root, space, 'delivery')),
  ]);
  const example = spawn(process.execPath, ['--conditions=plane3-source', 'examples/two-spaces.ts', ...words], {
    env: { ...process.env, COTAL_DELIVERY_BROKER_GONE_MS: '3000' },
  });
  onTestFinished(() => void example.kill('SIGKILL'));
  let printed = '';
  for (const stream of [example.stdout, example.stderr]) stream.on('data', (text) => (printed += text));
  const said = (line) =>
    until(
      () => printed.includes(line),
      () => printed,
      60_000,
    );
  await Promise.all(['first serves', 'second serves'].map(said));
  await stopOf({ root: other.root, space: other.space, journal, numbers: readNumbers({}) }, 'broker');
  await said('second has ended: broker-gone');
  await expectDelivering();
  example.kill('SIGTERM');
  expect(await once(example, 'close')).toEqual([1, null]);
  expect(printed).toContain('first has ended: stopped');
  const records = printed.match(/^{.*}$/gm).map((line) => JSON.parse(line));
  expect(records.filter(({ space }) => space !== 'main' && space !== 'other')).toEqual([]);
  expect(printed).toMatch(/^✗ delivery: .* \(space other\)$/m);
});
