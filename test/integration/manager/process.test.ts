/** The manager process, in this process, against a real daemon and a real broker. */
import { rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import type { Msg } from '@nats-io/nats-core';
import { expect, it, onTestFinished, vi } from 'vitest';
import { inboxPrefix } from '../../../src/domain/auth/permissions.ts';
import { LIFE_S } from '../../../src/domain/auth/profiles.ts';
import { endpointGateKey } from '../../../src/domain/manager/auth-rows.ts';
import { managerSubject, replyPrefix } from '../../../src/domain/wire/subjects.ts';
import { familyRows } from '../../../src/manager/bind-family.ts';
import { openManagerProcess } from '../../../src/manager/process.ts';
import { Fence } from '../../../src/services/fence.ts';
import { managerIdentity } from '../../../src/services/local/keys/manager-identity.ts';
import { credsPath, keepCreds, mint, openCreds } from '../../../src/services/local/keys/mint.ts';
import { systemClock } from '../../../src/services/local/processes/clock.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { requestOnRail } from '../../../src/services/nats/rails/rail-client.ts';
import { natsLeaseRows } from '../../../src/services/nats/rows/lease-rows.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { connectAsAccount } from '../../support/agents.ts';
import { clog } from '../../support/clog.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { revoke } from '../../support/manager/ask.ts';
import { standOf } from '../../support/manager/stand.ts';
import { until } from '../../support/until.ts';

const suite = deliverySuite();
const PATIENT = 60_000;

async function started(env: Record<string, string> = {}, url = suite.mesh.url) {
  const journal = new TestJournal();
  const { root, space } = suite.mesh;
  const manager = await openManagerProcess({ root, space, url, journal, env });
  const ended = manager.run();
  const state = () => JSON.stringify([manager.actor.getSnapshot().value, journal.lines()]);
  return { manager, journal, ended, state };
}
async function serving(env: Record<string, string> = {}, url = suite.mesh.url) {
  const one = await started(env, url);
  await until(() => one.manager.actor.getSnapshot().hasTag('serving'), one.state, PATIENT);
  return one;
}
/** The manager's lease row as somebody else sees it. */
const leaseRows = async () => {
  const credential = await suite.mesh.credsFor('manager', { principal: 'local.rival' });
  const broker = new GatedBroker({
    connection: await suite.mesh.connect(credential),
    inboxPrefix: inboxPrefix(credential.publicKey),
    gate: () => undefined,
    timeoutMs: PATIENT,
  });
  return natsLeaseRows({ broker, space: suite.mesh.space, whose: 'manager' });
};
const holders = async () => {
  const stand = await standOf(suite.mesh);
  const { instance } = await managerIdentity(suite.mesh);
  const found = await familyRows(stand.ports, { endpoint: 'manager', instance });
  await stand.ports.close();
  return found.type === 'rows' ? [...found.rows.values()].map(({ holderPrincipal }) => holderPrincipal).sort() : found;
};

it('ten manager restarts leave no extra credential records, and each raises the registration number by one', async () => {
  for (let epoch = 1; epoch <= 10; epoch++) {
    const { manager, journal, ended, state } = await serving();
    expect(journal.told.find(({ name }) => name === 'manager.registered')?.facts, state()).toMatchObject({
      processEpoch: epoch,
      holders: epoch === 1 ? 0 : 3,
      requests: epoch === 1 ? 0 : 1,
    });
    manager.stop('SIGTERM');
    expect(await ended).toMatchObject({ end: 'stopped', code: 0 });
  }
  expect(await holders()).toEqual(['local.manager_goal_writer', 'local.manager_serve', 'local.manager_session_ledger']);
}, 240_000);

it('the manager reports ready only once its rail answers, also over a slow link', async () => {
  const { root, space, url } = suite.mesh;
  const proxy = await TcpProxy.to(url);
  proxy.slow(100);
  const operator = await suite.mesh.connect('operator');
  const subject = managerSubject(space, 'local.operator');
  const journal = new TestJournal();
  const manager = await openManagerProcess({ root, space, url: proxy.url, journal, env: {} });
  const answered = new Promise((resolve, reject) => {
    const looking = manager.actor.subscribe((snapshot) => {
      if (!snapshot.hasTag('serving')) return;
      looking.unsubscribe();
      const reply = `${replyPrefix(subject)}one`;
      const body = '{"op":"status","args":{}}';
      operator.request(subject, body, { timeout: PATIENT, noMux: true, reply }).then(resolve, reject);
    });
  });
  const ended = manager.run();
  expect(((await answered) as Msg).json()).toMatchObject({ ok: true });
  manager.stop('SIGTERM');
  await ended;
  await proxy.close();
});

it('a manager whose rail connection is cut marks its lease row not ready until the rail is back', async () => {
  const { root, space, url } = suite.mesh;
  let serve: Socket | undefined;
  const proxy = await TcpProxy.to(url, (client) => {
    client.on('data', (bytes) => {
      if (bytes.includes('"name":"manager-serve"')) serve = client;
    });
  });
  const journal = new TestJournal();
  const manager = await openManagerProcess({ root, space, url: proxy.url, journal, env: {} });
  const ended = manager.run();
  const state = () => JSON.stringify([manager.actor.getSnapshot().value, journal.told.slice(-5)]);
  await until(() => manager.actor.getSnapshot().hasTag('serving'), state, PATIENT);

  const said: (boolean | undefined)[] = [];
  const watch = (await leaseRows()).watch({
    bound: () => said.push(undefined),
    row: ({ row }) => said.push(row?.ready),
    gone: () => {},
    lost: () => {},
  });
  await until(() => said.length > 0, 'the watch');
  serve?.destroy();
  await until(
    () => said.includes(false) && said.at(-1) === true,
    () => `${said}: ${state()}`,
    PATIENT,
  );
  await until(() => manager.actor.getSnapshot().hasTag('serving'), state, PATIENT);
  expect(journal.told.filter(({ name }) => name === 'manager.doubt').map(({ facts }) => facts.why)).toEqual([
    'its connection was lost',
  ]);
  await watch.stop();
  manager.stop('SIGTERM');
  await ended;
  await proxy.close();
});

it('a manager whose connections all die silently, with full buffers, serves again over new ones', async () => {
  const proxy = await TcpProxy.to(suite.mesh.url);
  const { manager, journal, ended, state } = await serving({ COTAL_MANAGER_PING_INTERVAL_MS: '1000' }, proxy.url);
  const sockets = clog(proxy);
  await until(() => sockets.every(({ destroyed }) => destroyed), state, PATIENT);
  await until(() => journal.names().includes('manager.doubt'), state, PATIENT);
  await until(() => manager.actor.getSnapshot().hasTag('serving'), state, PATIENT);
  // The broker still keeps the dead connection, with its subscription.
  const connection = await connectAsAccount(suite.mesh);
  const subject = managerSubject(suite.mesh.space, 'local.cli');
  const ask = () =>
    requestOnRail({ connection, subject, principal: 'local.cli', op: 'none', args: {}, timeoutMs: 10_000 });
  await until(ask, 'no rail', PATIENT);
  await expect(Promise.all(Array.from({ length: 20 }, ask))).resolves.toHaveLength(20);
  manager.stop('SIGTERM');
  await ended;
  await proxy.close();
});

it('a manager reconnects with its existing credentials after a suspension of more than a day', async () => {
  const proxy = await TcpProxy.to(suite.mesh.url);
  // All that a process sees of a suspension is that the wall clock has jumped.
  vi.setSystemTime(Date.now() - 25 * 3_600_000);
  const { manager, journal, ended, state } = await serving({}, proxy.url).finally(() => vi.useRealTimers());
  proxy.cut();
  await until(() => journal.names().includes('manager.doubt'), state, PATIENT);
  await until(() => manager.actor.getSnapshot().hasTag('serving'), state, PATIENT);
  manager.stop('SIGTERM');
  await ended;
  await proxy.close();
});

it('a manager whose own credentials expire during an outage serves again, whichever connection is back first', async () => {
  let serveDials = 0;
  let isOutage = false;
  // Its first connection, on which it records a renewal of the others, stays away until they were refused several times.
  const proxy = await TcpProxy.to(suite.mesh.url, (client) => {
    client.on('data', (bytes) => {
      if (!isOutage) return;
      if (bytes.includes('"name":"manager-serve"')) serveDials++;
      if (bytes.includes('"name":"manager"') && serveDials < 4) client.destroy();
    });
  });
  const lives = { ...LIFE_S };
  Object.assign(LIFE_S, { manager: 8, serve: 8 });
  const { manager, ended, state } = await serving({}, proxy.url).finally(() => Object.assign(LIFE_S, lives));
  proxy.refuse(true);
  proxy.cut();
  const expiredAt = Date.now() + 10_000;
  await until(() => Date.now() > expiredAt, 'the expiry');
  isOutage = true;
  proxy.refuse(false);
  await until(() => manager.actor.getSnapshot().hasTag('serving'), state, PATIENT);
  const added = () => manager.agents.addAgent({ name: 'late', read: ['team'], post: [] });
  expect(await until(added, state, PATIENT)).toMatchObject({ principal: 'local.late' });
  manager.stop('SIGTERM');
  expect(await ended).toMatchObject({ end: 'stopped' });
  await proxy.close();
});

it('a manager whose credential is revoked exits 1 with an authorization error', async () => {
  let publicKey = '';
  const proxy = await TcpProxy.to(suite.mesh.url, (client) => {
    client.on('data', (bytes) => {
      const [, said = '{}'] = /^CONNECT (.*)\r\n/.exec(bytes.toString()) ?? [];
      const { name, nkey } = JSON.parse(said);
      if (name === 'manager') publicKey = nkey;
    });
  });
  const { ended } = await serving({}, proxy.url);
  await revoke(suite.mesh, { publicKey });
  expect(await ended).toEqual({
    end: 'faulted',
    message: 'the connection to the broker failed: authorization violation',
    code: 1,
  });
  await proxy.close();
});

it('a manager that is stopped during a slow lease renewal still releases its lease', async () => {
  const proxy = await TcpProxy.to(suite.mesh.url);
  const { manager, ended, state } = await serving({ COTAL_MANAGER_LEASE_RENEW_MS: '500' }, proxy.url);
  proxy.slow(500);
  const lease = () => JSON.stringify(manager.actor.getSnapshot().children.lease?.getSnapshot());
  await until(() => lease().includes('Renewing'), state);
  manager.stop('SIGTERM');
  await ended;
  expect(await (await leaseRows()).read()).toEqual({ kind: 'absent' });
  await proxy.close();
});

it.each([
  ['700', 700],
  ['60000', 9_000],
])('a manager with COTAL_MANAGER_LEASE_FENCE_MS=%s trusts its lease for %i ms after a renewal', async (set, ms) => {
  // The daemon has a fence too.
  await suite.running.stop();
  const renewed = vi.spyOn(Fence.prototype, 'renewed');
  onTestFinished(() => renewed.mockRestore());
  const { manager, ended, state } = await started({ COTAL_MANAGER_LEASE_FENCE_MS: set });
  await until(() => renewed.mock.calls.length > 0, state, PATIENT);
  const fence = renewed.mock.contexts.at(-1) as Fence;
  const [sentAt] = renewed.mock.lastCall ?? expect.unreachable();
  const now = vi.spyOn(systemClock, 'now');
  const holds = [ms - 1, ms].map((age) => {
    now.mockReturnValue({ ...sentAt, wallMs: sentAt.wallMs + age });
    return fence.holds();
  });
  now.mockRestore();
  manager.stop('SIGTERM');
  await ended;
  expect(holds).toEqual([true, false]);
});

it('a second manager is refused by the lease, and the first keeps serving', async () => {
  const first = await serving();
  const second = await started();
  expect(await second.ended).toMatchObject({ end: 'lease-refused', code: 1 });
  expect(first.manager.actor.getSnapshot().hasTag('serving')).toBe(true);
  first.manager.stop('SIGTERM');
  await first.ended;
});

it('a starting manager reopens a gate that a dead manager froze, but not one that a live manager froze', async () => {
  const stand = await standOf(suite.mesh, { principal: 'local.other_manager' });
  const { instance } = await managerIdentity(suite.mesh);
  const gate = endpointGateKey('manager', instance);
  const frozen = { state: 'frozen', generation: 4, processEpoch: 2, op: { opId: 'op0', kind: 'registration' } };
  await stand.put(gate, { ...frozen, principal: 'local.other_manager' });
  const refused = await started();
  expect(await refused.ended).toMatchObject({
    end: 'repair-refused',
    code: 2,
    message: expect.stringMatching(
      /holder-alive: local\.other_manager, which froze it, is connected.*cotal reconcile-gate/,
    ),
  });
  expect(await stand.row(gate)).toMatchObject({ state: 'frozen', generation: 4 });
  await stand.put(gate, { ...frozen, principal: 'local.dead_manager' });
  const { manager, journal, ended } = await serving();
  expect(journal.lines()).toContain('✓ manager: the frozen gate was repaired');
  expect(await stand.row(gate)).toMatchObject({ state: 'open', generation: 6, processEpoch: 3 });
  manager.stop('SIGTERM');
  await ended;
  await stand.ports.close();
});

it('a manager that must evict old clients fails to start when evictor.creds is missing, and names that file', async () => {
  const { root, space } = suite.mesh;
  const path = credsPath(root, space, 'evictor');
  rmSync(path);
  const first = await serving();
  first.manager.stop('SIGTERM');
  await first.ended;
  const { ended } = await started();
  expect(await ended).toMatchObject({
    end: 'registration',
    message: expect.stringContaining('evictor.creds is missing'),
  });
  keepCreds(path, await suite.mesh.credsFor('evictor'));
  const last = await serving();
  expect(last.journal.lines()).toContain('✓ manager: the frozen gate was repaired');
  last.manager.stop('SIGTERM');
  await last.ended;
});

it('the manager renews a credential past half of its lifetime with the same key, and the daemon adopts it', async () => {
  const { root, space, keys, operator } = suite.mesh;
  const path = credsPath(root, space, 'delivery');
  const before = openCreds(path);
  if (before === undefined) throw new Error('there is no delivery credential');
  // Half over at once: it lives two seconds from its second.
  const short = await mint(
    { operator, space: keys },
    { profile: { profile: 'delivery', space }, name: 'local.delivery', pair: before.pair, lifeS: 1 },
  );
  keepCreds(path, short);
  const { manager, journal, ended, state } = await serving({ COTAL_MANAGER_RENEWAL_RETRY_MS: '60000' });
  const told = await until(() => journal.told.find(({ name }) => name === 'manager.renewal'), state, PATIENT);
  expect(told.facts).toMatchObject({ names: 'delivery', outcome: 'adopted' });
  const after = openCreds(path);
  expect(after?.publicKey).toBe(before.publicKey);
  expect(after?.claims.exp).toBeGreaterThan(Date.now() / 1000 + 3_600);
  manager.stop('SIGTERM');
  await ended;
});

it('a manager renews no credential when its secret store holds a different one than the daemon uses', async () => {
  const { root, space } = suite.mesh;
  const path = credsPath(root, space, 'delivery');
  const before = openCreds(path);
  keepCreds(path, await suite.mesh.credsFor('delivery', { lifeS: 1 }));
  const { manager, journal, ended } = await serving();
  expect(journal.names()).toContain('manager.not-owner');
  expect(manager.actor.getSnapshot().context.mayRenew).toBe(false);
  manager.stop('SIGTERM');
  await ended;
  expect(journal.names()).not.toContain('manager.renewal');
  if (before !== undefined) keepCreds(path, before);
});
