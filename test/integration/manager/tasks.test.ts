/** Retirements and sessions as children of a manager in this process, with a real daemon and broker. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { record } from '../../../src/inspector/recorder.ts';
import { replay } from '../../../src/inspector/replay.ts';
import { Tap } from '../../../src/inspector/tap.ts';
import { agentCredsPath, openCreds } from '../../../src/services/local/keys/mint.ts';
import { startInProcess, TestJournal } from '../../support/delivery/daemon.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { servingManager } from '../../support/manager/serving.ts';
import { standOf } from '../../support/manager/stand.ts';
import { until } from '../../support/until.ts';

const suite = deliverySuite();
const patterns = { read: ['team.>'], post: ['team.>'] };

it('retiring three agents and ending two manager sessions at the same time revokes all five credentials', async () => {
  const { root, space } = suite.mesh;
  const [tap, file] = [new Tap(), join(root, 'manager.jsonl')];
  const recording = record({ file, process: 'manager', space, journal: new TestJournal(), tap });
  const manager = await servingManager(suite.mesh, { inspect: tap.inspect });
  const names = ['ann', 'bob', 'cy'];
  for (const name of names) await manager.ask('provision', { name, ...patterns });
  const sessions = await Promise.all(['s1', 's2'].map((session) => manager.ask('attach', { session })));
  const credentials = [
    ...names.map((name) => agentCredsPath(suite.mesh, `local.${name}`)),
    ...sessions.map(({ creds }) => String(creds)),
  ].flatMap((path) => openCreds(path) ?? []);
  expect(credentials).toHaveLength(5);
  expect(manager.actor.getSnapshot().context.tasks).toEqual(['attach.1', 'attach.2']);

  const outcomes = await Promise.all([
    ...names.map((name) => manager.ask('retire', { principal: `local.${name}` })),
    ...['s1', 's2'].map((session) => manager.ask('detach', { session })),
  ]);
  expect(outcomes.map(({ end }) => end)).toEqual(['retired', 'retired', 'retired', 'ended', 'ended']);
  // A credential that only the check after a retirement shuts out was missed by the retirement itself.
  expect(outcomes.filter(({ shutOut }) => shutOut !== undefined)).toEqual([]);
  for (const credential of credentials) await expect(suite.mesh.connect(credential)).rejects.toThrow(/authoriz/i);
  const { context, children } = manager.actor.getSnapshot();
  expect([context.tasks, Object.keys(children).sort()]).toEqual([
    [],
    ['lease', 'renewal', 'resumption', 'serveRail', 'storeLimit'],
  ]);

  await manager.stop();
  await recording.stop();
  const text = readFileSync(file, 'utf8');
  expect(text.match(/"machine":"(retirement|attach)"/g)).toHaveLength(5);
  expect(replay(file, text)).toMatchObject({ differences: [], unknown: [] });
  expect(text).not.toMatch(/\bS[UAO][A-Z2-7]{50,}|eyJ[\w-]{10,}/);
  for (const { publicKey } of credentials) expect(text).not.toContain(publicKey);
});

it('an agent’s retirement that was interrupted by stopping the manager is completed by the next manager', async () => {
  const first = await servingManager(suite.mesh);
  await first.ask('provision', { name: 'bob', ...patterns });
  await suite.running.stop();
  first.ask('retire', { principal: 'local.bob' }).catch(() => {});
  const task = () => first.actor.getSnapshot().children['retirement.local.bob.1'];
  await until(() => task()?.getSnapshot().matches({ Working: 'Clearing' }), 'the wait for the daemon');
  const retirement = task();
  expect(await first.stop()).toMatchObject({ end: 'stopped' });
  expect(retirement?.getSnapshot().status).toBe('stopped');
  expect(first.journal.told.filter(({ name }) => name === 'manager.rail-fault')).toEqual([]);

  suite.running = await startInProcess(suite.mesh);
  const next = await servingManager(suite.mesh);
  await until(
    () => next.journal.count('manager.resumed') === 1,
    () => next.journal.told,
  );
  expect(openCreds(agentCredsPath(suite.mesh, 'local.bob'))).toBeUndefined();
  expect(await next.ask('retire', { principal: 'local.bob' })).toMatchObject({ end: 'already' });
  await next.stop();
});

it('a request to retire an agent’s former lifecycle spares the new agent of that name', async () => {
  const manager = await servingManager(suite.mesh);
  const principal = 'local.dee';
  const { lifecycleUid } = await manager.ask('provision', { name: 'dee', ...patterns });
  expect(await manager.ask('retire', { principal, lifecycleUid })).toMatchObject({ end: 'retired' });
  const next = await manager.ask('provision', { name: 'dee', ...patterns });
  expect(await manager.ask('retire', { principal, lifecycleUid })).toMatchObject({ end: 'retired', uid: lifecycleUid });
  const credential = openCreds(agentCredsPath(suite.mesh, principal)) ?? expect.fail('its credential is gone');
  await (await suite.mesh.connect(credential)).close();
  expect(await manager.ask('retire', { principal })).toMatchObject({ end: 'retired', uid: next.lifecycleUid });
  await manager.stop();
});

it('a request to retire a uid that the name never had ends as unknown, and changes nothing', async () => {
  const manager = await servingManager(suite.mesh);
  const { ports } = await standOf(suite.mesh);
  const principal = 'local.eve';
  const eve = await manager.ask('provision', { name: 'eve', ...patterns });
  const other = await manager.ask('provision', { name: 'fay', ...patterns });
  const endOf = async (lifecycleUid) => (await manager.ask('retire', { principal, lifecycleUid })).end;
  for (const uid of ['a'.repeat(26), 'no uid.>', other.lifecycleUid]) expect(await endOf(uid), uid).toBe('unknown');

  // A retirement also shuts out the credentials that the ledger lacks.
  const credential = openCreds(agentCredsPath(suite.mesh, principal));
  const key = `cred.${eve.lifecycleUid}.${credential.publicKey}`;
  expect(await ports.rows.remove({ key })).toMatchObject({ type: 'removed' });
  expect(await endOf(other.lifecycleUid)).toBe('unknown');
  await (await suite.mesh.connect(credential)).close();

  expect(await endOf(eve.lifecycleUid)).toBe('retired');
  expect(await endOf(other.lifecycleUid)).toBe('unknown');
  await manager.stop();
});

it.each([
  ['acl', 'gil', 'local.gil'],
  ['auth', 'hal', 'uid'],
])('a former lifecycle still counts as retired after bucket %s has lost its row', async (bucket, name, prefix) => {
  const manager = await servingManager(suite.mesh);
  const { ports } = await standOf(suite.mesh);
  const former = await manager.ask('provision', { name, ...patterns });
  await manager.ask('retire', former);
  await manager.ask('provision', { name, ...patterns });
  expect(await ports.rows.remove({ bucket, key: `${prefix}.${former.lifecycleUid}` })).toMatchObject({
    type: 'removed',
  });
  expect(await manager.ask('retire', former)).toMatchObject({ end: 'retired', uid: former.lifecycleUid });
  await manager.stop();
});
