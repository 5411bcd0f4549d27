/** `openManager`, `bindManager` and the handshakes, inside this process, on meshes of `startMesh`. */

import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createActor, fromCallback, setup, toPromise } from 'xstate';
import { textOf } from '../../../src/client/client.ts';
import { LIFE_S } from '../../../src/domain/auth/profiles.ts';
import * as library from '../../../src/embedding/manager.ts';
import { readAddress, urlOf } from '../../../src/inspector/address.ts';
import { replay } from '../../../src/inspector/replay.ts';
import { createDaemon } from '../../../src/main.ts';
import { listMeshes } from '../../../src/services/local/broker/mesh-registry.ts';
import { fsStore } from '../../../src/services/local/keys/fs-store.ts';
import { credsPath } from '../../../src/services/local/keys/mint.ts';
import { hostOf, readProcess } from '../../../src/services/local/processes/process-record.ts';
import { inspectProcess } from '../../../src/services/local/processes/processes.ts';
import { startMesh } from '../../../src/testing/mesh.ts';
import { untilFrozen } from '../../support/agents.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { until } from '../../support/until.ts';

const { agentsOf, bindHandshakes, bindManager, openManager, openWorkstation } = library;
const PATIENT = 60_000;
vi.setConfig({ testTimeout: 120_000 });

async function served(options = {}) {
  const mesh = await startMesh(options);
  onTestFinished(mesh.stop);
  return mesh;
}

/** The options of a manager for a mesh of which only the broker runs. */
async function bare(options = {}) {
  const { manager, root, space, url } = await served(options);
  await manager.stop();
  const env = { COTAL_MANAGER_RAIL_FIRST_GAP_MS: '50' };
  return { root, space, url, env, journal: new TestJournal(), daemon: true, signals: false };
}

function machineWatcher() {
  const machines = new Set();
  return { machines, inspect: { next: ({ actorRef }) => machines.add(actorRef.logic.id) } };
}

const sockets = () => process.getActiveResourcesInfo().filter((kind) => kind === 'TCPSocketWrap').length;

it('a test mesh delivers to a member that was away, and leaves no process, folder, record or variable', async () => {
  const env = { ...process.env };
  const mesh = await served();
  const broker = readProcess({ ...mesh, what: 'broker' });
  const alice = await mesh.agent('alice', { post: ['team.>'] });
  const bob = await mesh.agent('bob', { read: ['team.>'] });
  await bob.join('team.plan');
  await bob.close();
  await alice.post({ channel: 'team.plan', text: 'hello' });
  const [post] = await Array.fromAsync((await mesh.agent('bob')).read({ follow: true, limit: 1 }));
  expect(textOf(post.message)).toBe('hello');
  await expect(mesh.agent('nobody')).rejects.toMatchObject({ code: 'manager.no-keys' });

  await mesh[Symbol.asyncDispose]();
  expect([inspectProcess(broker.pid).kind, existsSync(mesh.root)]).toEqual(['gone', false]);
  expect(JSON.stringify(listMeshes())).not.toContain(mesh.root);
  expect({ ...process.env }).toEqual(env);
  await until(() => sockets() === 0, 'the connections close');
});

it('a test mesh stops although an agent still waits for a manager that has lost its broker', async () => {
  const mesh = await served();
  process.kill(readProcess({ ...mesh, what: 'broker' }).pid, 'SIGKILL');
  const isServing = () => mesh.manager.actor.getSnapshot().context.serving.includes('manager');
  await until(() => !isServing(), 'the manager pauses', PATIENT);
  const refusal = mesh.agent('late', { read: ['a'] }).catch((error) => error);
  await mesh.stop();
  expect(await refusal).toMatchObject({ code: 'manager.ended' });
  expect(existsSync(mesh.root)).toBe(false);
});

it('a program adds, grants and retires agents through its manager, and an observer sees every handshake', async () => {
  const { machines, inspect } = machineWatcher();
  const { manager } = await served({ inspect });
  const { principal } = await manager.addAgent({ name: 'scout', read: ['a'] });
  await manager.grantAgent({ principal, read: ['b'] });
  expect(await manager.listAgents()).toMatchObject([{ principal, read: ['b'] }]);
  await expect(manager.retireAgent({ principal: 'a b' })).rejects.toMatchObject({ code: 'rail.bad-args' });
  expect(await manager.retireAgent({ principal })).toMatchObject({ end: 'retired' });
  const expected = 'host part system daemon manager rail-wait store-proof gate-repair registration retirement eviction';
  expect([...machines]).toEqual(expect.arrayContaining(expected.split(' ')));
  expect(await manager.stop()).toMatchObject({ end: 'stopped', code: 0, failed: null });
  await expect(manager.listAgents()).rejects.toMatchObject({ code: 'manager.ended' });
});

it('an embedded manager adds an agent named all, and logs a warning for that name only', async () => {
  const journal = new TestJournal();
  const { manager } = await served({ journal });
  for (const name of ['allan', 'all']) await manager.addAgent({ name });
  expect(journal.count('agent.named-all')).toBe(1);
});

it('many calls to an embedded manager take turns, and one that is aborted in the queue does nothing', async () => {
  const { manager } = await served();
  const names = Array.from({ length: 12 }, (_, n) => `agent${n}`);
  const adding = names.map((name) => manager.addAgent({ name }));
  const impatient = new AbortController();
  const dropped = manager.addAgent({ name: 'dropped' }, { signal: impatient.signal });
  const listed = manager.listAgents();
  impatient.abort('enough');
  await expect(dropped).rejects.toBe('enough');
  // The list has its turn when at most three of the others are still under way.
  expect((await listed).filter(({ state }) => state === 'active').length).toBeGreaterThanOrEqual(9);
  await Promise.all(adding);
  expect(await manager.listAgents()).toHaveLength(12);
});

it('a grant that still waits for the daemon when its manager stops leaves no connection', async () => {
  const options = await bare();
  const daemon = createDaemon({ ...options, server: options.url, store: fsStore(options) });
  const daemonEnded = daemon.run();
  const asking = Promise.withResolvers();
  const inspect = ({ snapshot }) => snapshot?.context?.op === 'reauthorize' && asking.resolve();
  const env = { ...options.env, COTAL_MANAGER_COMMAND_WAIT_MS: '1500' };
  const manager = await openManager({ ...options, daemon: false, inspect, env });
  const { principal } = await manager.addAgent({ name: 'scout' });
  daemon.stop();
  await daemonEnded;
  const granted = manager.grantAgent({ principal, read: ['a'] });
  await asking.promise;
  await manager.stop();
  expect(await granted).toMatchObject({ effect: 'when-the-daemon-is-back' });
  await until(() => sockets() === 0, 'the connections close', PATIENT);
});

it('stop() resolves within its grace although the broker is frozen, and the parts still end', async () => {
  const options = await bare();
  const { journal } = options;
  const limits = {
    COTAL_DELIVERY_STOP_GRACE_MS: '1100',
    COTAL_DELIVERY_DRAIN_MS: '60000',
    COTAL_MANAGER_DRAIN_MS: '100',
  };
  const manager = await openManager({ ...options, env: { ...options.env, ...limits } });
  await manager.ready();
  const { pid } = readProcess({ ...options, what: 'broker' });
  process.kill(pid, 'SIGSTOP');
  await untilFrozen(pid);
  const begun = Promise.allSettled([manager.listAgents()]);
  const ended = await manager.stop().finally(() => process.kill(pid, 'SIGCONT'));
  expect(ended).toMatchObject({ end: 'stopped', code: 0 });
  expect([journal.count('daemon.ended'), journal.count('manager.stop-overdue')]).toEqual([0, 1]);
  await begun;
  await until(() => journal.count('daemon.ended') + journal.count('manager.ended') === 2, 'both end', PATIENT);
  await until(() => sockets() === 0, 'the connections close', PATIENT);
});

it('an embedded manager serves metrics and the inspector, stops its daemon first, and its recording replays', async () => {
  const options = await bare();
  const record = join(options.root, 'steps.jsonl');
  const { machines, inspect } = machineWatcher();
  await using manager = await openManager({ ...options, http: 0, inspectorPort: 0, record, inspect });
  await manager.ready();
  const { told } = options.journal;
  const [, port] = /127\.0\.0\.1:(\d+)/.exec(JSON.stringify(told.find(({ facts }) => facts?.what === 'metrics')));
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`, { headers: { connection: 'close' } })).text();
  for (const line of [/^plane3_ready 1/m, /^plane3_owed_entries 0/m, /"goal_writer"/, /"observer"/])
    expect(metrics).toMatch(line);
  const inspector = urlOf(readAddress({ ...options, what: 'delivery' }));
  expect((await fetch(inspector, { method: 'HEAD' })).status).toBe(200);
  await manager.stop();
  const stops = told.map(({ name }) => name).filter((name) => /\.(signalled|ended)$/.test(name));
  expect(stops).toEqual(['daemon.signalled', 'daemon.ended', 'manager.signalled', 'manager.ended']);
  expect(replay(record, readFileSync(record, 'utf8'))).toMatchObject({ differences: [], unknown: [] });
  expect(machines).toContain('daemon');
});

it('an embedded manager signs missing credentials except the evictor, while a daemon alone says what to do', async () => {
  const options = await bare();
  const paths = ['delivery', 'observer', 'evictor'].map((name) => credsPath(options.root, options.space, name));
  for (const path of paths) rmSync(path);
  expect((await createDaemon(options).run()).message).toMatch(/is missing.*"cotal doctor --fix".*openManager/);
  await using manager = await openManager(options);
  await until(() => manager.actor.getSnapshot().context.serving.includes('delivery'), 'the daemon serves', PATIENT);
  expect(paths.map(existsSync)).toEqual([true, true, false]);
});

it('a second embedded manager does its calls while it stands by, and takes over once the first has stopped', async () => {
  const { manager: first, root, space, url } = await served();
  const journal = new TestJournal();
  await using second = await openManager({ root, url, journal, daemon: true, signals: false });
  const { principal } = await second.addAgent({ name: 'early' });
  expect(await second.listAgents()).toMatchObject([{ principal, state: 'active' }]);
  const both = await Promise.all([first, second].map((manager) => manager.retireAgent({ principal })));
  for (const { end } of both) expect(['retired', 'already']).toContain(end);
  expect(journal.count('manager.serving')).toBe(0);
  await expect(second.ready({ signal: AbortSignal.abort('enough') })).rejects.toBe('enough');
  const stopped = first.stop();
  for (let n = 0; second.actor.getSnapshot().context.serving.length < 2; n++) {
    const added = await second.addAgent({ name: `task${n}` });
    expect(await second.retireAgent({ principal: added.principal })).toMatchObject({ end: 'retired' });
  }
  await stopped;
  expect(readProcess({ root, space, what: 'delivery' })).toMatchObject({ kind: 'embedded', pid: process.pid });
});

it('an embedded manager refuses bad options, and ends with the cause on the broker of another mesh', async () => {
  const [options, other] = await Promise.all([bare(), served()]);
  const refusals = [
    [{ http: 70_000 }, /"http"/],
    [{ store: {} }, /"store"/],
    [{ space: 'other' }, /no keys for space other/],
    [{ root: join(options.root, 'home') }, /not a workspace/],
    [{ env: { COTAL_DELIVERY_QUOTA: 'many' } }, /COTAL_DELIVERY_QUOTA/],
  ];
  for (const [bad, message] of refusals) await expect(openManager({ ...options, ...bad })).rejects.toThrow(message);
  const manager = await openManager({ ...options, url: other.url });
  await expect(manager.ready()).rejects.toThrow(/has ended: .*does not accept the keys/);
  expect(await manager.run()).toMatchObject({ end: 'refused', failed: 'manager', code: 1 });
  expect(readdirSync(join(options.root, '.cotal')).join()).not.toMatch(/(manager|delivery)\.\w+\.(pid|starting)/);
});

it('two spaces run in a program’s own actor system, and leaving the invoke releases leases and connections', async () => {
  const places = await Promise.all([bare(), bare({ space: 'second' })]);
  // Without standby, a lease that was left behind ends the second round.
  const [one, two] = places.map((options) => bindManager({ ...options, standby: false }));
  const machine = setup({ actors: { one, two, own: fromCallback(() => {}) } }).createMachine({
    invoke: ['daemon', 'credential', 'timer-writer'].map((systemId) => ({ src: 'own', systemId })),
    initial: 'Off',
    states: {
      Off: { on: { toggle: 'On' } },
      On: { invoke: ['one', 'two'].map((id) => ({ id, src: id })), on: { toggle: 'Off' } },
    },
  });
  const app = createActor(machine).start();
  for (const name of ['first', 'again']) {
    app.send({ type: 'toggle' });
    const { children } = app.getSnapshot();
    for (const host of [children.one, children.two]) {
      expect(await agentsOf(host).addAgent({ name })).toMatchObject({ principal: `local.${name}` });
    }
    app.send({ type: 'toggle' });
    const isGone = (place) => ['delivery', 'manager'].every((what) => hostOf({ ...place, what }) === undefined);
    await until(() => places.every(isGone) && sockets() === 0, 'everything is released', PATIENT);
  }
  app.stop();
});

it('an embedded manager that is stopped during any step of its start leaves no connection', async () => {
  const options = await bare();
  for (const effect of ['signCredentials', 'work', 'reachBroker', 'openEndpoint', 'storeProof', 'openServices']) {
    const reached = Promise.withResolvers();
    const inspect = ({ actorRef }) => actorRef.id === effect && reached.resolve();
    const manager = await openManager({ ...options, inspect });
    await reached.promise;
    expect(await manager.stop(), effect).toMatchObject({ end: 'stopped' });
  }
  // By the end of one more whole run, the dials of the others have ended.
  const last = await openManager(options);
  await last.ready();
  await last.stop();
  await until(() => sockets() === 0, 'the connections close', PATIENT);
});

it('the bound handshakes run in a program’s own machine, and the functions report to the inspector they are given', async () => {
  const { root, space, url } = await served();
  const [ofStation, ofCall] = [machineWatcher(), machineWatcher()];
  const station = await openWorkstation({ root, space, url, inspect: ofStation.inspect });
  onTestFinished(station.close);
  const invoked = (src, input?) => {
    const machine = setup({ actors: { ...bindHandshakes(station) } }).createMachine({
      initial: 'Asking',
      states: {
        Asking: { invoke: { src, input, onDone: 'Done' } },
        Done: { type: 'final', output: ({ event }) => event.output },
      },
      output: ({ event }) => event.output,
    });
    return toPromise(createActor(machine).start());
  };
  const family = { endpoint: 'own', instance: 'one' };
  expect(await invoked('waitForRail')).toMatchObject({ type: 'wait.answered' });
  expect(await invoked('proveStore')).toMatchObject({ end: 'matched' });
  expect(await invoked('repairGate', family)).toMatchObject({ end: 'no-gate' });
  expect(await invoked('register', { ...family, incarnation: 'a' })).toMatchObject({ end: 'registered' });
  const freeze = { ...family, opId: 'op1', freezeToken: 'token', holders: ['local.gone'] };
  expect(await invoked('evictHolders', freeze)).toMatchObject({ end: 'verified', verified: 1 });
  expect(await invoked('evictFamily', freeze)).toEqual(await library.evictFamily(station.ports, freeze));

  // The fields of an instance of a class may all be inherited.
  const inherited = Object.create({ ...freeze, instance: 'two', incarnation: 'b' });
  expect(await invoked('register', inherited)).toMatchObject({ end: 'registered' });
  expect(await invoked('repairGate', inherited)).toEqual(await library.repairGate(station.ports, inherited));
  const frozen = Object.create(freeze);
  expect(await invoked('evictHolders', frozen)).toMatchObject({ end: 'verified', verified: 1 });
  expect(await library.evictHolders(station.ports, frozen)).toMatchObject({ end: 'verified', verified: 1 });
  expect(await invoked('evictFamily', frozen)).toEqual(await library.evictFamily(station.ports, freeze));
  expect(await library.proveStore(Object.create(station.ports), station)).toMatchObject({ end: 'matched' });

  await library.proveStore(station.ports, station, { inspect: ofCall.inspect });
  expect([ofStation.machines.has('family'), ofCall.machines.has('store-proof')]).toEqual([true, true]);
});

it('an open workstation outlives its credential, and calls it an expiry if the broker accepts no new one', async () => {
  const { root, space, url } = await served();
  const lifeS = vi.spyOn(LIFE_S, 'manager', 'get').mockReturnValue(6);
  onTestFinished(() => lifeS.mockRestore());
  const station = await openWorkstation({ root, space, url });
  onTestFinished(station.close);
  const keeping = library.keepStoreLimit(station, { journal: new TestJournal() }).catch((error) => error);
  for await (const { type } of station.connection.status()) if (type === 'reconnect') break;
  expect(await library.listAgents(station)).toEqual([]);

  // As if the broker's clock were ahead by more than the lifetime.
  lifeS.mockReturnValue(-60);
  expect(await keeping).toMatchObject({ code: 'manager.expired' });
  await expect(library.addAgent(station, { name: 'late' })).rejects.toThrow(/has expired/);
});
