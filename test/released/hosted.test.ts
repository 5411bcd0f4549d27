/** The database that each release wrote, and the answers that it gave on it, against `cotal hosted serve` of today. */
import { readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { CURSOR, Peer } from '../provider/support/peer.ts';
import { until } from '../support/until.ts';
import { type Running, Workstation } from '../support/workstation.ts';
import { RELEASES, unpack } from './samples.ts';

interface Recorded {
  readonly keys: { key: string; nodeToken: string } & Record<'ann' | 'bob', { id: string; token: string }>;
  readonly answers: Record<string, unknown>;
}

let ws: Workstation;
let db: string;
let server: Running | undefined;

beforeEach(() => {
  ws = new Workstation();
  db = join(ws.folder, 'hosted.db');
});
afterEach(async () => {
  server?.kill('SIGTERM');
  await server?.ended;
  await ws.dispose();
});

function serve(env: Record<string, string> = {}): Promise<string> {
  const started = ws.start(['hosted', 'serve', '--db', db, '--port', 0, '--json'], { env });
  server = started;
  return until(() => (JSON.parse(started.stdout()) as { url: string }).url, started.stderr, 60_000);
}

function rows(sql: string): Record<string, unknown>[] {
  using database = new DatabaseSync(db, { timeout: 5_000 });
  return database.prepare(sql).all();
}

/** In the record, `<string>` and `<integer>` stand for values that differ from run to run. */
const placeholder = (_: string, value: unknown): unknown =>
  value === '<string>' ? expect.any(String) : value === '<integer>' ? expect.toSatisfy(Number.isInteger) : value;

it.each(RELEASES)(
  'cotal hosted serve keeps all rows of a database from release %s, and its API answers as that release did',
  async (release) => {
    unpack(`hosted-${release}.tgz`, ws.folder);
    const { keys, answers } = JSON.parse(
      readFileSync(join(ws.folder, 'expected.json'), 'utf8'),
      placeholder,
    ) as Recorded;
    const tables = rows("SELECT name FROM sqlite_master WHERE type = 'table' AND name <> 'schema_migrations'");
    const dump = () => tables.map(({ name }) => rows(`SELECT * FROM ${name} ORDER BY rowid`));
    const before = dump();
    const url = await serve();
    expect(dump()).toMatchObject(before);

    const got: Record<string, unknown> = {};
    const ask = async (what: string, route: string, body?: object, token = keys.key, more = {}) => {
      const [method = '', path] = route.split(' ');
      const headers = { authorization: `Bearer ${token}`, ...more };
      const response = await fetch(`${url}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
      got[what] = { status: response.status, body: await response.json() };
    };
    const node = (id: string) => ({ node_id: id, name: id, kind: 'ws', role: 'broker', version: '1' });
    await ask('workspace', 'GET workspace');
    await ask('channels', 'GET channels');
    await ask('members', 'GET channels/plan/members');
    await ask('agent, asked by the node', 'GET agents/bob', undefined, keys.nodeToken);
    await ask('agent, asked by itself', 'GET agent', undefined, keys.ann.token);
    await ask('unknown token', 'GET agent', undefined, 'at_live_unknown');
    await ask('taken name', 'POST agents', { name: 'ann', type: 'agent' });
    await ask('node without its token', 'POST nodes', node('n1'));
    await ask('node with its token', 'POST nodes', node('n1'), keys.key, { 'x-relaycast-node-token': keys.nodeToken });
    const [second] = rows("SELECT data ->> 'text' AS text, idempotency_key FROM messages WHERE text = 'plan 2'");
    await ask('repeated post', 'POST channels/plan/messages', second, keys.ann.token);

    const provider = { name: 'broker', instance_id: 'second' };
    const register = {
      type: 'node.register',
      name: 'n1',
      node_id: 'n1',
      provider,
      capabilities: [{ name: CURSOR }],
      max_agents: 0,
      tags: [],
      version: '1',
    };
    const inventory = { type: 'inventory.sync', agents: [{ agent_id: keys.bob.id, name: 'bob' }] };
    const peer = await Peer.open(url, keys.nodeToken);
    got.register = await peer.ask(register);
    const cursor = await peer.ask(inventory);
    got.cursor = cursor;
    got['nothing before the cursor'] = peer.frames.slice(1, peer.frames.indexOf(cursor));
    await peer.delivered('bob', [4]);
    got.replay = peer.deliveries;
    await ask('new post', 'POST channels/plan/messages', { text: 'plan 5' }, keys.ann.token);
    await peer.delivered('bob', [5]);
    got['new delivery'] = peer.deliveries.slice(3);
    peer.send({ type: 'delivery.ack', agent: 'bob', up_to_seq: 5 });
    await peer.ask(inventory);
    const next = await Peer.open(url, keys.nodeToken);
    await next.ask(register);
    got['cursor after the ack'] = await next.ask(inventory);
    await next.ask(inventory);
    got['nothing after the ack'] = next.deliveries;

    await ask('new agent', 'POST agents', { name: 'cy', type: 'agent' });
    await ask('changed agent', 'PATCH agents/cy', { metadata: { a: 1 } });
    await ask('new node', 'POST nodes', node('n2'));
    await ask('binding', 'POST nodes/n1/agents', { agent_name: 'cy' });
    await ask('new channel', 'POST channels', { name: 'more' });
    await ask('join', 'POST channels/more/join', { agent_name: 'cy' });
    await ask('mute', 'POST channels/more/mute', { agent_name: 'cy' });
    await ask('release', 'POST agents/release', { name: 'cy' });
    await ask('released agent', 'GET agents/cy');
    expect(got).toEqual(answers);
  },
);

it.each(RELEASES)(
  'cotal hosted serve expires old posts in a database from release %s, but keeps the unacknowledged ones',
  async (release) => {
    unpack(`hosted-${release}.tgz`, ws.folder);
    rows('UPDATE messages SET created_at = unixepoch() - 2 * 86400');
    await serve({ HOSTED_RETAIN_DAYS: '1' });
    const texts = () => rows("SELECT data ->> 'text' AS text FROM messages ORDER BY 1").map(({ text }) => text);
    await until(() => texts().length < 4, texts);
    expect(texts()).toEqual(['plan 2', 'plan 3 grün', 'plan 4']);
  },
);

it('a backup from release f0fef52 is restored whole, with a new id for the agent of its relay broker', async () => {
  unpack('hosted-backup-f0fef52.tgz', ws.folder);
  const { id, token } = JSON.parse(readFileSync(join(ws.folder, 'expected.json'), 'utf8'));
  renameSync(join(ws.folder, 'hosted.backup'), db);
  const tables = [
    'workspaces',
    'nodes',
    'agent_node_bindings',
    'channels',
    'channel_members',
    'messages',
    'deliveries',
  ];
  const dump = () => tables.map((name) => rows(`SELECT * FROM ${name} ORDER BY rowid`));
  const before = JSON.stringify(dump());
  const response = await fetch(`${await serve()}/v1/agent`, { headers: { authorization: `Bearer ${token}` } });
  const { data } = await response.json();
  expect(data).toMatchObject({ name: 'w', delivery_ack_seq: 1, delivery_seq: 2, advice: expect.any(String) });
  expect(data.id).not.toBe(id);
  expect(dump()).toEqual(JSON.parse(before.replaceAll(id, data.id)));
});
