/** `cotal up` on a store with flipped bits. Every test has a copy of one workspace, after a clean stop or after a crash. */
import { cpSync, existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { type Agent, connectAgent, textOf } from '../../src/client/client.ts';
import { findNatsServer } from '../../src/services/local/broker/nats-binary.ts';
import { processRecord } from '../../src/services/local/processes/process-record.ts';
import { reuseProcess } from '../support/reused-process.ts';
import { blocksOf, flipBit } from '../support/store-files.ts';
import { until } from '../support/until.ts';
import { runs, Workstation } from '../support/workstation.ts';

reuseProcess();

const UP = 'up --detach --port 0 --json';
/** With this window, most of bob's entries have no copy yet. */
const ENV = { COTAL_DELIVERY_WINDOW_SIZE: '3' };
const BOBS = ['bob-1', 'bob-2', 'bob-3', 'bob-4', 'bob-5', 'bob-6'];
const CAROLS = ['carol-1', 'carol-2'];
const NARROWED = '"allowSubscribe":["team"]';
const ACL = 'KV_cotal_acl_main';

const origin = new Workstation(ENV, { manager: true });
let ws = origin;
let url = '';

async function cotal(line: string, { code = 0, env = undefined } = {}) {
  const ran = await ws.run(line.split(' '), { env });
  expect(ran.code, `${line}: ${ran.stdout}${ran.stderr}`).toBe(code);
  return ran;
}

/** Returns the warnings. */
async function up(flags = '', env = undefined): Promise<string> {
  const ran = await cotal(`${UP} ${flags}`.trim(), { env });
  url = ran.json().broker.url;
  return ran.stderr;
}

async function as<T>(name: string, work: (agent: Agent) => Promise<T>, space = 'main'): Promise<T> {
  const creds = ws.read(`space.KEY/agents/local.${name}.creds`, space);
  const agent = await connectAgent({ url, creds, timeoutMs: 30_000 });
  return work(agent).finally(() => agent.close());
}

const post = (channel: string, texts: string[], space = 'main') =>
  as(
    'alice',
    async (alice) => {
      for (const text of texts) await alice.post({ channel, text });
    },
    space,
  );

const awaitPending = (name: string, count: number, space = 'main') =>
  as(
    name,
    (agent) => until(async () => (await agent.pendingCount()).pending === count, `${count} pending`, 60_000),
    space,
  );

/** Posts `end` to the channel, and confirms the member's posts up to that one. Returns their texts, without repeats. */
async function inbox(name: string, channel: string, space = 'main'): Promise<string[]> {
  await post(channel, ['end'], space);
  const texts = new Set<string>();
  const read = async (agent: Agent) => {
    for await (const each of agent.read({ idleMs: 30_000 })) {
      await each.confirm();
      if (textOf(each.message) === 'end') break;
      texts.add(textOf(each.message).trimEnd());
    }
  };
  await as(name, read, space);
  return [...texts].sort();
}

const failingChecks = async () =>
  (await ws.run(['doctor', '--json'])).json().facts.filter(({ name, ok }) => name.startsWith('store.') && ok === false);

const storeNow = () =>
  globSync(ws.file('broker/store/**'))
    .filter((path) => statSync(path).isFile())
    .map((path) => [path, readFileSync(path, 'base64')]);

function copyOf(state: 'stopped' | 'crashed'): void {
  ws = new Workstation(ENV, { manager: true });
  cpSync(join(origin.folder, state), ws.root, { recursive: true });
}

async function crashBroker(space: string): Promise<void> {
  const pid = ws.recorded('broker', space);
  process.kill(pid, 'SIGKILL');
  await until(() => !runs(pid), 'the end of the broker');
}

beforeAll(async () => {
  await up('--space other');
  for (const name of ['alice', 'bob']) await cotal(`agent add ${name} --read > --post > --space other`);
  await as('bob', (bob) => bob.join('team'), 'other');
  await post('team', ['other-1', 'other-2'], 'other');
  await awaitPending('bob', 2, 'other');
  for (const part of ['manager', 'delivery']) await cotal(`down ${part} --space other`);

  await up('--space main');
  for (const name of ['alice', 'bob', 'carol', 'gone']) await cotal(`agent add ${name} --read > --post > --space main`);
  await as('bob', (bob) => Promise.all([bob.join('team'), bob.join('secret')]));
  await as('carol', (carol) => Promise.all([carol.join('solo'), carol.join('old')]));
  await post('team', BOBS);
  await post('solo', CAROLS);
  await Promise.all([awaitPending('bob', BOBS.length), awaitPending('carol', CAROLS.length)]);
  await cotal('agent retire gone --space main');
  await cotal('agent grant bob --read team --space main');
  await as('carol', (carol) => carol.leave('old'));
  await until(() => blocksOf(ws.root, 'DLV_main').some((path) => readFileSync(path).includes('carol-2')), 'the copies');
  for (const part of ['manager', 'delivery']) await cotal(`down ${part} --space main`);
  await crashBroker('main');
  cpSync(ws.root, join(ws.folder, 'crashed'), { recursive: true });
  expect(await up('--space main')).not.toContain('damaged');
  await cotal('down --space main');
  cpSync(ws.root, join(ws.folder, 'stopped'), { recursive: true });
}, 300_000);
afterEach(() => ws !== origin && ws.dispose());
afterAll(() => origin.dispose());

it('a damaged row that narrowed a grant gives no right back, and a retired agent stays retired', async () => {
  copyOf('crashed');
  const { bytes } = flipBit(ws.root, ACL, NARROWED);
  flipBit(ws.root, 'KV_cotal_auth_main', '"retired"');
  const said = await up();
  await post('secret', ['not for bob']);
  await as('alice', (alice) => alice.post({ channel: 'secret', text: 'nor this', mentions: ['bob'] }));
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect((await cotal('agent list')).stdout).not.toMatch(/gone.*active/);
  await expect(cotal('post team hello --as gone')).rejects.toThrow();

  const folder = ws.file('broker/store/damaged');
  expect(said).toContain(`files of ${ACL}, KV_cotal_auth_main are damaged or missing`);
  expect(said).toContain(`kept in ${folder}`);
  expect(globSync(`${folder}/*/${ACL}/msgs/1.blk`).map((path) => readFileSync(path))).toEqual([bytes]);
});

it("a damaged copy loses no post, neither its member's nor another's, through a further post and a restart", async () => {
  copyOf('stopped');
  flipBit(ws.root, 'DLV_main', 'bob-2');
  const said = await up();
  expect((await cotal('inbox --as bob --limit 1')).stdout).toContain('bob-1');
  await post('solo', ['carol-3']);
  await awaitPending('carol', 3);
  await cotal('down');
  expect(await up()).toBe('');
  expect(await inbox('bob', 'team')).toEqual(expect.arrayContaining(BOBS.slice(1)));
  expect(await inbox('carol', 'solo')).toEqual([...CAROLS, 'carol-3']);
  expect(said).toContain('files of DLV_main are damaged');
  expect(await failingChecks()).toEqual([]);
});

it('after a crash, a damaged entry loses no post, and up and doctor say what may return', async () => {
  copyOf('crashed');
  const { bytes } = flipBit(ws.root, 'INBOX_main', 'bob-4');
  const said = await up();
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect(await inbox('carol', 'solo')).toEqual(CAROLS);
  const warning = /stream INBOX_main.*cancelled or skipped posts may return/;
  expect(said).toMatch(warning);
  expect((await cotal('doctor', { code: 1 })).stdout).toMatch(warning);
  expect(globSync(ws.file('broker/store/damaged/*/INBOX_main/msgs/1.blk')).map((path) => readFileSync(path))).toEqual([
    bytes,
  ]);
});

it('damaged posts and a damaged leave cost only themselves, and are reported as that', async () => {
  copyOf('crashed');
  for (const text of ['bob-2', 'bob-3', 'carol-2']) flipBit(ws.root, 'CHAT_main', text);
  flipBit(ws.root, 'KV_cotal_members_main', '"left"');
  const said = await up();
  const { items } = await as('bob', (bob) => bob.history('team'));
  expect(items.map(({ msg }) => textOf(msg))).toEqual(BOBS.toSpliced(1, 2));
  // The broker gives this post the sequence of the lost last one.
  await post('solo', ['carol-3']);
  expect(await inbox('carol', 'solo')).toEqual([...CAROLS, 'carol-3']);
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect(said).toContain('stream CHAT_main has lost some records: the damaged posts');
  expect(said).toContain('joins or leaves may be undone');
  expect(said).not.toMatch(/the history of the channels|have to join again/);
  expect(await failingChecks()).toMatchObject([{ name: 'store.lost', value: { length: 2 } }]);
});

it('a damaged post that was fanned out is not called discarded', async () => {
  copyOf('stopped');
  await up();
  await post('solo', ['carol-3']);
  expect(await inbox('carol', 'solo')).toEqual([...CAROLS, 'carol-3']);
  await cotal('down');
  flipBit(ws.root, 'CHAT_main', 'carol-3');
  await up();
  await inbox('carol', 'solo');
  const { facts } = (await ws.run(['doctor', '--json'])).json();
  expect(facts).toContainEqual(expect.objectContaining({ name: 'delivery.discarded', ok: true }));
});

it('a mended stream is not damaged again after a crash that follows at once', async () => {
  copyOf('stopped');
  flipBit(ws.root, 'CHAT_main', 'bob-2');
  const [entries] = blocksOf(ws.root, 'INBOX_main');
  writeFileSync(entries, readFileSync(entries).fill(0, 0, 512));
  // Nor does another space's unreadable file keep this one from starting.
  writeFileSync(ws.file('space.KEY/losses.json', 'other'), '{"version":1,"lost":[');
  expect(await up('--no-delivery --no-manager')).toMatch(
    /CHAT_main, INBOX_main are damaged.*space other: cannot read/s,
  );
  await crashBroker('main');
  expect(await up('--no-delivery --no-manager')).not.toContain('damaged');
  await post('team', ['later']);
  await cotal('down');
  expect(await up('--no-delivery --no-manager')).not.toContain('damaged');
});

it('a stream that has lost its end goes on after the last sequence that its index knew', async () => {
  copyOf('stopped');
  flipBit(ws.root, 'CHAT_main', 'carol-2');
  await up();
  const { seq } = await as('alice', (alice) => alice.post({ channel: 'solo', text: 'carol-3' }));
  expect(seq).toBe(BOBS.length + CAROLS.length + 1);
  expect(await inbox('carol', 'solo')).toEqual([...CAROLS, 'carol-3']);
});

it('a large post whose shared body is damaged, and that has left the history, comes from its copy', async () => {
  copyOf('stopped');
  await up();
  await as('carol', (carol) => carol.join('large'));
  await cotal('agent add dave --read large');
  await as('dave', (dave) => dave.join('large'));
  await post('large', ['large-1'.padEnd(5_000)]);
  const copies = () => readFileSync(blocksOf(ws.root, 'DLV_main')[0], 'latin1').split('large-1').length - 1;
  await until(() => copies() === 2, 'both copies');
  await cotal('down');
  for (const stream of ['INBOX_main', 'CHAT_main']) flipBit(ws.root, stream, 'large-1');
  await up();
  expect(await inbox('dave', 'large')).toEqual(['large-1']);
});

it('up stops the daemons and managers that outlived the broker, and mends every space', async () => {
  copyOf('stopped');
  await up('--space other');
  await up('--space main');
  const survivors = ['main', 'other'].flatMap((space) => [
    ws.recorded('delivery', space),
    ws.recorded('manager', space),
  ]);
  await crashBroker('other');
  flipBit(ws.root, 'DLV_main', 'bob-2');
  flipBit(ws.root, 'DLV_other', 'other-1');
  const said = await up('--space main --quota 5000');
  expect(survivors.map(runs)).toEqual([false, false, false, false]);
  expect(JSON.parse(ws.read('space.KEY/losses.json', 'other'))).toEqual({ version: 1, lost: [] });
  expect(await inbox('bob', 'team')).toEqual(BOBS);

  const [, advised] = /rebuilt space other too.*"cotal (up .*)"/.exec(said);
  expect((await cotal(advised)).stderr).not.toMatch(/rebuil|damaged|quota/);
  expect(await inbox('bob', 'team', 'other')).toEqual(['other-1', 'other-2']);
});

it('beside a program that embeds a part, up changes nothing, and the setting that it names turns the check off', async () => {
  copyOf('stopped');
  flipBit(ws.root, 'DLV_other', 'other-1');
  const host = processRecord({ root: ws.root, what: 'manager', space: 'other' });
  host.begin();
  const before = storeNow();
  const { stdout, stderr } = await cotal(UP, { code: 1 });
  expect(stdout + stderr).toMatch(new RegExp(`DLV_other.*process ${process.pid} .*COTAL_STORE_CHECK=off`, 's'));
  expect((await ws.run(UP.split(' '), { env: { COTAL_STORE_CHECK: 'of' } })).code).toBe(64);
  expect(storeNow()).toEqual(before);
  expect(ws.read('space.KEY/losses.json', 'other')).toBeUndefined();

  expect(await up('', { COTAL_STORE_CHECK: 'off' })).toBe('');
  expect(existsSync(ws.file('broker/store/damaged'))).toBe(false);
  host.remove();
});

it('nor does it start the broker on damaged files if it cannot record their rebuild', async () => {
  copyOf('crashed');
  flipBit(ws.root, 'CHAT_other', 'other-1');
  const losses = ws.file('space.KEY/losses.json', 'other');
  writeFileSync(losses, '{"version":1,"lost":[');
  const before = storeNow();
  const { stdout, stderr } = await cotal(UP, { code: 1 });
  expect(stdout + stderr).toMatch(/CHAT_other are damaged.*losses.json.*delete that file/s);
  expect(storeNow()).toEqual(before);
  rmSync(losses);
  expect(await up('--no-delivery --no-manager')).toContain('rebuilt space other too');
});

it('for a broker of another version, up only warns', async () => {
  copyOf('stopped');
  const { path: damaged, bytes } = flipBit(ws.root, 'DLV_main', 'bob-2');
  // The real server, with another version number in it.
  const { path, version } = await findNatsServer();
  const later = version.replace(/^2\.\d\d/, '2.99');
  const env = { COTAL_NATS_SERVER: join(ws.folder, 'nats-server') };
  const program = readFileSync(path, 'latin1').replaceAll(version, later);
  writeFileSync(env.COTAL_NATS_SERVER, program, { encoding: 'latin1', mode: 0o755 });
  const said = await up('--no-delivery --no-manager', env);
  expect(said).toContain(`files of DLV_main look damaged, but are not mended for nats-server ${later}`);
  expect(readFileSync(damaged)).toEqual(bytes);
  expect([existsSync(ws.file('broker/store/damaged')), ws.read('space.KEY/losses.json')]).toEqual([false, undefined]);
});

it('a space with an unfinished restore is left out', async () => {
  copyOf('stopped');
  await up('--space other');
  await cotal(`backup ${join(ws.folder, 'other.backup')} --space other`);
  await cotal('down --space other');
  rmSync(ws.file(''), { recursive: true });
  await cotal(`restore ${join(ws.folder, 'other.backup')}`);
  // Killed after the streams are loaded, and before the restore has ended.
  const preload = join(import.meta.dirname, '../support/kill-in-restore.cjs');
  await ws.run([...UP.split(' '), '--space', 'other'], {
    env: { NODE_OPTIONS: `--require ${preload}`, KILL_AT: 'noted' },
  });
  const { path, bytes } = flipBit(ws.root, 'INBOX_other', 'other-1');
  expect(await up('--space main')).not.toContain('damaged');
  expect(readFileSync(path)).toEqual(bytes);
});

it('an up that is killed or interrupted at any step of the check loses nothing, and the next one finishes', async () => {
  copyOf('crashed');
  flipBit(ws.root, 'INBOX_main', 'bob-4');
  flipBit(ws.root, 'KV_cotal_members_main', '"pending"');
  flipBit(ws.root, 'KV_cotal_lanes_main', 'handedTo');
  flipBit(ws.root, ACL, NARROWED);
  const preload = join(import.meta.dirname, '../support/kill-in-check.cjs');
  for (const [KILL_AFTER, KILL_WITH] of [
    ['losses.json$', 'SIGKILL'],
    ['damaged/.*/INBOX_main/msgs/1.blk$', 'SIGKILL'],
    ['streams/INBOX_main/msgs/1.blk$', 'SIGINT'],
    ['streams/KV_cotal_members_main/msgs/1.blk$', 'SIGKILL'],
    [`${ACL}$`, 'SIGKILL'],
  ]) {
    const env = { NODE_OPTIONS: `--require ${preload}`, KILL_AFTER, KILL_WITH };
    const { stdout } = await ws.run(UP.split(' '), { env });
    expect([KILL_AFTER, stdout.includes('nats://'), ws.processes()]).toEqual([KILL_AFTER, false, []]);
  }
  const said = await up();
  await post('secret', ['not for bob']);
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect(await inbox('carol', 'solo')).toEqual(CAROLS);
  expect(said).toContain('stream INBOX_main has lost some records');
});
