/** A manager and a daemon that keep the daemon's credentials in a program's own secret store, and the checks of that. */
import { once } from 'node:events';
import { readFileSync, renameSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { standingProfiles } from '../../../src/domain/auth/credential-plan.ts';
import { LIFE_S } from '../../../src/domain/auth/profiles.ts';
import { agentsOf, bindManager, evictHolders, openManager, openWorkstation } from '../../../src/embedding/manager.ts';
import { readAddress, urlOf } from '../../../src/inspector/address.ts';
import { bindDaemon, createDaemon } from '../../../src/main.ts';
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

it('a store that has only delivery, is damaged or fails is left alone, and the end names it without its password', async () => {
  const { delivery } = files();
  const cases = [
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

it('a first filling that has failed half-way is finished by the next start, which replaces nothing', async () => {
  const small = new Vault();
  small.write = (name, text) =>
    text.length > 4_096 ? Promise.reject(new Error('too long')) : Vault.prototype.write.call(small, name, text);
  expect(await endWith(small)).toContain('delivery.creds is missing');
  expect(small.writes).toEqual(['evictor', 'observer']);
  for (const [texts, lacking] of [
    [small.texts, ['delivery']],
    [{ evictor: small.texts.evictor }, ['observer', 'delivery']],
  ]) {
    const store = new Vault(texts);
    const journal = new TestJournal();
    await using manager = await openManager({ ...place, daemon: true, store, restarts: false, journal });
    await manager.ready();
    expect(store.writes).toEqual(lacking);
  }
});

it('the largest credential has the size that the manual gives', async () => {
  const sizeIn = async (space) => {
    const { delivery } = standingProfiles({ space, accounts: accountsOf(keys.space) });
    return credsText(await mint(keys, { profile: delivery, name: 'local.delivery' })).length;
  };
  const [usual, most] = await Promise.all(['main', 'a'.repeat(64)].map(sizeIn));
  const roundedUp = (size, step) => (Math.ceil(size / step) * step).toLocaleString('en');
  expect(readFileSync('docs/reference/embedding.md', 'utf8')).toMatch(
    new RegExp(`about ${roundedUp(usual, 100)} characters .* up to ${roundedUp(most, 1_000)}`),
  );
});

it.each([
  ['a Buffer', (text) => Buffer.from(text)],
  ['an object', (SecretString) => ({ SecretString })],
])('a store that returns %s ends the plane at once, with an error that names the store', async (_, shape) => {
  const store = new Vault(Object.fromEntries(NAMES.map((name) => [name, shape(files()[name])])));
  const journal = new TestJournal();
  const { message } = await (await openManager({ ...place, daemon: true, store, journal })).run();
  expect(message).toContain(`"read" of the secret store ${SHOWN} has to return delivery as a string`);
  expect([store.writes, journal.count('part.restarting')]).toEqual([[], 0]);
  expect(JSON.stringify(journal.told)).not.toContain('BEGIN');
});

/** A plane with its ports. `whys` returns the reasons that `/readyz` and the overview give. */
async function watchedPlane(more) {
  const journal = new TestJournal();
  const manager = await openManager({ ...place, daemon: true, journal, http: 0, ...more });
  onTestFinished(() => manager.stop());
  const told = (event) => journal.told.filter(({ name }) => name === event).map(({ facts }) => facts);
  const door = await until(() => told('door.opened').find(({ what }) => what === 'metrics'), 'it has metrics', PATIENT);
  const why = async (url) => (await (await fetch(url)).json()).why;
  const page = () => until(() => readAddress({ ...mesh, what: 'delivery' }), 'it has an inspector', PATIENT);
  const restarts = () => told('part.restarting').filter(({ name }) => name === 'delivery').length;
  return {
    manager,
    url: door.url,
    whys: async () => [await why(`${door.url}/readyz`), await why(`${urlOf(await page())}overview`)],
    /** Resolves with `restarted`, or with the message of the plane's end. */
    afterRestarts: async (count) => {
      await until(() => restarts() >= count || !manager.actor.getSnapshot().hasTag('up'), restarts, PATIENT);
      return restarts() >= count ? 'restarted' : (await manager.run()).message;
    },
  };
}

it('a plane outlasts six starts at which its store is away, or refuses to take a credential; damage and another space end it', async () => {
  let isSound = false;
  const failing = (call, texts) => {
    const store = new Vault(texts);
    store[call] = (...asked) =>
      isSound ? Vault.prototype[call].apply(store, asked) : Promise.reject(new Error('503'));
    return store;
  };
  const stores = [
    failing('read'),
    failing('write'),
    failing('write', { ...files(), delivery: aged(2) }),
    new Vault({ ...files(), delivery: aged(2), observer: 'garbage' }),
    new Vault({ ...files(), delivery: 'garbage' }),
    await expiredOfOtherSpace(),
  ];
  const planes = await Promise.all(stores.map((store) => watchedPlane({ store })));
  expect(await Promise.all(planes.map(({ afterRestarts }) => afterRestarts(6)))).toEqual([
    ...['restarted', 'restarted', 'restarted'],
    expect.stringMatching(/cannot read the credential observer.*vault\.example/),
    expect.stringMatching(/cannot read the credential delivery.*vault\.example/),
    expect.stringMatching(/does not belong to space main.*vault\.example/),
  ]);
  isSound = true;
  // One serves at a time.
  const servesOnce = ({ manager }) => manager.ready().then(() => manager.stop());
  await Promise.all(planes.slice(0, 3).map(servesOnce));
  expect(stores.slice(3).flatMap(({ writes }) => writes)).toEqual([]);
});

it('between two runs, /readyz and the overview say that the store is away, without a secret, until a daemon has connected', async () => {
  const earlier = await servingDaemon();
  const store = new Vault(files());
  store.read = () => Promise.reject(new Error(`503 from ${COORDINATE} for token=hunter5`));
  const { manager, whys, afterRestarts } = await watchedPlane({ store, inspectorPort: 0 });
  await afterRestarts(1);
  for (const why of await whys()) {
    expect(why).toMatch(/^the secret store .*vault\.example.* could not read delivery: 503/);
    expect(why).not.toContain('hunter');
  }
  store.read = Vault.prototype.read;
  await until(async () => (await whys()).every((why) => why === undefined), whys, PATIENT);
  expect(manager.actor.getSnapshot().hasTag('serving')).toBe(false);
  await earlier.end();
  await manager.ready();
  expect(await whys()).toEqual([undefined, undefined]);
});

it('between two runs, /readyz and the overview say that the broker is away, also for a manager alone', async () => {
  const hangsUp = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void hangsUp.close());
  await once(hangsUp, 'listening');
  const url = `nats://127.0.0.1:${hangsUp.address().port}`;
  const { whys, afterRestarts } = await watchedPlane({ url, inspectorPort: 0 });
  const alone = await watchedPlane({ url, daemon: false });
  await afterRestarts(1);
  expect(await whys()).toEqual([expect.stringContaining(url), expect.stringContaining(url)]);
  const readyz = async () => (await fetch(`${alone.url}/readyz`)).json();
  await until(async () => (await readyz()).why?.includes(url), readyz, PATIENT);
});

it('a scrape does not wait for a store that takes over 2 s, and has the expiry of the credential in use', async () => {
  const [store, journal] = [new Vault(files()), new TestJournal()];
  const { child } = program(bindDaemon({ ...place, server: mesh.url, store, journal, standby: true, http: 0 }));
  await serving(child);
  const { url } = (await until(() => journal.told.find(({ name }) => name === 'door.opened'), 'it has metrics')).facts;
  // Reads that follow each other would add up. Timers of one process fire in order, however busy it is.
  let isFirstRound = true;
  const laterReads = [];
  store.read = async (name) => {
    if (!isFirstRound) laterReads.push(name);
    setTimeout(() => (isFirstRound = false), 1_000);
    return pause(2_100, store.texts[name]);
  };
  const metrics = await (await fetch(`${url}/metrics`)).text();
  expect(metrics.match(/(?<=^plane3_credential_expiry_seconds{name=")\w+/gm)).toEqual(['delivery']);
  expect(metrics).toMatch(/^plane3_ready 1$/m);
  expect(laterReads).toEqual([]);
  // The late answers serve the next scrapes, so the alerts on nodes and expiry still have their series.
  const scrape = async () => (await fetch(`${url}/metrics`)).text();
  await until(async () => /^plane3_credential_expiry_seconds{name="observer"/m.test(await scrape()), scrape, PATIENT);
  await until(async () => /^plane3_nodes/m.test(await scrape()), scrape, PATIENT);
  await stop(child);
});

it('the password of a connection string is neither in the log nor in a green doctor', async () => {
  const identity = () => ({ kind: 'injected', coordinate: 'host=db user=shop password=hunter2' });
  const [store, journal] = [Object.assign(new Vault(files()), { identity }), new TestJournal()];
  await servingDaemon(store);
  await using manager = await openManager({ ...place, journal });
  await manager.ready();
  expect(journal.lines().join()).toContain('the daemon re-reads injected ***');
  expect(JSON.stringify(journal.told)).not.toContain('hunter');
  expect((await doctor()).stdout).toMatch(/^✓ credential.delivery .* secret store \*\*\*$/m);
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
    expect(message).toContain(`the daemon re-reads injected ${SHOWN}${store ? ' (the hidden parts differ)' : ''}`);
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
  // On a busy machine, the daemon's answer may itself come too late.
  const silent = await until(
    async () => {
      const ran = await cotalOn(mesh, 'doctor');
      return !ran.stdout.includes('has not said in time') && ran;
    },
    'the daemon answers in time',
    PATIENT,
  );
  expect(silent).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^\? credential.observer .* did not answer/m),
  });
  await second.end();
  expect((await doctor()).failed).toEqual(expect.arrayContaining(['delivery.process', 'delivery.lease']));
});

async function expiredOfOtherSpace() {
  const theirs = await meshKeys({ root: mesh.root, space: 'other', create: true });
  const profiles = standingProfiles({ space: 'other', accounts: accountsOf(theirs.space) });
  const store = new Vault();
  for (const name of NAMES)
    store.texts[name] = credsText(await mint(theirs, { profile: profiles[name], name: `local.${name}`, lifeS: -60 }));
  return store;
}

it('the store of another space of the workspace is never written, even if its credentials have expired', async () => {
  const store = await expiredOfOtherSpace();
  expect(await endWith(store)).toContain('does not belong to space main');
  await servingDaemon();
  await using manager = await openManager({ ...place, store, journal: new TestJournal() });
  await manager.ready();
  expect(store.writes).toEqual([]);
});
