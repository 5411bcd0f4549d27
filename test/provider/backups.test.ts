/** Which files `cotal hosted serve` takes for a restored backup, and what it changes in one. */
import { cpSync, globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { openSqlite } from '../../src/provider/storage/sqlite.ts';
import { HostedPlane } from '../support/provider/hosted-plane.ts';
import { Runbook } from '../support/runbook.ts';
import { until } from '../support/until.ts';
import { Workstation } from '../support/workstation.ts';
import { Linked } from './support/linked.ts';
import { CURSOR, Peer } from './support/peer.ts';

const VERSIONS = { relay: 'relay-broker/12.4.1', legacy: 'relay-broker/9.1.6', other: '1.0.0', removed: '1.0.0' };

let ws: Workstation;
let plane: HostedPlane;
let tokens: Record<string, string>;

async function connect(node: string): Promise<Peer> {
  const peer = await Peer.open(plane.url, tokens[node]);
  const cursors = { provider: { name: 'broker', instance_id: 'one' }, capabilities: [{ name: CURSOR }] };
  const frame = { name: node, node_id: node, version: VERSIONS[node], max_agents: 0, tags: [], capabilities: [] };
  await peer.ask({ type: 'node.register', ...frame, ...(node !== 'legacy' && cursors) });
  return peer;
}

const ids = () => Object.fromEntries(plane.rows('SELECT name, id FROM agents').map(({ name, id }) => [name, id]));
const changedSince = (before) => Object.entries(ids()).flatMap(([name, id]) => (before[name] === id ? [] : name));
const manual = (heading: string) => new Runbook('provider-plane.md').run(heading, ws);
const ownPost = { text: 'its own', from: 'relay', idempotency_key: 'k' };

async function stop(signal: NodeJS.Signals = 'SIGKILL') {
  plane.server.kill(signal);
  await plane.server.ended;
}

/** Each node has an agent of its name, which was sent one post. The agent `sdk` has never been on a node. */
beforeEach(async () => {
  ws = new Workstation();
  plane = new HostedPlane(ws);
  tokens = {};
  await plane.serve();
  for (const [name, version] of Object.entries(VERSIONS)) {
    tokens[name] = (await plane.api('nodes', { node_id: name, name, kind: 'ws', role: 'broker', version })).data.token;
    await (await connect(name)).ask({ type: 'agent.register', name });
  }
  await plane.api('agents', { name: 'sdk' });
  await plane.api('channels/general/messages', { text: 'sent' });
  await plane.api('channels/general/messages', ownPost);
  await plane.api('nodes/removed', undefined, { method: 'DELETE' });
});
afterEach(() => ws.dispose());

it('a database that is no backup keeps its ids: after a crash, a stop, a copy of its files, and "hosted backup"', async () => {
  const before = ids();
  const keepsIds = async () => {
    await plane.serve();
    expect([ids(), plane.server.stderr()]).toEqual([before, expect.not.stringContaining('restored')]);
  };
  const moveByCopy = () => {
    const files = globSync(`${plane.db}{,-wal,-shm}`);
    for (const file of files) cpSync(file, `${file}.copy`);
    for (const file of files) rmSync(file);
    for (const file of files) cpSync(`${file}.copy`, file);
    return files.length;
  };
  await manual('Backup');
  await stop();
  await keepsIds();
  await stop();
  expect(moveByCopy()).toBe(3);
  await keepsIds();
  await stop('SIGTERM');
  expect(moveByCopy()).toBe(1);
  await manual('Backup');
  await keepsIds();
});

it.each([
  ['the manual’s restore', () => manual('Restore')],
  ['a backup that cp has put in place', () => ws.shell('rm hosted.db-wal hosted.db-shm; cp hosted.backup hosted.db')],
])(
  '%s gives new ids, once, to the agents that a relay broker may have cursors for, and loses nothing of them',
  async (_, restore) => {
    const before = ids();
    const { token } = (await plane.api('agents/relay/rotate-token', {})).data;
    await manual('Backup');
    await stop();
    await restore();
    // The guide has a key rotated before the server starts.
    plane.key = (await ws.run(['hosted', 'workspace', 'rotate', 'acme', '--db', plane.db, '--json'])).json().key;
    expect(changedSince(before)).toEqual(['relay', 'removed']);
    const restored = ids();
    // On D1, no start of a server follows that would record the end of these connections.
    for (const table of ['nodes', 'node_providers', 'agents'])
      expect(plane.rows(`SELECT name FROM ${table} WHERE status = 'online' AND name <> 'sdk'`)).toEqual([]);
    await plane.serve();
    expect([ids(), plane.rows('PRAGMA foreign_key_check')]).toEqual([restored, []]);
    await ws.said(plane.server, 'agents that get nothing yet: 2, because the database was restored');
    const recorded = `SELECT detail ->> 'old_id' AS id FROM workspace_events WHERE subject = '${restored.relay}'`;
    expect(plane.rows(recorded)).toEqual([{ id: before.relay }]);
    expect((await plane.api('agent', undefined, { token })).data.id).toBe(restored.relay);
    expect((await plane.api('channels/general/messages', ownPost)).status).toBe(200);

    const peer = await connect('relay');
    const list = (id) => peer.ask({ type: 'inventory.sync', agents: [{ agent_id: id, name: 'relay' }] });
    peer.send({ type: 'delivery.ack', agent: 'relay', up_to_seq: 1 });
    expect((await list(before.relay)).data.rejected_agents).toEqual([
      { agent_id: before.relay, code: 'agent_not_found' },
    ]);
    expect(plane.cursor('relay')).toBe(0);
    await plane.api('channels/general/messages', { text: 'new' });
    await list(restored.relay);
    await peer.delivered('relay', [1, 2]);
    const values = { 'Bearer KEY': `Bearer ${plane.key}`, 'URL/': `${plane.url}/` };
    const { stdout } = await new Runbook('provider-plane.md', values).run('Who gets nothing', ws);
    const [agents, offline] = stdout.split(/(?=\{"ok")/).map((text) => JSON.parse(text).data);
    expect(agents.filter(({ advice }) => advice)).toMatchObject([{ name: 'removed' }]);
    expect(offline.map(({ name }) => name)).toEqual(['legacy', 'other']);
  },
);

it('a running link goes on by itself with an agent to which a restore gives a new id', async (test) => {
  await manual('Backup');
  const link = new Linked({ url: plane.url, node: 'other', token: tokens.other, instance: 'one', agents: ['removed'] });
  test.onTestFinished(() => link.leave());
  await plane.api('dm', { to: 'removed', text: 'after the backup' });
  await link.surfaced('removed', [3]);
  await stop();
  await manual('Restore');
  await plane.serve();
  await plane.api('dm', { to: 'removed', text: 'after the restore' });
  await until(
    () => plane.cursor('removed') === 3,
    () => link.health,
  );
  expect(link.deliveries.at(-1)).toMatchObject({ seq: 3, payload: { data: { text: 'after the restore' } } });
  expect((await plane.api('agents/removed')).data).not.toHaveProperty('advice');
});

it('a backup stays a backup if its first opening fails, or if a later release wrote it', async () => {
  const before = ids();
  await manual('Backup');
  await stop();
  const backup = join(ws.root, 'hosted.backup');
  const change = (text: string) => {
    using database = new DatabaseSync(backup);
    database.exec(text);
  };
  for (const [fault, reason, mend] of [
    ["INSERT INTO schema_migrations VALUES ('9999')", '9999', "DELETE FROM schema_migrations WHERE name = '9999'"],
    ["CREATE TRIGGER t BEFORE UPDATE ON deliveries BEGIN SELECT raise(FAIL, 'full'); END", 'full', 'DROP TRIGGER t'],
  ]) {
    change(fault);
    const bytes = readFileSync(backup);
    expect(() => openSqlite(backup)).toThrow(reason);
    expect(readFileSync(backup).equals(bytes)).toBe(true);
    change(mend);
  }
  await manual('Restore');
  await plane.serve();
  expect(changedSince(before)).toEqual(['relay', 'removed']);
});
