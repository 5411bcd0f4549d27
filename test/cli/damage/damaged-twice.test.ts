/** Damage to several parts of the store, at once or in turn: no pending post is lost, and no finished job comes again. */
import { globSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { checksumFor } from '../../../src/services/local/broker/store-files/checksum.ts';
import { tombstone } from '../../../src/services/local/broker/store-files/record.ts';
import {
  as,
  awaitPending,
  BOBS,
  CAROLS,
  copyOf,
  cotal,
  crashBroker,
  expectNothingBack,
  failingChecks,
  findBroker,
  inbox,
  LANES,
  post,
  sharedSteps,
  UP,
  up,
  useDamagedWorkspace,
  ws,
} from '../../support/damaged-workspace.ts';
import { giveJobs, jobsOf, numbered } from '../../support/finished-jobs.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { blocksOf, findDamage, flipBit, recordsOf } from '../../support/store-files.ts';
import { until } from '../../support/until.ts';

reuseProcess();
useDamagedWorkspace();

const TRADE = 'may have lost the pending posts before its oldest whole entry or copy';
const PROGRESS = [
  ['DLV_main', 'bob-2'],
  [LANES, 'handedTo'],
];
const BEFORE_REBUILD = ['STREAM.INFO', 'STREAM.INFO.KV_cotal_lanes'];
const filesOf = (pattern: string) => globSync(ws.file(`broker/store/jetstream/*/streams/${pattern}`));

async function expectWhole(): Promise<void> {
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect(await inbox('carol', 'solo')).toEqual(CAROLS);
  await expectNothingBack();
}

/** A job is long finished once its entry is removed. `usage` has the daemon do that now. */
const removeConfirmed = () => cotal('usage');

async function mendInbox(text: string): Promise<void> {
  await cotal('down');
  flipBit(ws.root, 'INBOX_main', text);
  const said = await up();
  expect(said).toContain('files of INBOX_main are damaged');
  expect(said).not.toContain(TRADE);
}

const awaitCopies = (name: string, count: number) =>
  as(name, (agent) => until(async () => (await agent.pendingCount()).handedOff === count, `${count} copies`, 60_000));

/** Cuts a stream off before the first record that has the text. Its index stays. */
function cutBefore(stream: string, text: string): void {
  const path = blocksOf(ws.root, stream).at(-1);
  const records = recordsOf(readFileSync(path));
  const at = records.findIndex((record) => record.includes(text));
  expect(at, `${text} in ${stream}`).not.toBe(-1);
  writeFileSync(path, Buffer.concat(records.slice(0, at)));
}

/** Flips a bit in the record that has removed the copy with this text, so that the copy is back. */
function damageRemoval(text: string): void {
  const path = blocksOf(ws.root, 'DLV_main').at(-1);
  const bytes = readFileSync(path);
  const records = recordsOf(bytes);
  const seq = records.find((record) => record.includes(text)).readUInt32LE(4);
  records.findLast((record) => record.length === 30 && record.readUInt32LE(4) === seq)[12] ^= 1;
  writeFileSync(path, bytes);
}

function zeroState(consumer: string): string {
  const [path] = filesOf(`${consumer}/o.dat`);
  writeFileSync(path, Buffer.alloc(statSync(path).size));
  return dirname(path);
}

/** Leaves INBOX and DLV empty. */
const confirmAll = sharedSteps(async () => {
  await up();
  await expectWhole();
  await removeConfirmed();
  await cotal('down');
});

it('the index of an empty stream that names a failed write, as after a full disk, is no damage', async () => {
  copyOf('stopped');
  await confirmAll();
  for (const stream of ['INBOX_main', 'DLV_main']) {
    // To remove its last message, the broker has begun a new block, and has failed to write the removal there.
    const newest = blocksOf(ws.root, stream).at(-1);
    const old = Number.parseInt(basename(newest), 10) - 1;
    const lastSeq = readFileSync(newest).readUInt32LE(4);
    writeFileSync(join(dirname(newest), `${old}.blk`), tombstone(lastSeq, await checksumFor(`${stream}-${old}`)));
    writeFileSync(newest, '');
    const [index] = filesOf(`${stream}/msgs/index.db`);
    const body = readFileSync(index).subarray(0, -8);
    body.fill(0x55, body.length - 8);
    writeFileSync(index, Buffer.concat([body, (await checksumFor(stream))(body)]));
  }
  const afterCrash = await findDamage(ws.root, true);
  const said = await up();
  await expectNothingBack();
  expect([said, afterCrash]).toEqual(['', {}]);
});

it('after a crash, an emptied file is damage, although the stream was empty when its index was written', async () => {
  copyOf('stopped');
  await confirmAll();
  const [path] = filesOf('INBOX_main/msgs/index.db');
  const index = readFileSync(path);
  await up('--no-manager');
  await post('team', BOBS);
  await awaitPending('bob', BOBS.length);
  await cotal('down delivery');
  await crashBroker('main');
  writeFileSync(path, index);
  writeFileSync(blocksOf(ws.root, 'INBOX_main').at(-1), '');
  await up();
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  await expectNothingBack();
});

it.each(['first', 'second'])(
  "a %s repair repeats no job if the writer's consumer lags behind the marks, as after a crash",
  async (nth) => {
    copyOf('stopped');
    if (nth === 'second') flipBit(ws.root, 'DLV_main', 'bob-2');
    const [path] = filesOf('CHAT_main/obs/fanout/o.dat');
    const state = readFileSync(path);
    await up();
    await giveJobs(as, ['more']);
    await awaitCopies('ida', 1);
    await cotal('down');
    writeFileSync(path, state);
    await mendInbox('bob-4');
    expect(await jobsOf(as)).toEqual(['more']);
    await expectWhole();
  },
);

it('a cancelled job stays cancelled if damage brings its copy back', async () => {
  copyOf('stopped');
  await up();
  await as('alice', async (alice) => {
    await alice.post({ to: 'ida', id: 'unwanted', text: 'unwanted' });
    await awaitCopies('ida', 1);
    await alice.cancel({ to: 'ida', id: 'unwanted' });
  });
  await cotal('down');
  damageRemoval('"unwanted"');
  flipBit(ws.root, 'INBOX_main', 'bob-4');
  await up();
  await expectWhole();
});

const LATE = numbered('late', 100);
const handOffLatePosts = sharedSteps(async () => {
  await up('', { COTAL_DELIVERY_WINDOW_SIZE: '256' });
  await post('team', LATE);
  await awaitCopies('bob', BOBS.length + LATE.length);
  await cotal('down');
});

it.each(['its index', "the writer's consumer"])(
  'a power cut that leaves %s ahead of CHAT, and other indexes ahead too, loses no post that is on disk',
  async (ahead) => {
    copyOf('stopped');
    await handOffLatePosts();
    for (const stream of ['CHAT_main', 'INBOX_main']) cutBefore(stream, '"late-46"');
    cutBefore('DLV_main', '"late-89"');
    cutBefore(LANES, 'handedTo');
    if (ahead !== 'its index') {
      rmSync(filesOf('CHAT_main/msgs/index.db')[0]);
      flipBit(ws.root, 'CHAT_main', '"late-45"');
    }
    const said = await up();
    await expectNothingBack();
    expect(await inbox('bob', 'team')).toEqual([...BOBS, ...LATE.slice(0, 88)].sort());
    expect(said).toContain('power cut');
  },
);

it.each(PROGRESS)('damage to %s and INBOX at once repeats no job, and is reported', async (stream, text) => {
  copyOf('crashed');
  flipBit(ws.root, stream, text);
  for (const entry of ['bob-1', 'bob-4']) flipBit(ws.root, 'INBOX_main', entry);
  const said = await up();
  await expectWhole();
  expect(said).toContain(TRADE);
  expect(said).not.toContain('found the content');
  expect(await failingChecks()).toMatchObject([
    { name: 'store.lost', value: expect.arrayContaining([expect.stringContaining(TRADE)]) },
  ]);
});

it.each(PROGRESS)('damage to %s, and later to INBOX, repeats no job', async (stream, text) => {
  copyOf('stopped');
  flipBit(ws.root, stream, text);
  await up();
  expect((await cotal('inbox --confirm --as carol --limit 2 --wait 60s')).stdout).toContain('carol-2');
  await awaitPending('carol', 0);
  await removeConfirmed();
  await mendInbox('bob-4');
  await expectNothingBack();
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect(await inbox('carol', 'solo')).toEqual([]);
});

it('the posts before the oldest whole entry or copy are lost if both streams are damaged, and up says so', async () => {
  copyOf('stopped');
  flipBit(ws.root, LANES, 'handedTo');
  for (const stream of ['INBOX_main', 'DLV_main'])
    for (const text of ['bob-1', 'bob-3']) flipBit(ws.root, stream, text);
  expect(await up()).toContain(TRADE);
  expect(await inbox('bob', 'team')).toEqual(BOBS.slice(1));
  await expectNothingBack();
});

it('a retried job brings no later one back, through two mends of INBOX and one of DLV', async () => {
  copyOf('stopped');
  await up();
  await giveJobs(as, numbered('more', 20));
  await as('ida', async (ida) => {
    for await (const each of ida.read({ follow: true, limit: 20 }))
      await (textOf(each.message) === 'more-1' ? each.park('later') : each.confirm());
    await ida.retryParked((await ida.parked()).items[0].key);
  });
  const expectOnlyRetried = async () => {
    await as('ida', (ida) => until(async () => (await ida.pendingCount()).handedOff > 0, 'a copy', 60_000));
    expect(await as('ida', (ida) => ida.pendingCount())).toMatchObject({ pending: 1 });
  };
  await expectOnlyRetried();
  await removeConfirmed();
  await mendInbox('bob-4');
  await expectOnlyRetried();
  await cotal('down');
  flipBit(ws.root, 'DLV_main', 'more-1"');
  await up();
  await expectOnlyRetried();
  await mendInbox('bob-5');
  expect(await jobsOf(as)).toEqual(['more-1']);
  await expectWhole();
});

it('a retried job without a copy is lost with its entry, and up says so', async () => {
  copyOf('stopped');
  await up();
  await giveJobs(as, numbered('more', 4));
  await as('ida', async (ida) => {
    for await (const each of ida.read({ follow: true, limit: 4 })) await each.park('later');
    for (const { key } of (await ida.parked()).items) await ida.retryParked(key);
  });
  await removeConfirmed();
  await cotal('down');
  const path = blocksOf(ws.root, 'INBOX_main').at(-1);
  const bytes = readFileSync(path);
  bytes[bytes.lastIndexOf('more-4')] ^= 1;
  writeFileSync(path, bytes);
  expect(await up()).toMatch(/may be lost: .* parked, retried/);
  expect(await jobsOf(as)).toEqual(numbered('more', 3));
});

it('an entry that was refilled behind newer ones does not bring those back at the next mend', async () => {
  copyOf('stopped');
  flipBit(ws.root, 'INBOX_main', 'bob-1');
  await up();
  expect((await cotal('inbox --confirm --as bob --limit 6 --wait 60s')).stdout.match(/bob-\d/g).sort()).toEqual(BOBS);
  await awaitPending('bob', 0);
  await removeConfirmed();
  await mendInbox('carol-1');
  expect(await inbox('bob', 'team')).toEqual([]);
  expect(await inbox('carol', 'solo')).toEqual(CAROLS);
  await expectNothingBack();
});

it('a job that was cancelled before its hand-off stays cancelled', async () => {
  copyOf('stopped');
  await up();
  await giveJobs(as, numbered('more', 4));
  await as('alice', async (alice) => {
    await alice.post({ to: 'ida', id: 'unwanted', text: 'unwanted' });
    await alice.cancel({ to: 'ida', id: 'unwanted' });
  });
  await awaitPending('ida', 4);
  await mendInbox('more-4');
  expect(await jobsOf(as)).toEqual(numbered('more', 4));
});

it('after CHAT was lost, an old entry with a high sequence hides no new post from a mend', async () => {
  copyOf('stopped');
  rmSync(filesOf('CHAT_main')[0], { recursive: true });
  await up();
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  const fresh = numbered('fresh', 40);
  await post('team', fresh);
  await awaitPending('bob', fresh.length);
  await removeConfirmed();
  await mendInbox('"fresh-9"');
  expect(await inbox('bob', 'team')).toEqual(fresh.toSorted());
  await expectNothingBack();
});

it('after CHAT was lost, a mark beyond the writer counts for nothing, although new posts have reached its sequence', async () => {
  copyOf('stopped');
  rmSync(filesOf('CHAT_main')[0], { recursive: true });
  await up();
  await cotal('inbox --confirm --as bob --limit 1 --wait 60s');
  const fresh = numbered('fresh', 40);
  await post('team', fresh.slice(0, 4));
  await awaitPending('bob', BOBS.length - 1 + 4);
  await awaitCopies('bob', 3);
  await removeConfirmed();
  await cotal('down delivery');
  await post('team', fresh.slice(4));
  await mendInbox('"fresh-2"');
  expect(await inbox('bob', 'team')).toEqual([...BOBS.slice(1), ...fresh].sort());
  await expectNothingBack();
});

it('after CHAT was lost, a mark beyond the writer counts for nothing, although it is newer than the new posts', async () => {
  copyOf('stopped');
  rmSync(filesOf('CHAT_main')[0], { recursive: true });
  await up();
  const fresh = numbered('fresh', 40);
  await post('team', fresh.slice(0, 4));
  await awaitPending('bob', BOBS.length + 4);
  await cotal('down');
  const [path] = filesOf('CHAT_main/obs/fanout/o.dat');
  const state = readFileSync(path);
  await up();
  await post('team', fresh.slice(4));
  await cotal('inbox --confirm --as bob --limit 1 --wait 60s');
  await awaitPending('bob', BOBS.length - 1 + fresh.length);
  await awaitCopies('bob', 3);
  await removeConfirmed();
  await cotal('down');
  writeFileSync(path, state);
  rmSync(ws.file('space.KEY/losses.json'));
  await mendInbox('"fresh-2"');
  expect(await inbox('bob', 'team')).toEqual([...BOBS.slice(1), ...fresh].sort());
  await expectNothingBack();
});

it('damage to INBOX after a restore repeats no job', async () => {
  copyOf('stopped');
  await up();
  const backup = join(ws.folder, 'main.backup');
  await cotal(`backup ${backup}`);
  await cotal('down');
  rmSync(ws.file(''), { recursive: true });
  await cotal(`restore ${backup}`);
  await up('--no-delivery --no-manager');
  await mendInbox('bob-1');
  await expectWhole();
});

it('consumers whose state is zeros are set aside and rebuilt, in every space; an empty state is no damage', async () => {
  copyOf('crashed');
  const zeroed = ['CHAT_main/obs/fanout', 'DLV_main/obs/*-bob-*', 'EPT_REQ_main/obs/*', 'DLV_other/obs/*-bob-*'];
  for (const consumer of zeroed) zeroState(consumer);
  writeFileSync(filesOf('DLV_main/obs/*-carol-*/o.dat')[0], '');
  const said = await up();
  await expectWhole();
  expect(said).toMatch(/files of consumer fanout on CHAT_main, .* are damaged.*rebuilt space other too/s);
  expect(said).not.toContain('carol');
  expect(globSync(ws.file('broker/store/damaged/*/*/obs/*/o.dat'))).toHaveLength(zeroed.length);
  expect(await failingChecks()).toEqual([]);
});

it('without the check, the error names the folder of such a consumer', async () => {
  copyOf('stopped');
  const env = { COTAL_STORE_CHECK: 'off' };
  for (const folder of ['CHAT_main/obs/fanout', 'DLV_main/obs/*-bob-*'].map(zeroState)) {
    const { stdout, stderr } = await cotal(UP, { code: 1, env });
    expect(stdout + stderr).toContain(`delete the folder ${folder}`);
    rmSync(folder, { recursive: true });
  }
  await up('', env);
  await expectWhole();
});

it("the history comes again if lanes is lost together with the writer's consumer, but no post is lost", async () => {
  copyOf('stopped');
  zeroState('CHAT_main/obs/fanout');
  flipBit(ws.root, LANES, 'handedTo');
  expect(await up()).toContain('Confirmed posts may be delivered again');
  expect(await jobsOf(as)).toEqual(expect.arrayContaining(numbered('job', 20)));
  expect(await inbox('bob', 'team')).toEqual(BOBS);
});

/** Runs an `up` that kills itself. */
async function killedUp(preload: string, variables: Record<string, string>): Promise<void> {
  const NODE_OPTIONS = `--require ${join(import.meta.dirname, '../../support', preload)}`;
  const ran = await ws.run(UP.split(' '), { env: { NODE_OPTIONS, KILL_WITH: 'SIGKILL', ...variables } });
  expect([variables, ran.code]).toEqual([variables, null]);
}

const storedMarks = () => readFileSync(blocksOf(ws.root, LANES).at(-1), 'latin1').split('handedTo').length;

it('an up that is killed after any stream, with a daemon started by hand after it, loses no copy and shows no withdrawn one', async () => {
  copyOf('crashed');
  damageRemoval('"withdrawn"');
  // Only its copy still has the first post, and only its entry the second.
  for (const stream of ['CHAT_main', 'DLV_main']) flipBit(ws.root, stream, 'bob-2');
  for (const stream of ['CHAT_main', 'INBOX_main']) flipBit(ws.root, stream, 'bob-1');
  for (const file of [
    'streams/CHAT_main/msgs/.*blk',
    'streams/INBOX_main/msgs/.*blk',
    'DLV_main/meta.inf',
    'streams/DLV_main/msgs/.*blk',
  ])
    await killedUp('kill-in-check.cjs', { KILL_AFTER: `${file}$` });
  for (const [KILL_ARMED, KILL_BEFORE, hasDlv] of [
    [...BEFORE_REBUILD, false],
    ['STREAM.CREATE.DLV', 'CONSUMER.INFO', true],
    ['STREAM.PURGE.DLV', 'PUB', true],
  ]) {
    await killedUp('kill-in-rebuild.cjs', { KILL_ARMED, KILL_BEFORE });
    const url = findBroker();
    await expect(as('bob', async () => {})).rejects.toMatchObject({ code: 'client.no-durable' });
    const marks = storedMarks();
    await ws.run(['doctor', '--fix']);
    const daemon = ws.start(['deliver', '--standby', '--server', url]);
    await ws.said(daemon, 'serving space');
    if (hasDlv) await until(() => storedMarks() > marks, 'a hand-off', 60_000);
    daemon.kill('SIGTERM');
    await daemon.ended;
  }
  await up();
  await expectWhole();
});

it('beside a standby, up refuses to rebuild, and doctor too says to stop the standby first', async () => {
  const firstAdvice = async () => (await cotal('doctor', { code: 1 })).stderr.match(/^→.*/m)[0];
  copyOf('stopped');
  flipBit(ws.root, 'DLV_main', 'bob-2');
  await killedUp('kill-in-rebuild.cjs', { KILL_ARMED: BEFORE_REBUILD[0], KILL_BEFORE: BEFORE_REBUILD[1] });
  const folder = join(ws.folder, 'standby');
  await cotal(`cluster standby --out ${folder} --server ${findBroker()}`);
  const standby = ws.start(['deliver', '--standby'], { cwd: folder });
  await ws.said(standby, 'in charge');
  expect((await cotal(UP, { code: 1 })).stdout).toContain('while another delivery daemon');
  expect(await firstAdvice()).toContain('first stop any standby');
  standby.kill('SIGTERM');
  await standby.ended;
  // An `up` that fails stops the broker that it has started.
  await cotal('down');
  const advice = await firstAdvice();
  expect(advice).toContain('first stop any standby');
  await cotal(`${/"cotal (up .*?)"/.exec(advice)[1]} --port 0`);
  findBroker();
  await expectWhole();
});
