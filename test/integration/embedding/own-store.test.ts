/** A manager and a daemon that keep the daemon's credentials in a program's own secret store, and the checks of that. */
import { readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { standingProfiles } from '../../../src/domain/auth/credential-plan.ts';
import { LIFE_S } from '../../../src/domain/auth/profiles.ts';
import { agentsOf, bindManager, evictHolders, openManager, openWorkstation } from '../../../src/embedding/manager.ts';
import { createDaemon } from '../../../src/main.ts';
import { credsText, readCreds, signJwt } from '../../../src/services/credential.ts';
import { accountsOf, type MeshKeys, meshKeys } from '../../../src/services/local/keys/auth-store.ts';
import { credsPath, mint, openCreds } from '../../../src/services/local/keys/mint.ts';
import { startMesh, type TestMesh } from '../../../src/testing/mesh.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { cotalOn, program, serving, stop } from '../../support/own-system.ts';
import { until } from '../../support/until.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });
const PATIENT = 60_000;
const NAMES = ['delivery', 'observer', 'evictor'];
const COORDINATE = 'https://shop:hunter2@vault.example/plane3?token=hunter3';
const SHOWN = 'https://***@vault.example/plane3?***';

let mesh: TestMesh;
let keys: MeshKeys;
let place = {};
beforeAll(async () => {
  mesh = await startMesh();
  await mesh.manager.stop();
  const { root, space, url } = mesh;
  keys = await meshKeys({ root, space, create: false });
  place = { root, space, url, signals: false, env: { COTAL_MANAGER_RAIL_FIRST_GAP_MS: '50' } };
});
afterAll(() => mesh.stop());

const fileOf = (name) => credsPath(mesh.root, mesh.space, name);
const files = () => Object.fromEntries(NAMES.map((name) => [name, readFileSync(fileOf(name), 'utf8')]));

/** Its methods need their `this`, and it answers null for a missing credential, as many clients do. */
class Vault {
  writes = [];
  constructor(texts = {}) {
    this.texts = { ...texts };
  }
  identity() {
    return { kind: 'injected', coordinate: COORDINATE };
  }
  async read(name) {
    return this.texts[name] ?? null;
  }
  async write(name, text) {
    this.writes.push(name);
    this.texts[name] = text;
  }
  claims(name) {
    return readCreds(this.texts[name], name).claims;
  }
}

/** The delivery credential of the workspace, with this share of a day's life behind it, and other changes. */
function aged(share, change = (body) => body) {
  const credential = openCreds(fileOf('delivery'));
  const body = JSON.parse(Buffer.from(credential.jwt.split('.')[1], 'base64url').toString());
  const iat = Math.floor(Date.now() / 1000 - share * 86_400);
  return credsText({
    ...credential,
    jwt: signJwt(change({ ...body, iat, exp: iat + 86_400 }), keys.space.plane.signing),
  });
}

function hideFiles(...names) {
  for (const name of names) renameSync(fileOf(name), `${fileOf(name)}.away`);
  for (const name of names) onTestFinished(() => renameSync(`${fileOf(name)}.away`, fileOf(name)));
}

/** A daemon by itself; without a store, it reads the workspace. */
async function servingDaemon(store) {
  const journal = new TestJournal();
  const daemon = createDaemon({ ...place, server: mesh.url, journal, ...(store && { store }) });
  const ended = daemon.run();
  const end = () => {
    daemon.stop();
    return ended;
  };
  onTestFinished(end);
  await until(daemon.exhibit.ready, () => journal.lines(), PATIENT);
  return { end };
}

/** A check may be unknown on a busy machine. */
async function doctor() {
  const { code, stdout, stderr } = await until(
    async () => {
      const ran = await cotalOn(mesh, 'doctor');
      return !/^\? credential/m.test(ran.stdout) && ran;
    },
    'the checks can be made',
    PATIENT,
  );
  expect(stdout + stderr).not.toContain('hunter');
  return { code, stdout, stderr, failed: stdout.match(/(?<=^✗ )\S+/gm) ?? [] };
}

it('a manager with its own daemon fills an empty store, serves from it alone, and passes the checks', async () => {
  hideFiles(...NAMES);
  const [store, journal] = [new Vault(), new TestJournal()];
  const { child } = program(bindManager({ ...place, daemon: true, store, journal, restarts: false }));
  await serving(child);
  const { principal } = await agentsOf(child).addAgent({ name: 'scout' });
  // A retirement takes the observer and the evictor.
  expect(await agentsOf(child).retireAgent({ principal })).toMatchObject({ end: 'retired' });
  expect([store.writes.toSorted(), journal.count('manager.not-owner')]).toEqual([NAMES.toSorted(), 0]);
  expect(NAMES.map((name) => openCreds(fileOf(name)))).toEqual([undefined, undefined, undefined]);
  const { failed, stdout } = await doctor();
  expect(failed).toEqual([]);
  expect(stdout).toMatch(new RegExp(`delivery.process +embedded in process ${process.pid}, [^;]*\n`));
  expect((await cotalOn(mesh, 'status')).stdout).toMatch(/^✓ delivery +delivering$/m);
  await stop(child);
});

it('two managers that start at once fill a store once, without an evictor if the workspace has given up its own', async () => {
  hideFiles('evictor');
  const store = new Vault();
  const open = () => openManager({ ...place, store, journal: new TestJournal() });
  for (const manager of await Promise.all([open(), open()])) await manager.stop();
  expect(store.writes).toEqual(['observer', 'delivery']);
});

it.each([
  ['has expired', () => aged(2)],
  ['is due', () => aged(0.6)],
  [
    'has the permissions of another release',
    () => aged(0, (body) => ({ ...body, nats: { ...body.nats, pub: { allow: ['old'] } } })),
  ],
])('a credential in the store that %s is renewed before the daemon starts, with its key', async (_, delivery) => {
  const store = new Vault({ ...files(), delivery: delivery() });
  const { sub } = store.claims('delivery');
  await using manager = await openManager({
    ...place,
    daemon: true,
    store,
    restarts: false,
    journal: new TestJournal(),
  });
  await manager.ready();
  expect([store.writes, store.claims('delivery').sub]).toEqual([['delivery'], sub]);
});

async function endWith(store) {
  const journal = new TestJournal();
  const ended = await (await openManager({ ...place, daemon: true, store, restarts: false, journal })).run();
  expect(ended).toMatchObject({ end: 'refused', failed: 'delivery', message: expect.stringContaining(SHOWN) });
  expect(JSON.stringify([ended, journal.told])).not.toContain('hunter');
  return ended.message;
}

it('a store that is filled in part, is damaged or fails is left alone, and the end names it without its password', async () => {
  const { delivery, observer } = files();
  const cases = [
    [{ observer }, 'delivery.creds is missing'],
    [{ delivery }, 'observer.creds is missing'],
    [{ delivery: 'garbage' }, 'cannot read the credential'],
  ];
  for (const [texts, cause] of cases) {
    const store = new Vault(texts);
    expect(await endWith(store)).toContain(cause);
    expect(store.writes).toEqual([]);
  }
  const failing = Object.assign(new Vault(), { read: () => Promise.reject(new Error(`no route to ${COORDINATE}`)) });
  expect(await endWith(failing)).toContain('could not read delivery: no route to');
  expect(failing.writes).toEqual([]);
});

it('a plane outlasts a failed write of the first filling, and six starts at which its store is away', async () => {
  const [store, journal] = [new Vault(), new TestJournal()];
  const restarts = () =>
    journal.told.filter(({ name, facts }) => name === 'part.restarting' && facts.name === 'delivery');
  const { read, write } = Vault.prototype;
  store.read = (name) => (restarts().length < 6 ? Promise.reject(new Error('503')) : read.call(store, name));
  let writes = 0;
  store.write = (name, text) => (++writes === 2 ? Promise.reject(new Error('429')) : write.call(store, name, text));
  await using manager = await openManager({ ...place, daemon: true, store, journal });
  await manager.ready();
  expect(store.writes.toSorted()).toEqual(NAMES.toSorted());
});

it('a store that hides an outage is filled with the same key, so the renewal of a running daemon goes on', async () => {
  const store = new Vault();
  await (await openManager({ ...place, store, journal: new TestJournal() })).stop();
  await servingDaemon(store);
  // Until they are written again, the credentials seem to be missing.
  store.texts = {};
  const journal = new TestJournal();
  await using manager = await openManager({ ...place, store, journal });
  await manager.ready();
  expect(store.writes).toHaveLength(6);
  expect(journal.told.find(({ name }) => name === 'manager.proof').facts.end).toBe('matched');
});

it.each(['its own manager', 'another manager'])(
  'a service that starts while another daemon serves has its store renewed after the takeover, while %s serves',
  async (whose) => {
    const earlier = await servingDaemon();
    await using another =
      whose === 'another manager' ? await openManager({ ...place, journal: new TestJournal() }) : undefined;
    await another?.ready();
    // The shortest life in a store decides how often the manager looks at it.
    const life = vi.spyOn(LIFE_S, 'evictor', 'get').mockReturnValue(20);
    onTestFinished(() => life.mockRestore());
    const [store, journal] = [new Vault(), new TestJournal()];
    await using service = await openManager({ ...place, daemon: true, store, journal });
    await until(
      () => journal.count(another ? 'manager.waiting' : 'manager.serving') > 0,
      () => journal.lines(),
      PATIENT,
    );
    await earlier.end();
    await until(() => service.actor.getSnapshot().context.serving.includes('delivery'), 'it takes over', PATIENT);
    store.texts.delivery = aged(0.7);
    const due = store.claims('delivery');
    await until(() => store.claims('delivery').exp > due.exp, 'the store is renewed', PATIENT);
    expect(store.claims('delivery').sub).toBe(due.sub);
  },
);

it('a manager that meets a daemon with another store names both without their passwords', async () => {
  await servingDaemon(new Vault(files()));
  const mirror = Object.assign(new Vault(files()), {
    identity: () => ({ kind: 'injected', coordinate: COORDINATE.replace('hunter2', 'hunter4') }),
  });
  for (const store of [undefined, mirror]) {
    const [journal, record] = [new TestJournal(), join(mesh.root, `${Boolean(store)}.jsonl`)];
    const manager = await openManager({ ...place, store, journal, record });
    await manager.ready();
    await manager.stop();
    const { message } = journal.told.find(({ name }) => name === 'manager.not-owner').facts;
    expect(message).toContain(`the daemon re-reads injected ${SHOWN}${store ? ' with another login or query' : ''}`);
    expect(JSON.stringify(journal.told) + readFileSync(record, 'utf8')).not.toContain('hunter');
  }
});

it('status and doctor check the store of the daemon that serves, and fail before its credential expires or once it is gone', async () => {
  const [store, old] = [new Vault(files()), new Vault({ ...files(), delivery: aged(0.8) })];
  const first = await servingDaemon(old);
  // This manager has the workspace's files, which are fine.
  await using manager = await openManager({ ...place, journal: new TestJournal() });
  await manager.ready();
  old.texts.evictor = undefined;
  const failing = await doctor();
  expect([failing.code, failing.failed]).toEqual([1, ['credential.delivery', 'credential.evictor']]);
  expect(failing.stdout).toContain(`expires at ${new Date(old.claims('delivery').exp * 1000).toISOString()}`);
  expect(failing.stderr).toMatch(/^→ the daemon has a secret store of its own[^\n]*\n$/);
  expect((await cotalOn(mesh, 'status')).stdout).toMatch(/^✗ credential.delivery +expires at/m);
  const station = await openWorkstation(place);
  onTestFinished(station.close);
  const freeze = { endpoint: 'own', instance: 'one', opId: 'op1', freezeToken: '7', holders: ['local.gone'] };
  expect(JSON.stringify(await evictHolders(station.ports, freeze))).toContain(`missing in the secret store ${SHOWN}`);
  await first.end();

  hideFiles(...NAMES);
  const second = await servingDaemon(store);
  await until(async () => (await doctor()).code === 0, doctor, PATIENT);
  const { stdout } = await cotalOn(mesh, 'status');
  expect([stdout.includes('✗'), stdout]).toEqual([
    false,
    expect.stringContaining('delivering, through another daemon'),
  ]);

  store.read = () => new Promise(() => {});
  const silent = await cotalOn(mesh, 'doctor');
  expect(silent).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^\? credential.observer .* does not answer/m),
  });
  await second.end();
  expect((await doctor()).failed).toEqual(expect.arrayContaining(['delivery.process', 'delivery.lease']));
});

it('the store of another space of the workspace is never written, even if its credentials have expired', async () => {
  const theirs = await meshKeys({ root: mesh.root, space: 'other', create: true });
  const profiles = standingProfiles({ space: 'other', accounts: accountsOf(theirs.space) });
  const store = new Vault();
  for (const name of NAMES)
    store.texts[name] = credsText(await mint(theirs, { profile: profiles[name], name: `local.${name}`, lifeS: -60 }));
  expect(await endWith(store)).toContain('does not belong to space main');
  await servingDaemon();
  await using manager = await openManager({ ...place, store, journal: new TestJournal() });
  await manager.ready();
  expect(store.writes).toEqual([]);
});
