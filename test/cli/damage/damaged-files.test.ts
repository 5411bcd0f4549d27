/** `cotal up` on a store with flipped bits. Every test has a copy of one workspace, after a clean stop or after a crash. */
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { connectAgent, textOf } from '../../../src/client/client.ts';
import { findNatsServer } from '../../../src/services/local/broker/nats-binary.ts';
import { processRecord } from '../../../src/services/local/processes/process-record.ts';
import {
  ACL,
  as,
  awaitPending,
  BOBS,
  CAROLS,
  copyOf,
  cotal,
  crashBroker,
  EARLIER_POSTS,
  expectNothingBack,
  failingChecks,
  findBroker,
  inbox,
  NARROWED,
  post,
  UP,
  up,
  useDamagedWorkspace,
  ws,
} from '../../support/damaged-workspace.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { Runbook } from '../../support/runbook.ts';
import { blocksOf, flipBit, recordsOf } from '../../support/store-files.ts';
import { until } from '../../support/until.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();
useDamagedWorkspace();

const storeNow = () =>
  globSync(ws.file('broker/store/**'))
    .filter((path) => statSync(path).isFile())
    .map((path) => [path, readFileSync(path, 'base64')]);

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
  await expectNothingBack();
});

it.each(['stopped', 'crashed'])(
  'damaged leases of a mesh that has %s are made anew, and no loss is reported',
  async (state) => {
    copyOf(state);
    const leases = ['KV_cotal_delivery_main', 'KV_cotal_manager_main'];
    for (const stream of leases) flipBit(ws.root, stream, '$KV.');
    const said = await up();
    expect(said).toContain(`files of ${leases.join(', ')} are damaged`);
    expect(JSON.parse(ws.read('space.KEY/losses.json')).lost).toEqual([]);
    await post('team', ['later']);
    expect(await inbox('bob', 'team')).toEqual([...BOBS, 'later']);
    expect(await failingChecks()).toEqual([]);
  },
);

it('an agent that a rebuilt auth has forgotten is shut out as the manual says', async () => {
  copyOf('stopped');
  const file = ws.file('space.KEY/agents/local.carol.creds');
  const creds = readFileSync(file, 'utf8');
  rmSync(file);
  flipBit(ws.root, 'KV_cotal_auth_main', '"retired"');
  expect(await up()).toContain('the keys of local.carol');
  const connect = () => connectAgent({ url: findBroker(), creds, timeoutMs: 30_000 });
  await (await connect()).close();
  await new Runbook('reference/rare-repairs.md#files-are-damaged').run('If the list of credentials is damaged', ws);
  await expect(connect()).rejects.toThrow(/authorization|refuse|accept/i);
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  await expectNothingBack();
});

it("a damaged copy loses no post, neither its member's nor another's, through a further post and a restart", async () => {
  copyOf('stopped');
  flipBit(ws.root, 'DLV_main', 'bob-2');
  const said = await up();
  expect((await cotal('inbox --confirm --as bob --limit 1')).stdout).toContain('bob-1');
  await post('solo', ['carol-3']);
  await awaitPending('carol', 3);
  await cotal('down');
  expect(await up()).toBe('');
  expect(await inbox('bob', 'team')).toEqual(expect.arrayContaining(BOBS.slice(1)));
  expect(await inbox('carol', 'solo')).toEqual([...CAROLS, 'carol-3']);
  expect(said).toContain('files of DLV_main are damaged');
  expect(await failingChecks()).toEqual([]);
  await expectNothingBack();
});

it('a file of DLV that a running broker has cut off is rebuilt once, and then no confirmed post comes again', async () => {
  copyOf('stopped');
  const path = blocksOf(ws.root, 'DLV_main').find((each) => readFileSync(each).includes('bob-2'));
  const bytes = readFileSync(path);
  const record = recordsOf(bytes).find((each) => each.includes('bob-2'));
  record.fill(0);
  writeFileSync(path, bytes);
  // Without the check, the broker meets the damage as it does if that happens while it runs.
  await up('', { COTAL_STORE_CHECK: 'off' });
  await until(() => !readFileSync(path).includes(record), 'the file is not cut off', 60_000);
  await cotal('down');

  expect(await up()).toContain('files of DLV_main are damaged');
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect(await inbox('carol', 'solo')).toEqual(CAROLS);
  await cotal('down');
  expect(await up()).toBe('');
  expect(await inbox('bob', 'team')).toEqual([]);
  await expectNothingBack();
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
  expect(globSync(ws.file('broker/store/damaged/*/INBOX_main/msgs/*.blk')).map((path) => readFileSync(path))).toEqual([
    bytes,
  ]);
  const purged = await cotal(`purge --post ${EARLIER_POSTS + 1} --yes`);
  expect(purged.stderr).toContain(`the damaged files in ${ws.file('broker/store/damaged')}`);
  rmSync(ws.file('broker/store/damaged'), { recursive: true });
  expect((await cotal(`purge --post ${EARLIER_POSTS + 2} --yes`)).stderr).not.toContain('damaged');
  await expectNothingBack();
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
  await expectNothingBack();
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
  await expectNothingBack();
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
  expect(seq).toBe(EARLIER_POSTS + BOBS.length + CAROLS.length + 1);
  expect(await inbox('carol', 'solo')).toEqual([...CAROLS, 'carol-3']);
  await expectNothingBack();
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
  await expectNothingBack();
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
  await expectNothingBack();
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
  expect(stdout + stderr).toMatch(
    /CHAT_other are damaged.*losses.json.*Before you delete it, rename your last backup/s,
  );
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
  const preload = join(import.meta.dirname, '../../support/kill-in-restore.cjs');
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
  const preload = join(import.meta.dirname, '../../support/kill-in-check.cjs');
  for (const [KILL_AFTER, KILL_WITH] of [
    ['losses.json$', 'SIGKILL'],
    ['damaged/.*/INBOX_main/msgs/.*blk$', 'SIGKILL'],
    ['streams/INBOX_main/msgs/.*blk$', 'SIGINT'],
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
  await expectNothingBack();
});
