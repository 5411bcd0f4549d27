/** The engine on a real SQLite: the size of pages, retention, and a database that cannot be written. */
import { globSync, readFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { parseLimits } from '../../../src/domain/provider/limits.ts';
import { acknowledging, ackOutcome } from '../../../src/provider/engine/acks.ts';
import { duePage } from '../../../src/provider/engine/deliveries.ts';
import { type Engine, randomId } from '../../../src/provider/engine/engine.ts';
import { addWorkspace, hashToken } from '../../../src/provider/engine/keys.ts';
import { applyRetention } from '../../../src/provider/engine/retention.ts';
import { markStuck } from '../../../src/provider/engine/stuck.ts';
import { Health } from '../../../src/provider/http/health.ts';
import { answer } from '../../../src/provider/http/routes.ts';
import { openSqlite, sqliteStorage } from '../../../src/provider/storage/sqlite.ts';
import type { Journal } from '../../../src/services/ports.ts';

const DAY_MS = 86_400_000;
let database: DatabaseSync;
let engine: Engine;
let workspace: { id: string; key: string };
let health: Health;
let now: number;
let logged: string[];
const journal: Journal = { tell: (event, ..._) => void logged.push(event) };

async function call(path: string, body?: object, token = workspace.key): Promise<number> {
  const headers = { authorization: `Bearer ${token}` };
  const request = new Request(`http://hosted${path}`, body && { method: 'POST', headers, body: JSON.stringify(body) });
  return (
    await answer({ engine, health, journal, dispatcher: { send: async () => [], revoke: async () => {} } }, request)
  ).status;
}
const post = (text: string) => call('/v1/channels/general/messages', { text });
const column = (sql: string) => database.prepare(sql).all().flatMap(Object.values);

async function addAgents(count: number): Promise<void> {
  for (let n = 0; n < count; n += 1) {
    await call('/v1/agents', { name: `a${n}` });
    await call('/v1/nodes/n1/agents', { agent_name: `a${n}` });
  }
}

beforeEach(async () => {
  database = openSqlite(':memory:');
  now = 1_000 * DAY_MS;
  logged = [];
  health = new Health(journal);
  engine = { storage: sqliteStorage(database), limits: parseLimits({}), now: () => now, newId: randomId };
  workspace = await addWorkspace(engine, { name: 'test' });
  await call('/v1/nodes', { node_id: 'n1', name: 'n1', kind: 'ws', role: 'broker', version: '1' });
});
afterEach(() => database.close());

it.each([
  [1, 10],
  [5, 2],
  [50, 1],
])(
  'the provider plane stops loading due deliveries once a batch reaches 2 MiB (agents: %i, large posts for each: %i)',
  async (agents, posts) => {
    await addAgents(agents);
    for (let n = 0; n < posts; n += 1) await post('世'.repeat(262_144));
    const wanted = column('SELECT id FROM agents').map((agent) => ({ agent, after: 0, again: true }));
    const at = { workspace: workspace.id, node: 'n1', provider: 'broker' };
    const { pages } = await duePage(engine, at, { wanted, rows: 50, written: [], riding: [] });
    // The third post of 768 KiB reaches the limit of 2 MiB. Nobody is told that nothing waits.
    expect(pages.flatMap((page) => page ?? []).length).toBe(3);
    expect(pages.filter((page) => page?.length === 0)).toEqual([]);
  },
);

it('the provider plane deletes a message only when it is older than HOSTED_RETAIN_DAYS and all recipients acknowledged it', async () => {
  await addAgents(2);
  const unacknowledged = ['queued', 'delivered', 'dead_lettered'];
  for (const text of [...unacknowledged, ...Array(600).fill('read')]) await post(text);
  now += 2 * DAY_MS;
  await post('young');
  database.exec("UPDATE deliveries SET status = 'acked'");
  const set = database.prepare(
    'UPDATE deliveries SET status = ? WHERE seq = ? AND agent_id = (SELECT min(id) FROM agents)',
  );
  for (const [index, status] of unacknowledged.entries()) set.run(status, index + 1);
  now += 6 * DAY_MS;
  const texts = () => column("SELECT data ->> 'text' FROM messages ORDER BY rowid");

  await applyRetention(engine, journal, () => true);
  expect(texts()).toHaveLength(604);
  await applyRetention({ ...engine, limits: parseLimits({ HOSTED_RETAIN_DAYS: '7' }) }, journal, () => true);
  expect(texts()).toEqual([...unacknowledged, 'young']);
  expect(logged).toEqual(['messages.removed']);
  await post('next');
  expect(column('SELECT DISTINCT seq FROM deliveries ORDER BY seq')).toEqual([1, 2, 3, 604, 605]);
});

const retained = (storage = engine.storage) =>
  applyRetention({ ...engine, storage, limits: parseLimits({ HOSTED_RETAIN_DAYS: '7' }) }, journal, () => true);

it('the provider plane’s cleanup keeps an old unacknowledged message until its recipient leaves the channel or skips it', async () => {
  await call('/v1/agents', { name: 'a0' });
  for (let n = 0; n < 1_100; n += 1) await post('unread');
  await call('/v1/dm', { to: 'a0', text: 'direct' });
  now += 8 * DAY_MS;
  await retained();
  const read: unknown[] = [];
  await retained({
    ...engine.storage,
    async batch(statements) {
      const results = await engine.storage.batch(statements);
      read.push(...results.flat());
      return results;
    },
  });
  expect([read, column('SELECT count(*) FROM messages')]).toEqual([[], [1_101]]);
  await call('/v1/channels/general/leave', { agent_name: 'a0' });
  await retained();
  expect(column("SELECT data ->> 'text' FROM messages")).toEqual(['direct']);
  await call('/v1/agents/a0/skip', { seq: 1_102 });
  await retained();
  expect(column('SELECT id FROM messages UNION ALL SELECT id FROM deliveries')).toEqual([]);
});

it('only an agent’s own node can report a delivery as undeliverable, once; its ack ends it, and cleanup follows', async () => {
  await addAgents(1);
  await call('/v1/nodes', { node_id: 'n2', name: 'n2', kind: 'ws', role: 'broker', version: '1' });
  for (const id of ['n1', 'n2'])
    database.prepare('UPDATE nodes SET token_hash = ? WHERE id = ?').run(await hashToken(`nt_live_${id}`), id);
  for (const text of ['read', 'skipped', 'unread']) await post(text);
  now += 8 * DAY_MS;
  await retained();
  logged = [];
  const statuses = [];
  for (const token of [workspace.key, 'nt_live_n2', 'nt_live_n1', 'nt_live_n1'])
    statuses.push(await call('/v1/agents/a0/undeliverable', { seq: 2 }, token));
  expect([statuses, logged]).toEqual([[403, 403, 200, 200], ['delivery.skipped']]);
  const ack = { agent: 'a0', upTo: 2, written: 3, writtenTo: column('SELECT id FROM agents')[0] };
  await engine.storage.batch(
    acknowledging(engine, { workspace: workspace.id, node: 'n1', provider: 'broker' }, [ack], true),
  );
  expect(column('SELECT status FROM deliveries ORDER BY seq')).toEqual(['acked', 'dead_lettered', 'queued']);
  await retained();
  expect(column("SELECT data ->> 'text' FROM messages")).toEqual(['unread']);
});

/** Two agents with three posts each, of which the first was sent. */
async function acking() {
  await addAgents(2);
  for (const text of ['sent', 'queued', 'queued too']) await post(text);
  database.exec("UPDATE deliveries SET status = 'delivered' WHERE seq = 1");
  const [id, otherId] = column('SELECT id FROM agents ORDER BY name');
  const ack = async (given: object[], where = {}) => {
    const acks = given.map((each) => ({ agent: 'a0', written: 0, writtenTo: null, ...each }));
    const at = { workspace: workspace.id, node: 'n1', provider: 'broker', ...where };
    return ackOutcome(acks, await engine.storage.batch(acknowledging(engine, at, acks, true)));
  };
  const statuses = (agent = id) => column(`SELECT status FROM deliveries WHERE agent_id = '${agent}' ORDER BY seq`);
  return { id, otherId, ack, statuses };
}
const UNTOUCHED = ['delivered', 'queued', 'queued'];

it('an ack does not count for a post that was never sent to that agent', async () => {
  const { id, otherId, ack, statuses } = await acking();
  database.exec(`UPDATE deliveries SET status = 'delivered' WHERE agent_id = '${otherId}'`);
  for (const written of [{}, { written: 1, writtenTo: id }, { written: 3, writtenTo: otherId }]) {
    expect(await ack([{ upTo: 2, ...written }])).toEqual({
      cursors: [{ agent: id, cursor: 0 }],
      beyond: [{ agent: 'a0', upTo: 2, cursor: 0 }],
      unknown: [],
      isOnline: true,
    });
  }
  expect(statuses()).toEqual(UNTOUCHED);
});

it('the highest valid ack counts, also for a post that was written and is not marked yet, and none moves the cursor back', async () => {
  const { id, otherId, ack, statuses } = await acking();
  const written = { written: 2, writtenTo: id };
  const outcome = await ack([1, 2, 3].map((upTo) => ({ upTo, ...written })));
  expect(outcome.beyond).toEqual([{ agent: 'a0', upTo: 3, cursor: 2 }]);
  expect(await ack([{ upTo: 1 }, { upTo: 2 }])).toMatchObject({ cursors: [{ agent: id, cursor: 2 }], beyond: [] });
  expect([statuses(), statuses(otherId)]).toEqual([['acked', 'acked', 'queued'], UNTOUCHED]);
});

it.each([{ provider: 'other' }, { node: 'n2' }, { workspace: 'other' }])(
  'an ack from %j does not count for the agent of another provider',
  async (where) => {
    const { ack, statuses } = await acking();
    expect(await ack([{ upTo: 1 }], where)).toEqual({ cursors: [], beyond: [], unknown: ['a0'], isOnline: true });
    expect(statuses()).toEqual(UNTOUCHED);
  },
);

it('the migrations need no parser on D1: cut at every semicolon, they make the same schema', () => {
  const schema = "SELECT name FROM sqlite_master WHERE tbl_name <> 'schema_migrations' ORDER BY name";
  using cut = new DatabaseSync(':memory:');
  for (const file of globSync('src/provider/migrations/*.sql').sort())
    for (const statement of readFileSync(file, 'utf8').split(';')) cut.exec(statement);
  expect(cut.prepare(schema).all().flatMap(Object.values)).toEqual(column(schema));
});

it('the provider plane’s cleanup deletes old events and old finished action calls, and keeps recent or unfinished ones', async () => {
  await call('/v1/agents', { name: 'old' });
  const invoked = database.prepare(
    `INSERT INTO action_invocations (id, workspace_id, node_id, provider_name, action, created_at, completed_at)
     VALUES (?, ?, 'n1', 'broker', 'release', 1, ?)`,
  );
  for (let n = 0; n < 600; n += 1) invoked.run(`old ${n}`, workspace.id, 1);
  now += 8 * DAY_MS;
  invoked.run('open', workspace.id, null);
  invoked.run('young', workspace.id, now / 1000);
  await call('/v1/agents/release', { name: 'old' });
  await retained();
  expect(column('SELECT id FROM action_invocations ORDER BY id')).toEqual(['open', 'young']);
  expect(column('SELECT type FROM workspace_events')).toEqual(['agent.released']);
});

it('the provider plane reports an agent as stuck, once, when it makes no progress on its deliveries for over a minute', async () => {
  await addAgents(1);
  for (const text of ['one', 'two']) await post(text);
  database.exec(`UPDATE deliveries SET status = 'delivered', delivered_at = ${now / 1000}`);
  const stuckAfter = async (ms: number) => {
    now += ms;
    return (await markStuck(engine, { workspace: workspace.id, node: 'n1', provider: 'broker' }, 0)).map(
      ({ seq, waiting }) => [seq, waiting],
    );
  };
  expect([await stuckAfter(60_000), await stuckAfter(1_000), await stuckAfter(1_000)]).toEqual([[], [[1, 2]], []]);
  await call('/v1/agents/a0/skip', { seq: 1 });
  expect([await stuckAfter(60_000), await stuckAfter(1_000)]).toEqual([[], [[2, 1]]]);
});

it('the provider plane is unhealthy until its newest migration is applied, and stays healthy after a later one', async () => {
  database.close();
  database = new DatabaseSync(':memory:');
  engine = { ...engine, storage: sqliteStorage(database) };
  const statuses = [];
  for (const file of globSync('src/provider/migrations/*.sql').sort()) {
    statuses.push(await call('/health'));
    database.exec(readFileSync(file, 'utf8'));
  }
  expect(new Set(statuses), 'src/provider/http/health.ts has to check for the newest migration').toEqual(
    new Set([503]),
  );
  expect(await call('/health')).toBe(200);
  database.exec('ALTER TABLE agents ADD COLUMN later TEXT; CREATE TABLE later (id TEXT)');
  expect(await call('/health')).toBe(200);
});

it.each([
  ['read-only', 'query_only = 1', 'query_only = 0'],
  ['full', 'max_page_count = 1', 'max_page_count = 100000'],
])('the provider plane logs a %s database and is unhealthy until it can write again', async (_, harm, cure) => {
  await addAgents(1);
  expect(await call('/health')).toBe(200);
  database.exec(`PRAGMA ${harm}`);
  const statuses = [];
  for (let n = 0; n < 20; n += 1) statuses.push(await post('x'.repeat(10_000)));
  expect([statuses.at(-1), logged.at(-1), await call('/health')]).toEqual([503, 'storage.failed', 503]);
  database.exec(`PRAGMA ${cure}`);
  expect([await call('/health'), await post('again')]).toEqual([200, 201]);
});
