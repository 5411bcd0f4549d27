/** With the defaults, a post reaches only those who may read it, and git gets no key. */
import { readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, it } from 'vitest';
import { keepLosses, readLosses } from '../../../src/launcher/rebuild/losses.ts';
import { grantAgent } from '../../../src/manager/embed.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;

async function cotal(line: string, env = {}, code = 0): Promise<string> {
  const ran = await ws.run(line.split(' '), { env });
  expect(ran.code, ran.stdout + ran.stderr).toBe(code);
  return ran.stdout + ran.stderr;
}

async function shell(line: string): Promise<string> {
  const { code, output } = await mesh.shell(`set -e; ${line}`);
  expect(code, output).toBe(0);
  return output;
}

it('history and parked read as the agent of COTAL_AS or of the run, unless another is named', async () => {
  await cotal('agent add bob --join open --direct');
  const { reader } = await mesh.pending('pay', [{ text: 'raises' }]);
  await (await reader.take()).posts[0].park('failed');
  const bob = { COTAL_AS: 'bob' };
  expect(await cotal('history', bob)).toContain('no posts found that bob may read');
  expect(await cotal('parked', bob)).toBe('no posts of bob are parked\n');
  for (const line of ['history --as pay', 'parked pay', 'parked --as pay'])
    expect(await cotal(line, bob)).toContain('raises');
  expect(await cotal('parked --retry all', bob, 64)).toContain('--as says whose');
  expect(await cotal('history --direct', bob, 64)).toContain('"COTAL_AS= COTAL_JOB="');

  await cotal(`agent export bob --out ${ws.folder}/bob.creds`);
  for (const as of ['bob', `${ws.folder}/bob.creds`]) {
    await cotal('post open hello --as bob');
    const script = 'cotal history; cotal parked; echo operator; COTAL_AS= COTAL_JOB= cotal history --direct';
    await cotal('agent grant pay --add-post open');
    await cotal('post open job --as pay');
    const [own, all] = (await shell(`cotal work --as ${as} --limit 1 -- sh -c '${script}'`)).split('operator\n');
    expect(own).toMatch(/hello.*no posts of \S*bob\S* are parked/s);
    expect([own.includes('raises'), all.includes('raises')]).toEqual([false, true]);
  }
}, 300_000);

it('in a session or a run, job --cancel and --retry act only on the jobs of its agent', async () => {
  for (const name of ['alma', 'bert', 'cora']) await cotal(`agent add ${name} --direct`);
  await cotal('post --to bert mine --id j1 --as cora');
  const alma = { COTAL_AS: 'alma' };
  for (const line of ['job j1 --to bert --cancel', 'job j1 --cancel'])
    expect(await cotal(line, alma, 1)).toContain('only on jobs that alma has sent');
  await cotal('post --to alma go --as cora');
  expect(await shell('cotal work --as alma --limit 1 -- sh -c "cotal job j1 --to bert --cancel; true"')).toContain(
    'nothing was cancelled',
  );
  expect(await cotal('job j1', alma)).toContain('queued');

  await shell('cotal work --as bert --limit 1 -- sh -c "exit 65"');
  await cotal('job j1 --retry', alma, 1);
  expect(await cotal('job j1 --retry --as cora', alma)).toContain('pending again');
  await cotal('post --to bert hers --id j1 --as alma');
  expect(await cotal('job j1 --cancel', alma)).toContain('of local.alma to');
  expect(await cotal('job j1 --to bert --as cora')).toContain('queued');
}, 300_000);

it('an agent that loses a channel with unread posts is shut out until a daemon has withdrawn them', async () => {
  const { reader } = await mesh.pending('carl', [{ text: 'raises in May' }]);
  await reader.close();
  const { principal } = await mesh.add('idle');
  await cotal('down delivery');
  const impatient = { COTAL_MANAGER_RAIL_WAIT_MS: '300', COTAL_MANAGER_COMMAND_WAIT_MS: '300' };
  expect(await cotal('agent grant idle --read team.plan', impatient)).toContain('may read team.plan');
  for (const line of ['agent grant carl --read team.plan', 'agent grant carl --add-post news'])
    expect(await cotal(line, impatient, 1)).toContain('local.carl is shut out');
  expect(await cotal('inbox --confirm --as carl', {}, 1)).not.toContain('raises');
  expect(await cotal('doctor', {}, 1)).toMatch(/shut out: .* local\.carl\n.*repeat the "cotal agent grant/s);

  const repeated = grantAgent(mesh.station, { principal: 'local.carl', read: ['team.plan'] });
  await cotal('up --detach');
  expect(await repeated).toMatchObject({ effect: 'withdrawn' });
  expect(await cotal('inbox --confirm --as carl')).not.toContain('raises');
  expect(await grantAgent(mesh.station, { principal, read: [] })).toMatchObject({ effect: 'withdrawn' });
}, 300_000);

it('git does not stage an exported file or a backup, and a tracked one gets the warning', async () => {
  await mesh.add('gil');
  const said = await shell(`git init -q --template= .; mkdir 'a [b]'; : > tracked; : > 'a [b]/xy'; git add tracked
    cotal agent export gil --out 'a [b]/x*'; cotal backup main.backup; cotal agent export gil --out tracked`);
  expect(said.match(/move it out of the repository|git would add \S*tracked/g)).toHaveLength(3);
  expect(await shell('git add -A; git ls-files')).toBe('a [b]/xy\ntracked\n');
  expect(await shell('cat .git/info/exclude')).not.toContain('tracked');
}, 300_000);

it('git stages nothing of a hosted database, of its backup, or of the folder of hosted dev', async () => {
  const project = join(ws.root, 'project');
  const staged = () => shell('cd project; git add -A; git ls-files | grep -v serve.lock || true');
  const said = await shell(`git init -q --template= project; cd project
    cotal hosted workspace add acme --db hosted.db; cotal hosted backup hosted.backup --db hosted.db`);
  expect(said.match(/holds private messages/g)).toHaveLength(2);
  expect(await staged()).toBe('');
  for (const [words, ready] of [
    [['serve', '--db', 'served.db'], 'Nodes connect to'],
    [['dev'], 'listening on'],
  ]) {
    const server = ws.start(['hosted', ...words, '--port', 0], { cwd: project });
    try {
      await ws.said(server, ready, 200_000);
      expect(await staged()).toBe('');
    } finally {
      server.kill('SIGTERM');
      await server.ended;
    }
  }
}, 300_000);

it('a backup keeps the older file of another space, of the time before a loss, and one that it cannot read', async () => {
  await shell('git init -q --template= saved; cotal up --detach --space second --no-manager');
  const folder = join(ws.root, 'saved');
  const file = join(folder, 'nightly');
  const backUp = (space: string) => cotal(`backup ${file} --space ${space}`);
  const kept = () => readdirSync(folder).filter((name) => name.startsWith('nightly.'));
  const keptBy = async (space: string) =>
    readFileSync(/so it is kept as (.*)/.exec(await backUp(space))?.[1] ?? 'none');
  await backUp('main');
  expect(await backUp('main')).not.toContain('kept');
  for (const space of ['second', 'main', 'second']) expect(readFileSync(file).equals(await keptBy(space))).toBe(true);
  expect(kept()).toHaveLength(2);

  const workspace = { root: ws.root, space: 'main' };
  const lose = () => {
    const lost = [...readLosses(workspace).lost, { part: 'CHAT_main', what: 'the history', at: Date.now() }];
    keepLosses(workspace, { version: 1, lost });
  };
  lose();
  expect(await backUp('main')).toMatch(/before the store lost data.*of another mesh or space/s);
  lose();
  expect(readFileSync(file).equals(await keptBy('main'))).toBe(true);
  expect(await backUp('main')).not.toContain('kept');
  expect(kept().filter((name) => name.includes('before-loss'))).toHaveLength(2);

  truncateSync(file, 100);
  expect(await keptBy('main')).toHaveLength(100);
  expect(await shell('cd saved; git add -A; git ls-files')).toBe('');
  await cotal('down delivery --space second');
}, 300_000);

it('hosted backup keeps an older file that has a workspace which the database lacks, or that is damaged', async () => {
  const said = await shell(`git init -q --template= hosted; cd hosted
    add() { cotal hosted workspace add $1 --db h.db; }; save() { cotal hosted backup nightly --db h.db; }
    add one; save; add two; save; cp nightly ../good; rm h.db; add one; save; save
    cmp ../good nightly.other-*; git add -A; test -z "$(git ls-files)"`);
  expect(said.match(/so it is kept as/g)).toHaveLength(1);

  const file = join(ws.root, 'hosted', 'nightly');
  const saved = new DatabaseSync(file);
  const roots = saved
    .prepare("SELECT rootpage FROM sqlite_master WHERE tbl_name = 'workspaces' AND rootpage > 0")
    .all();
  const { page_size: size } = saved.prepare('PRAGMA page_size').get();
  saved.close();
  const damaged = readFileSync(file);
  for (const { rootpage } of roots) damaged.fill(0, (rootpage - 1) * size, rootpage * size);
  writeFileSync(file, damaged);
  const again = await shell('cd hosted; cotal hosted backup nightly --db h.db');
  expect(readFileSync(/is damaged, so it is kept as (.*)/.exec(again)[1]).equals(damaged)).toBe(true);
}, 300_000);

it('a command in a run or a session uses the space of that run or session', async () => {
  await cotal('up --detach --space secret');
  for (const space of ['main', 'secret']) await cotal(`agent add sam --join plan --space ${space}`);
  await cotal('agent add boss --post plan --space secret');
  await cotal('post plan job --as boss --space secret');
  await shell('cotal work --as sam --space secret --limit 1 -- cotal post plan of-the-run --as sam');
  const session = { COTAL_SESSION: '/nowhere', COTAL_SPACE: 'secret' };
  expect(await cotal('post plan of-the-session --as sam', session)).not.toContain('uses the space');
  await cotal('post plan named --as sam --space main', session);
  const texts = async (space: string) => (await cotal(`history plan --space ${space}`)).match(/(?<=sam: ).*/g);
  expect([await texts('main'), await texts('secret')]).toEqual([['named'], ['of-the-run', 'of-the-session']]);
}, 300_000);
