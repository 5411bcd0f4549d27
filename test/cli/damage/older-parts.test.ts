/** A part of the store is whole, but older than the rest: `up` notices that, and raises no false alarm. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import {
  as,
  awaitFloor,
  awaitPending,
  BOBS,
  CAROLS,
  copyOf,
  cotal,
  crashBroker,
  expectNothingBack,
  failingChecks,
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
import {
  emptyWriter,
  keep,
  LAST_POST,
  pathOf,
  REPLAYED,
  RESUMED,
  startBroker,
  WRITER,
} from '../../support/older-parts.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { flipBit } from '../../support/store-files.ts';
import { until } from '../../support/until.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();
useDamagedWorkspace();

const SHORT = 'the end of stream DLV_main';
const SHORT_LOSS = new RegExp(`✗ store.lost .*${SHORT}`);
const MAIN = '--space main';
const NODE_OPTIONS = `--require ${join(import.meta.dirname, '../../support/kill-in-rebuild.cjs')}`;
const MOVES_WRITER = 'CONSUMER.(DELETE|RESET)';
const BACKLOG = numbered('backlog', 9);

async function expectQuietRestart(): Promise<void> {
  await cotal('down');
  expect(await up(MAIN)).toBe('');
}

const finishFourJobs = sharedSteps(async () => {
  await up();
  await giveJobs(as, BACKLOG);
  await as('ida', async (ida) => {
    for await (const each of ida.read({ follow: true, limit: 4 })) await each.confirm();
    await until(async () => (await ida.pendingCount()).handedOff >= 2, 'further copies', 60_000);
  });
  // This has the daemon remove the entries of the finished jobs.
  await cotal('usage');
  await cotal('down');
});

/** Ida finishes four jobs of a backlog. Then the part is put back as it was before the backlog. */
async function shortenDlv(part = 'DLV_main'): Promise<void> {
  copyOf('stopped');
  const putBack = keep(part);
  await finishFourJobs();
  putBack();
}

const finishJobsAndJoin = sharedSteps(async () => {
  await up();
  await giveJobs(as, numbered('lost', 19));
  await jobsOf(as);
  await as('carol', (carol) => carol.join('team'));
  await awaitFloor(LAST_POST + 20);
  await cotal('down');
});

/** Ida finishes 20 jobs, and carol then joins `team`. Then the part is put back as it was before those jobs. */
async function shortenChat(part = 'CHAT_main'): Promise<void> {
  copyOf('stopped');
  const putBack = keep(part);
  await finishJobsAndJoin();
  putBack();
}

const postLate = sharedSteps(async () => {
  await up();
  await post('team', ['late']);
  await awaitFloor(LAST_POST + 1);
  await cotal('down');
});

it.each(['DLV_main', 'DLV_main/msgs'])(
  'an older %s loses no pending job, and repeats no finished one',
  async (part) => {
    await shortenDlv(part);
    const said = await up();
    expect(await jobsOf(as)).toEqual(BACKLOG.slice(4));
    expect(said).toContain(`the store has lost ${SHORT}`);
    expect(await up()).not.toContain('!');
    await expectQuietRestart();
    expect(await inbox('bob', 'team')).toEqual(BOBS);
    await expectNothingBack();
    expect(await failingChecks()).toEqual([]);
  },
);

it('an older DLV repeats no job that was confirmed before its end, although INBOX still has its entry', async () => {
  copyOf('stopped');
  // The entries of confirmed jobs stay in INBOX, as they do for a worker that never pauses.
  await up('', { COTAL_DELIVERY_REMOVAL_DELAY_MS: '600000', COTAL_DELIVERY_WINDOW_SIZE: '256' });
  const awaitCopies = (count: number) =>
    as('ida', (ida) => until(async () => (await ida.pendingCount()).handedOff === count, 'the copies', 60_000));
  await giveJobs(as, ['running', ...BACKLOG]);
  await as('ida', async (ida) => {
    for await (const each of ida.read({ follow: true, limit: BACKLOG.length + 1 })) {
      if (textOf(each.message) !== 'running') await each.confirm();
    }
  });
  await awaitCopies(1);
  const putBack = keep('DLV_main');
  await giveJobs(as, ['late']);
  await awaitCopies(2);
  await cotal('down');
  putBack();
  expect(await up()).toContain(SHORT);
  await awaitCopies(2);
  // The running job comes again only once its delivery has timed out.
  expect((await jobsOf(as)).filter((text) => text !== 'running')).toEqual(['late']);
});

it('a retried job in an older DLV brings no finished one back if INBOX is lost before a daemon has served', async () => {
  copyOf('stopped');
  await up();
  await giveJobs(as, ['retried', ...BACKLOG]);
  await as('ida', async (ida) => {
    for await (const each of ida.read({ follow: true, limit: BACKLOG.length + 1 })) {
      await (textOf(each.message) === 'retried' ? each.park('by hand') : each.confirm());
    }
  });
  await cotal('down');
  const putBack = keep('DLV_main');
  await up();
  await as('ida', async (ida) => {
    await ida.retryParked((await ida.parked()).items[0].key);
    await until(async () => (await ida.pendingCount()).handedOff === 1, 'the copy', 60_000);
  });
  await cotal('down');
  putBack();
  expect(await up('--no-delivery --no-manager')).toContain(SHORT);
  await cotal('down');
  rmSync(pathOf('INBOX_main'), { recursive: true });
  await up();
  expect((await jobsOf(as)).filter((text) => text !== 'retried')).toEqual([]);
});

it('doctor names an older DLV and an emptied writer, backup works, and an up that is killed is finished by the next', async () => {
  await shortenDlv();
  emptyWriter();
  await startBroker();
  const { stdout } = await cotal(`doctor ${MAIN}`, { code: 1 });
  for (const part of [SHORT, 'consumer fanout on CHAT_main']) expect(stdout).toContain(`${part} has to be rebuilt`);
  await cotal(`backup ${join(ws.folder, 'backup')} ${MAIN}`);
  for (const KILL_BEFORE of [MOVES_WRITER, 'plane3-epoch', 'handedTo']) {
    const env = { NODE_OPTIONS, KILL_ARMED: 'STREAM.INFO', KILL_BEFORE };
    await cotal(`${UP} ${MAIN}`, { code: null, env });
  }
  await up(MAIN);
  const jobs = await jobsOf(as);
  expect(jobs).toEqual(expect.arrayContaining(BACKLOG.slice(4)));
  // The stored floor lags, so the jobs of the daemon's last seconds may come again.
  expect(BACKLOG).toEqual(expect.arrayContaining(jobs));
});

it('with an older DLV and a lost INBOX, the marks still keep finished jobs from returning', async () => {
  await shortenDlv();
  rmSync(pathOf('INBOX_main'), { recursive: true });
  const said = await up();
  const jobs = await jobsOf(as);
  expect(jobs).toEqual(expect.arrayContaining(BACKLOG.slice(7)));
  expect(BACKLOG.slice(4)).toEqual(expect.arrayContaining(jobs));
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect(said).toContain('DLV_main lacks its end');
  expect((await ws.run(['doctor'])).stdout).toMatch(SHORT_LOSS);
});

it('with an older DLV and a mended INBOX, no post is lost, and none returns', async () => {
  await shortenDlv();
  flipBit(ws.root, 'INBOX_main', 'backlog-9');
  await up();
  expect(await jobsOf(as)).toEqual(BACKLOG.slice(4));
  expect(await inbox('bob', 'team')).toEqual(BOBS);
});

it.each(['stopped', 'crashed'])('an emptied writer of a %s mesh resumes at its floor', async (state) => {
  copyOf(state);
  emptyWriter();
  const said = await up();
  // The new consumer has delivered nothing yet, like an emptied one.
  await expectQuietRestart();
  await expectNothingBack();
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  expect(said).toContain(RESUMED);
  expect(said).not.toContain(REPLAYED);
});

it('an emptied writer fans the history out again if INBOX is older, although no mark shows that', async () => {
  copyOf('stopped');
  const putBack = keep('INBOX_main');
  // Bob's window is full, so his mark stays.
  await postLate();
  putBack();
  emptyWriter();
  const said = await up();
  expect(await inbox('bob', 'team')).toEqual([...BOBS, 'late']);
  expect(said).toContain(REPLAYED);
});

it('it does so after a mend of INBOX too, even if no daemon has served before the next up', async () => {
  copyOf('stopped');
  flipBit(ws.root, 'INBOX_main', 'bob-5');
  emptyWriter();
  const said = [await up('--no-delivery --no-manager'), await up()];
  expect(await inbox('bob', 'team')).toEqual(BOBS);
  for (const each of said) expect(each).toContain(REPLAYED);
});

it('it does so if new posts hide that CHAT is older', async () => {
  await shortenChat();
  emptyWriter();
  await startBroker();
  await giveJobs(as, numbered('new', 25));
  const said = await up(MAIN);
  expect(await jobsOf(as)).toEqual(expect.arrayContaining(numbered('new', 25)));
  expect(said).toContain(REPLAYED);
});

it.each([
  ['CHAT_main', 'nothing else'],
  ['CHAT_main', 'an emptied writer'],
  ['CHAT_main/msgs', 'nothing else'],
  ['CHAT_main/msgs', 'a restart of the broker'],
])('posts to an older %s, with %s, also reach a member that joined during the lost ones', async (part, other) => {
  await shortenChat(part);
  if (other === 'an emptied writer') emptyWriter();
  await startBroker();
  const news = numbered('new', 5);
  await post('team', news);
  if (other === 'a restart of the broker') await crashBroker('other');
  expect(await up(MAIN)).toContain('lost for good with stream CHAT_main');
  expect(await inbox('carol', 'solo')).toEqual([...CAROLS, ...news]);
  expect(await inbox('bob', 'team')).toEqual([...BOBS, ...news]);
  await expectNothingBack();
});

it('an agent that is added after new posts to an older CHAT does not get those', async () => {
  await shortenChat();
  await startBroker();
  await as('alice', (alice) => alice.post({ to: 'gone', text: 'for the predecessor' }));
  await cotal(`agent add gone --direct ${MAIN}`);
  await as('alice', (alice) => alice.post({ to: 'gone', text: 'for the successor' }));
  await up(MAIN);
  expect((await cotal(`inbox --confirm --as gone --limit 1 --wait 60s ${MAIN}`)).stdout).toContain('for the successor');
});

it('up only reports an older DLV as a loss if no entry lacks its copy, and does so once', async () => {
  copyOf('stopped');
  const putBack = keep('DLV_main');
  await up();
  await giveJobs(as, BACKLOG);
  await jobsOf(as);
  await cotal('usage');
  await cotal('down');
  putBack();
  expect(await up()).toContain('DLV_main lacks its end');
  expect(await ws.run(['doctor'])).toMatchObject({ code: 1, stdout: expect.stringMatching(SHORT_LOSS) });
  rmSync(ws.file('space.KEY/losses.json'), { force: true });
  await expectQuietRestart();
  writeFileSync(ws.file('space.KEY/warned-marks.json'), '');
  expect((await ws.run(['doctor'])).stdout).toContain('✓ store.content');
  await expectNothingBack();
});

it('up only warns of an older DLV if it cannot read whether it has warned before', async () => {
  await shortenDlv();
  writeFileSync(ws.file('space.KEY/warned-marks.json'), '');
  const said = await up('--no-delivery --no-manager');
  expect(said).toContain('DLV_main lacks its end');
  expect(said).not.toContain(SHORT);
  await expectQuietRestart();
});

it('a killed rebuild of an older part leaves no record, and the next up finds that part again', async () => {
  await shortenDlv();
  await cotal(UP, { code: null, env: { NODE_OPTIONS, KILL_ARMED: 'STREAM.INFO', KILL_BEFORE: 'handedTo' } });
  expect(ws.read('space.KEY/losses.json')).toBeUndefined();
  expect(await up(MAIN)).toContain(SHORT);
  expect(await jobsOf(as)).toEqual(BACKLOG.slice(4));
});

it('a kill while up moves an emptied writer leaves no part missing, so backup still works', async () => {
  copyOf('stopped');
  emptyWriter();
  await startBroker();
  const env = { NODE_OPTIONS, KILL_ARMED: MOVES_WRITER, KILL_BEFORE: 'PUB' };
  await cotal(`${UP} ${MAIN}`, { code: null, env });
  await cotal(`backup ${join(ws.folder, 'backup')} ${MAIN}`);
  await crashBroker('other');
  expect(await up(MAIN)).not.toContain('fanout');
  await expectNothingBack();
  expect(await inbox('bob', 'team')).toEqual(BOBS);
});

it('an emptied writer that was once created above the stored floor fans the history out again, with a warning', async () => {
  copyOf('stopped');
  const putBack = keep(LANES);
  await postLate();
  rmSync(pathOf(WRITER), { recursive: true });
  await up('--no-delivery --no-manager');
  await cotal('down');
  putBack();
  emptyWriter();
  expect(await up()).toContain(REPLAYED);
  expect(await inbox('bob', 'team')).toEqual([...BOBS, 'late']);
});

it('beside a waiting standby, up only warns of an emptied writer, and stops nothing', async () => {
  copyOf('stopped');
  await up('--no-manager');
  const standby = ws.start(['deliver', '--standby']);
  await ws.said(standby, 'standing by');
  // While it is frozen, it cannot serve before `up` looks.
  standby.kill('SIGSTOP');
  process.kill(ws.recorded('delivery'), 'SIGKILL');
  await crashBroker('main');
  emptyWriter();
  const said = await up(`${MAIN} --no-delivery --no-manager`).finally(() => standby.kill('SIGCONT'));
  expect(said).toContain(REPLAYED);
  expect(runs(standby.pid)).toBe(true);
});

it('up, doctor and backup raise no alarm under traffic, nor after a restore', async () => {
  copyOf('stopped');
  await up();
  const [daemon, backup] = [ws.recorded('delivery'), join(ws.folder, 'backup')];
  let isBusy = true;
  const traffic = async () => {
    while (isBusy) await Promise.all([giveJobs(as, numbered('busy', 10)), jobsOf(as)]);
  };
  const checks = async () => {
    for (let round = 0; round < 4; round++) {
      expect(await up()).not.toContain('!');
      expect(await failingChecks()).toEqual([]);
    }
    await cotal(`backup ${backup}`);
  };
  await Promise.all([traffic(), checks().finally(() => (isBusy = false))]);
  expect(ws.recorded('delivery')).toBe(daemon);

  await cotal('down');
  rmSync(ws.file(''), { recursive: true });
  await cotal(`restore ${backup}`);
  expect(await up('--no-delivery --no-manager')).not.toContain('has lost');
  await expectQuietRestart();
  await expectQuietRestart();
});

it('a recreated writer raises no alarm after a purge, nor once the history has expired', async () => {
  copyOf('stopped');
  rmSync(pathOf(WRITER), { recursive: true });
  await up();
  await cotal('purge --channel team --yes');
  await awaitPending('bob', 0);
  await expectQuietRestart();
  await up('--retain 1s');
  await as('alice', (alice) =>
    until(async () => (await alice.history('solo')).items.length === 0, 'the expiry', 90_000),
  );
  await expectQuietRestart();
  expect(await failingChecks()).toEqual([]);
});

it('an emptied writer resumes although the last post was purged', async () => {
  copyOf('stopped');
  await up();
  await cotal(`purge --post ${LAST_POST} --yes`);
  await cotal('down');
  emptyWriter();
  expect(await up()).toContain(RESUMED);
  await expectNothingBack();
});
