/** A call of the manager costs the same after any number of agents that have lived. Nothing here measures time. */

import { rmSync } from 'node:fs';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { addKey } from '../../../src/domain/auth/revocations.ts';
import { headKey, ledgerKey } from '../../../src/domain/manager/auth-rows.ts';
import { memberKey } from '../../../src/domain/names.ts';
import { memberRowKey } from '../../../src/domain/wire/subjects.ts';
import {
  addAgent,
  grantAgent,
  listAgents,
  openWorkstation,
  retire,
  type Workstation,
} from '../../../src/embedding/manager.ts';
import { newUid } from '../../../src/manager/lifecycle.ts';
import { connectOnce } from '../../../src/services/nats/connection/connect.ts';
import type { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { openStorage } from '../../../src/services/storage/storage-connection.ts';
import { StoreLimit } from '../../../src/services/storage/store-limit.ts';
import { startMesh, type TestMesh } from '../../../src/testing/mesh.ts';
import { joinDurably } from '../../support/agents.ts';

const LIVES = 500;
const PATIENT = 120_000;
const table = {
  addAgent: (name) => addAgent(station, { name, direct: true }),
  grantAgent: (name) => grantAgent(station, { principal: `local.${name}`, read: ['team.>'] }),
  'the measurement of the store': () => limit.measure(storage, true),
  'listAgents of the living': () => listAgents(station, { living: true }),
  retireAgent: (name) => retire(station.ports, { principal: `local.${name}` }),
};

let mesh: TestMesh;
let station: Workstation;
/** The manager measures the store on a connection of its own. */
let storage: GatedBroker;
let limit: StoreLimit;
let young = {};
let old = {};

function traffic() {
  const [own, other] = [station.connection.stats(), storage.connection.stats()];
  return { requests: own.outMsgs + other.outMsgs, bytes: own.inBytes + other.inBytes };
}

/** Of the second of two lives, because the first one reads what others have written meanwhile. */
async function costs(prefix) {
  const found = {};
  for (const name of [`${prefix}1`, `${prefix}2`]) {
    for (const [row, call] of Object.entries(table)) {
      const before = traffic();
      await call(name);
      const after = traffic();
      found[row] = { requests: after.requests - before.requests, bytes: after.bytes - before.bytes };
    }
  }
  return found;
}

/** The rows that a retired agent leaves in the buckets that are listed. */
async function leaveRowsOf(actor) {
  const { rows } = station.ports;
  const member = { owner: 'local', actor, uid: newUid() };
  const [principal, lifecycleUid] = [`local.${actor}`, member.uid];
  const create = (bucket, key, value) => rows.write({ bucket, key, value, expect: 0 });
  await create('auth', headKey(principal), {
    ...member,
    lifecycleUid,
    managerInstance: 'm',
    processEpoch: 0,
    state: 'retired',
  });
  await create('auth', ledgerKey(lifecycleUid, actor), {
    credentialId: actor,
    holderPrincipal: principal,
    lifecycleUid,
    state: 'revoked',
    exp: null,
    sourceChain: [],
  });
  await create('acl', memberKey(member), { retired: true, retiredAt: 1, revision: 2 });
  await rows.remove({ bucket: 'members', key: memberRowKey(`to.${actor}`, member) });
}

beforeAll(async () => {
  mesh = await startMesh();
  station = await openWorkstation(mesh);
  const dial = (credential) => connectOnce({ ...station.dial, name: 'storage', credential });
  storage = await openStorage({ keys: station.keys, timeoutMs: PATIENT, dial });
  limit = new StoreLimit(mesh);
  // Only the ledger tells that the older signing key is still in use.
  rmSync((await addAgent(station, { name: 'elsewhere' })).credsPath);
  await station.ports.keyring.change((keys) => ({ ...keys, ...addKey(keys, 1) }));
  young = await costs('a');
  for (let from = 0; from < LIVES; from += 50)
    await Promise.all(Array.from({ length: 50 }, (_, n) => leaveRowsOf(`gone${from + n}`)));
  old = await costs('b');
}, PATIENT);
afterAll(async () => {
  await storage.connection.close();
  await station.close();
  await mesh.stop();
});

it.each(Object.keys(table))(`%s costs no more after ${LIVES} lives`, (row) => {
  expect(young[row].bytes).toBeGreaterThan(0);
  expect(old[row].requests).toBeLessThan(young[row].requests + 10);
  // A listing has more than 40 bytes for each.
  expect(old[row].bytes).toBeLessThan(young[row].bytes + 10 * LIVES);
});

it('listAgents returns every agent, with a bounded number of requests in flight', async () => {
  const { connection } = station;
  const { request } = connection;
  let [inFlight, most] = [0, 0];
  connection.request = (...asked) => {
    most = Math.max(most, ++inFlight);
    return request.apply(connection, asked).finally(() => inFlight--);
  };
  onTestFinished(() => void delete connection.request);
  expect(await listAgents(station)).toHaveLength(LIVES + 5);
  expect(most).toBe(64);
  expect(await listAgents(station, { living: true })).toMatchObject([{ principal: 'local.elsewhere' }]);
});

it('a name that another manager has taken since the last call is refused in any case, until it is retired', async () => {
  const { principal } = await mesh.manager.addAgent({ name: 'Eve', owner: 'Acme', direct: true });
  await expect(addAgent(station, { name: 'eVE', owner: 'acme' })).rejects.toMatchObject({ code: 'agent.exists' });
  await expect(addAgent(station, { name: 'eve', direct: true })).rejects.toMatchObject({ code: 'direct.taken' });
  await mesh.manager.retireAgent({ principal });
  expect(await addAgent(station, { name: 'eVE', owner: 'acme', direct: true })).toMatchObject({
    principal: 'acme.eVE',
  });
});

it('a retirement removes the memberships of channels of every depth, and only its own', async () => {
  const channels = Array.from({ length: 9 }, (_, depth) => `${'a.'.repeat(depth)}b`);
  for (const name of ['deep', 'deeper']) {
    await using agent = await mesh.agent(name, { read: ['>'] });
    for (const channel of channels) await agent.join(channel);
  }
  for (const principal of ['local.deep', 'local.deeper'])
    expect(await mesh.manager.retireAgent({ principal })).toMatchObject({ memberships: channels.length });
});

it('the measurement of the store follows joins and retirements', async () => {
  const names = ['m1', 'm2', 'm3'];
  const members = async () => (await limit.measure(storage, true)).use.members;
  const before = await members();
  for (const name of names) {
    await using agent = await mesh.agent(name, { read: ['>'] });
    await joinDurably(agent, 'counted');
  }
  const joined = await members();
  await mesh.manager.retireAgent({ principal: 'local.m1' });
  expect([before, joined, await members()]).toEqual([1, 3, 2]);
});
