/** `cotal hosted restore` on the files of a killed server, and the check that `cotal hosted backup` makes. */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { backup, DatabaseSync } from 'node:sqlite';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { CURSOR, Peer } from '../../provider/support/peer.ts';
import { HostedPlane } from '../../support/provider/hosted-plane.ts';
import { Workstation } from '../../support/workstation.ts';

const ws = new Workstation();
const RESTORE = 'cotal hosted restore --db hosted.db';
const OLD = { texts: ['saved', 'later'], isRestored: false };
const NEW = { texts: ['saved'], isRestored: true };

let folder: string;
let whileServed: object[];
const at = (name: string) => join(folder, name);
const shell = (script: string) => ws.shell(script, folder);
const files = () => Object.fromEntries(readdirSync(folder).map((name) => [name, readFileSync(at(name), 'base64')]));

/** What a server would find in this database. It is read from a copy, so that its files stay as they are. */
function content(name: string) {
  const copy = mkdtempSync(join(ws.folder, 'read-'));
  cpSync(folder, copy, { recursive: true });
  using database = new DatabaseSync(join(copy, name));
  const column = (query: string) => database.prepare(query).all().flatMap(Object.values);
  expect(column('PRAGMA integrity_check')).toEqual(['ok']);
  return {
    texts: column("SELECT data ->> 'text' FROM messages ORDER BY rowid"),
    isRestored: column('SELECT id FROM agents')[0].startsWith('agent_restored_'),
  };
}

function change(name: string, text: string): void {
  using database = new DatabaseSync(at(name));
  database.exec(text);
}

/** Flips one bit of the agent's name in an index. `quick_check` does not notice that. */
function damageIndex(name: string): void {
  change(name, 'CREATE INDEX planted ON agents (name)');
  const database = new DatabaseSync(at(name));
  const query = "SELECT rootpage * page_size AS end FROM sqlite_schema, pragma_page_size WHERE name = 'planted'";
  const { end } = database.prepare(query).get();
  database.close();
  const bytes = readFileSync(at(name));
  bytes[bytes.lastIndexOf('worker', end)] ^= 1;
  writeFileSync(at(name), bytes);
}

/** A relay broker's worker has two messages. `hosted.backup` and `api.copy` have only the first. */
beforeAll(async () => {
  const plane = new HostedPlane(ws);
  await plane.serve();
  const node = { node_id: 'desk', name: 'desk', version: 'relay-broker/12.4.1' };
  const peer = await Peer.open(
    plane.url,
    (await plane.api('nodes', { ...node, kind: 'ws', role: 'broker' })).data.token,
  );
  const provider = { provider: { name: 'broker', instance_id: 'one' }, capabilities: [{ name: CURSOR }] };
  await peer.ask({ type: 'node.register', ...node, ...provider, max_agents: 0, tags: [] });
  await peer.ask({ type: 'agent.register', name: 'worker' });
  await plane.api('dm', { to: 'worker', text: 'saved' });
  await ws.shell('cotal hosted backup hosted.backup --db hosted.db');
  {
    // This is what `sqlite3 .backup` calls.
    using served = new DatabaseSync(plane.db, { timeout: 30_000 });
    await backup(served, join(ws.root, 'api.copy'));
  }
  await plane.api('dm', { to: 'worker', text: 'later' });
  whileServed = [
    await ws.shell(`${RESTORE} hosted.backup`),
    await ws.shell('cotal hosted restore hosted.db --db ../elsewhere.db'),
  ];
  plane.server.kill('SIGKILL');
  await plane.server.ended;
  rmSync(`${plane.db}-serve.lock`);
});
beforeEach(() => {
  folder = mkdtempSync(join(ws.folder, 'case-'));
  cpSync(ws.root, folder, { recursive: true });
});
afterAll(() => ws.dispose());

it.each([
  ['a backup', `${RESTORE} hosted.backup`],
  ['a copy by SQLite’s backup', `${RESTORE} api.copy`],
  ['stdin', `gzip -c hosted.backup | gunzip | ${RESTORE} -`],
])('%s is restored with new ids and only read, and the replaced database is kept whole', async (_, script) => {
  const { 'hosted.backup': saved, 'api.copy': copied } = files();
  const { code, stdout, stderr } = await shell(script);
  expect([code, stdout], stderr).toEqual([0, '✓ restored hosted.db (messages: 1)\n']);
  expect(stderr).toMatch(/checking.*migrating.*rotate it again.*get nothing yet: 1/s);
  const [, kept] = /kept as \S*\/(hosted\.db\.replaced-\S+)\n/.exec(stderr);
  expect([content('hosted.db'), content(kept)]).toEqual([NEW, OLD]);
  expect(Object.keys(files()).sort()).toEqual(['api.copy', 'hosted.backup', 'hosted.db', kept]);
  expect(files()).toMatchObject({ 'hosted.backup': saved, 'api.copy': copied });
  expect(statSync(at('hosted.db')).mode & 0o777).toBe(0o600);
});

it('a disk snapshot is restored with what its log has, to a missing database and in its own place', async () => {
  const before = files();
  const moved = await shell('cotal hosted restore hosted.db --db moved.db --json');
  expect(moved.json()).toEqual({ file: 'hosted.db', db: 'moved.db', messages: 2, unresumed: 1, kept: [] });
  expect(files()).toMatchObject(before);
  await shell(`${RESTORE} hosted.db`);
  for (const name of ['moved.db', 'hosted.db']) expect(content(name)).toEqual({ ...OLD, isRestored: true });
});

it('a damaged database is replaced, and kept', async () => {
  rmSync(at('hosted.db-shm'));
  writeFileSync(at('hosted.db'), 'x'.repeat(8192));
  writeFileSync(at('hosted.db-wal'), 'y'.repeat(8192));
  const { kept } = (await shell(`${RESTORE} hosted.backup --json`)).json();
  expect([content('hosted.db'), readFileSync(kept[0], 'utf8')[0]]).toEqual([NEW, 'x']);
});

it('the log of a database that was emptied is kept', async () => {
  const log = readFileSync(at('hosted.db-wal'));
  truncateSync(at('hosted.db'));
  const { kept } = (await shell(`${RESTORE} hosted.backup --json`)).json();
  expect(kept).toEqual([expect.any(String), `${kept[0]}-wal`]);
  expect([content('hosted.db'), readFileSync(kept[1]).equals(log)]).toEqual([NEW, true]);
});

it('the journal of a killed first start does not reach the new database', async () => {
  // A cache of one page makes SQLite write the journal and the file before the commit.
  const killed = `const db = new (require('node:sqlite').DatabaseSync)('hosted.db');
    db.exec('PRAGMA cache_size = 1; BEGIN; DELETE FROM deliveries; CREATE TABLE t AS SELECT zeroblob(1000000)');
    process.kill(process.pid, 'SIGKILL')`;
  await shell(`rm hosted.db-*; cp hosted.backup hosted.db; node -e "${killed}"`);
  expect(Object.keys(files())).toContain('hosted.db-journal');
  await shell(`${RESTORE} api.copy`);
  expect([content('hosted.db'), Object.keys(files()).filter((name) => name.endsWith('-journal'))]).toEqual([NEW, []]);
});

it('a kill leaves the old or the new database whole, and the next restore removes the temporary copy', async () => {
  // The last step before the rename removes the old logs.
  await shell(`strace -f -qq -o /dev/null --trace=/^rename --inject=/^rename:signal=KILL -P hosted.db-restore.tmp \\
    -P ${at('hosted.db-restore.tmp')} ${RESTORE} hosted.backup`);
  expect(Object.keys(files())).toContain('hosted.db-restore.tmp');
  expect(content('hosted.db')).toEqual(OLD);
  await shell(`${RESTORE} hosted.backup`);
  expect([content('hosted.db'), Object.keys(files()).filter((name) => name.includes('.tmp'))]).toEqual([NEW, []]);
});

it('a served database is neither replaced nor copied', () => {
  expect(whileServed).toMatchObject([
    { code: 1, stderr: expect.stringContaining('a server or a restore already runs') },
    { code: 1, stderr: expect.stringMatching(/another program has \S+hosted.db open \(pid \d+\)/) },
  ]);
});

it.each([
  ['has not read it yet', 'SELECT 1', ''],
  ['is not seen among the processes', 'SELECT * FROM agents', 'COTAL_PROC=/nonexistent'],
])('a database stays while a program has it open that %s', async (_, query, variable) => {
  const open = new DatabaseSync(at('hosted.db'));
  onTestFinished(() => open.close());
  open.exec(query);
  const { code, stderr } = await shell(`${variable} ${RESTORE} hosted.backup`);
  expect([code, stderr]).toEqual([1, expect.stringMatching(/another program has \S+hosted.db open/)]);
  expect([content('hosted.db'), Object.keys(files()).filter((name) => /replaced|tmp/.test(name))]).toEqual([OLD, []]);
});

/** The file's last page is then the end of a long message. */
function cutLongMessage(): void {
  const data = "json_object('text', hex(zeroblob(20000)))";
  change(
    'bad',
    `INSERT INTO messages (id, workspace_id, type, data, created_at)
    SELECT 'long', id, 'message', ${data}, 1 FROM workspaces`,
  );
  truncateSync(at('bad'), statSync(at('bad')).size - 100);
}

it.each([
  ['an empty stdin', () => {}, '- < /dev/null', 'stdin: it is not a database of "cotal hosted serve"'],
  ['a text', () => writeFileSync(at('bad'), 'text '.repeat(1000)), 'bad', 'bad: file is not a database'],
  ['another database', () => change('bad', 'DROP TABLE deliveries'), 'bad', 'bad: it is not a database of'],
  ['a later release’s', () => change('bad', "INSERT INTO schema_migrations VALUES ('9999')"), 'bad', 'is newer'],
  ['a damaged index', () => damageIndex('bad'), 'bad', 'bad: it is damaged: row 1 missing from index planted'],
  ['the temporary copy', () => cpSync(at('bad'), at('hosted.db-restore.tmp')), 'hosted.db-restore.tmp', 'rename the'],
  ['a file that lacks its last bytes', cutLongMessage, 'bad', 'bad: it is cut short'],
])('%s is refused, and no file changes', async (_, spoil, argument, reason) => {
  cpSync(at('hosted.backup'), at('bad'));
  spoil();
  const before = files();
  expect(await shell(`${RESTORE} ${argument}`)).toMatchObject({ code: 1, stderr: expect.stringContaining(reason) });
  expect(files()).toEqual(before);
});

it('hosted backup fails for a damaged index, also to stdout, and keeps the older backup until REINDEX has mended it', async () => {
  damageIndex('hosted.db');
  const before = files();
  for (const file of ['hosted.backup', '-'])
    expect(await shell(`cotal hosted backup ${file} --db hosted.db`)).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('row 1 missing from index planted'),
    });
  expect(files()).toEqual(before);
  change('hosted.db', 'REINDEX');
  await shell('cotal hosted backup hosted.backup --db hosted.db');
  expect(content('hosted.backup')).toEqual(OLD);
});
