/** `cotal work` when nobody watches it: posts that go away, runs that leave processes, stops, and a mesh that is away. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { addAgent, keepStoreLimit } from '../../../src/manager/embed.ts';
import { joinDurably, untilHandedOff } from '../../support/agents.ts';
import { COTAL } from '../../support/cli.ts';
import { flood } from '../../support/flood.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();

const mesh = new RunningMesh();
const { ws } = mesh;
const here = { cwd: ws.root };
const read = (name: string): string =>
  existsSync(join(ws.root, name)) ? readFileSync(join(ws.root, name), 'utf8') : '';
const linesIn = (name: string, count: number) =>
  until(() => read(name).split('\n').length > count && read(name).trim().split('\n'), `${name} lacks lines`, 60_000);
const touch = (name: string) => writeFileSync(join(ws.root, name), '');
const awaiting = (name: string) => `while [ ! -e ${name} ]; do sleep 0.05; done`;
const outcomesIn = (stdout: string) => stdout.match(/^\{.*/gm)?.map((line) => JSON.parse(line).outcome);

/** A member of `team.<name>` to which these texts were posted. */
async function member(name: string, ...texts: string[]) {
  const channel = `team.${name}`;
  const [agent, sender] = [await mesh.member(name, channel), await mesh.member(`to_${name}`)];
  const seqs = [];
  for (const text of texts) seqs.push((await sender.post({ channel, text })).seq);
  await untilHandedOff(agent, texts.length);
  const replies = async () =>
    (await sender.history(channel)).items.flatMap(({ msg }) => (msg.from.id === agent.principal ? [textOf(msg)] : []));
  return { agent, sender, seqs, replies };
}

function start(name: string, options: string, script: string, env = {}) {
  const worker = ws.start(['work', '--as', name, '--json', ...options.split(' '), '--', 'sh', '-c', script], {
    ...here,
    env,
  });
  onTestFinished(() => worker.kill('SIGKILL'));
  const outcomes = async () => {
    expect(await worker.ended, worker.stderr()).toEqual({ code: 0, signal: null });
    return outcomesIn(worker.stdout());
  };
  return { ...worker, outcomes };
}

it('cotal work stops the runs of a purged post and of a channel that was left, and posts nothing', async () => {
  const { agent, sender, seqs, replies } = await member('ann', 'secret');
  await joinDurably(agent, 'team.other');
  await sender.post({ channel: 'team.other', text: 'left' });
  const worker = start('ann', '--reply --concurrency 2 --limit 2', "trap 'exit 0' TERM; cat; echo >> ann; sleep 90");
  await linesIn('ann', 2);
  await Promise.all([ws.run(['purge', '--post', seqs[0], '--yes']), agent.leave('team.other')]);
  expect(await worker.outcomes()).toEqual(['withdrawn', 'withdrawn']);
  expect([await replies(), worker.stderr().includes('secret')]).toEqual([[], false]);
});

it('cotal work posts no reply if the post went away in the last moment of its run', async () => {
  const { agent, replies } = await member('bea', 'secret');
  const worker = start('bea', '--reply --limit 1', `tee bea; ${awaiting('bea-left')}`);
  await linesIn('bea', 1);
  await agent.leave('team.bea');
  touch('bea-left');
  expect([await worker.outcomes(), await replies()]).toEqual([['withdrawn'], []]);
});

it('nothing of a run that failed, was deferred or timed out is left when the next one begins', async () => {
  await member('cid', 'job');
  const script = `for pid in $(cat cid); do grep -qs '^State:.[^Z]' /proc/$pid/status && echo $pid >> cid-left; done
    echo >> cid-runs; n=$(wc -l < cid-runs); [ $n = 4 ] && exit
    timeout 60 sh -c 'trap "" TERM; echo $$ >> cid; exec sleep 60' &
    until [ $(wc -l < cid) = $n ]; do sleep 0.02; done
    case $n in 1) exit 1;; 2) exit 75;; 3) wait;; esac`;
  touch('cid');
  const worker = start('cid', '--timeout 3s --grace 50ms --backoff 1ms --attempts 9 --limit 1', script);
  expect(await worker.outcomes()).toEqual(['failed', 'deferred', 'failed', 'confirmed']);
  expect(read('cid-left')).toBe('');
});

it('the run of a worker that is killed ends too', async () => {
  await member('dan', 'job');
  const worker = start('dan', '--grace 50ms', `timeout 90 sh -c 'trap "" TERM; echo $$ > dan; exec sleep 90'; true`);
  const [pid] = await linesIn('dan', 1);
  worker.kill('SIGKILL');
  await until(() => !runs(Number(pid)), 'it runs on');
});

it('a channel that a replying worker may only read is named at the start, and costs no parking or pause', async () => {
  const agent = await mesh.connect(await addAgent(mesh.station, { name: 'eve', read: ['team.>'], post: ['team.eve'] }));
  const sender = await mesh.member('to_eve');
  for (const channel of ['team.news', 'team.eve']) await joinDurably(agent, channel);
  for (const text of ['n1', 'n2', 'n3']) await sender.post({ channel: 'team.news', text });
  const answer = sender.ask({ channel: 'team.eve', text: 'question' });
  const worker = start('eve', '--reply --pause 5s --limit 4', 'tr a-z A-Z');
  expect(await worker.outcomes()).toEqual(Array(4).fill('confirmed'));
  expect(textOf(await answer)).toBe('QUESTION');
  expect(worker.stderr()).toMatch(/^! local.eve may not post to team.news: .*\nN1\n.*\nN2\n.*\nN3\n/s);
});

it('cotal work --max-deliveries parks a post instead of running it once more', async () => {
  const { agent } = await member('fay', 'poison', 'good');
  const takeFirst = async () => (await agent.take({ limit: 1, waitMs: 30_000 })).giveBack();
  await takeFirst();
  await start('fay', '--max-deliveries 2', 'cat >> fay; kill $PPID; sleep 60').outcomes();
  expect(await start('fay', '--max-deliveries 2 --limit 2', 'cat >> fay').outcomes()).toEqual(['parked', 'confirmed']);
  expect(read('fay')).toBe('poison\ngood\n');
  expect((await agent.parked()).items).toMatchObject([{ reason: 'it was delivered 2 times and never finished' }]);
});

it('cotal work --concurrency runs so many posts at once, and a drain lets them finish and takes no other', async () => {
  const { agent, replies } = await member('gus', 'a', 'b', 'fails', 'later');
  const script = `read text; echo $text | tee -a gus; ${awaiting('gus-go')}; [ $text != fails ]`;
  const worker = start('gus', '--reply --concurrency 3 --attempts 1 --drain 10m', script);
  await linesIn('gus', 3);
  worker.kill('SIGTERM');
  await ws.said(worker, 'runs have 600 s to finish');
  touch('gus-go');
  expect((await worker.outcomes()).sort()).toEqual(['confirmed', 'confirmed', 'returned']);
  expect((await replies()).sort()).toEqual(['a', 'b']);
  const { posts } = await agent.take({ waitMs: 30_000 });
  expect(posts.map(({ message, attempt }) => `${textOf(message)} ${attempt}`)).toEqual(['fails 2', 'later 1']);
});

it.each([
  ['a second signal', 'hal', '10m', 'the second signal'],
  ['the end of its time', 'ida', '300ms', 'the time of --drain is over'],
])('a drain ends its run at %s, and says so', async (_, name, time, line) => {
  await member(name, 'job');
  const worker = start(name, `--drain ${time}`, `cat > ${name}; sleep 90`);
  await linesIn(name, 1);
  worker.kill('SIGINT');
  if (time === '10m') await ws.said(worker, 'a second signal ends').then(() => worker.kill('SIGINT'));
  expect([await worker.outcomes(), worker.stderr()]).toEqual([['returned'], expect.stringContaining(line)]);
});

it('a command can open /dev/stdin, /dev/stdout and /dev/stderr, also late and with a long post', async () => {
  const { replies } = await member('jon', 'short', 'x'.repeat(300_000), 'printed');
  const script = 'set -e; sleep 0.2; cat /dev/stdin | wc -c > /dev/stdout; echo "a note" > /dev/stderr';
  const worker = start('jon', '--reply --attempts 1 --limit 2', script);
  expect([await worker.outcomes(), await replies()]).toEqual([
    ['confirmed', 'confirmed'],
    ['6', '300001'],
  ]);
  expect(worker.stderr()).toMatch(/^a note$.*^a note$/ms);
  const plain = await ws.run(['work', '--as', 'jon', '--attempts', 1, '--limit', 1, '--', 'sh', '-c', script], here);
  expect(plain.stdout).toBe('8\n');
});

it('without a temporary folder a worker says what its command cannot do, and still runs it', async () => {
  const { replies } = await member('kim', 'job');
  const worker = start('kim', '--reply --limit 1', 'cat', { TMPDIR: join(ws.folder, 'missing') });
  expect([await worker.outcomes(), await replies()]).toEqual([['confirmed'], ['job']]);
  expect(worker.stderr()).toContain('cannot open /dev/stdin');
});

it('cotal work --reply logs and parks the end of the stdout of a failed run', async () => {
  const { agent } = await member('lee', 'job');
  const script = 'seq 5000; printf "API Error: \\033[2J429\\n"; seq 5000 >&2; exit 1';
  const worker = start('lee', '--reply --attempts 1 --limit 1', script);
  expect(await worker.outcomes()).toEqual(['parked']);
  expect(worker.stderr()).toMatch(/^stdout: API Error: .*429$/m);
  expect(worker.stderr()).not.toContain('\x1b');
  expect((await agent.parked()).items[0].stderr).toMatch(/stdout: 5000\nstdout: API Error: .*429\n.*\n5000$/s);
});

it('a worker under nohup outlives SIGHUP; any other stops, and says so', async () => {
  await member('max', 'first', 'second');
  const work = `cotal work --as max --limit 1 -- sh -c 'kill -HUP $PPID; sleep 1' 2>&1`;
  expect((await ws.shell(`nohup ${work}`)).stdout).toMatch(/#\d+ of local.to_max: done/);
  expect((await ws.shell(work.replace('sleep 1', 'sleep 90'))).stdout).toMatch(/stopping \(SIGHUP\)\n.* goes back/);
});

it('cotal post --reply-to inside a command counts a hop and is refused beyond --max-hops; other posts begin anew', async () => {
  const { sender } = await member('oli');
  for (const hops of [1, 2]) await sender.post({ channel: 'team.oli', text: 'ping', id: `p${hops}`, hops });
  const post = `${COTAL} post team.oli --as oli`;
  const script = `[ $COTAL_HOPS = 2 ] || ${post} note; ${post} pong --reply-to $COTAL_ID`;
  const worker = start('oli', '--max-hops 2 --limit 2', script);
  expect([await worker.outcomes(), worker.stderr()]).toEqual([
    ['confirmed', 'parked'],
    expect.stringContaining('hop 3'),
  ]);
  const { items } = await sender.history('team.oli');
  expect(items.slice(2).map(({ msg }) => `${textOf(msg)} ${msg.hops}`)).toEqual(['note undefined', 'pong 2']);
});

it('a worker says once that the daemon is away and once that it is back, and its run goes on', async () => {
  const { replies } = await member('ned', 'job');
  const worker = start('ned', '--reply --limit 1', `tee ned; ${awaiting('ned-go')}`);
  await linesIn('ned', 1);
  await ws.run(['down', 'delivery']);
  await ws.said(worker, 'no delivery daemon answers');
  await ws.run(['up', '--detach']);
  await ws.said(worker, 'the mesh is back');
  touch('ned-go');
  expect([await worker.outcomes(), await replies()]).toEqual([['confirmed'], ['job']]);
  expect(worker.stderr().match(/^[!✓].*/gm)).toHaveLength(2);
});

it('at a full store, worker and doctor advise a higher limit, and the worker keeps its post until it is raised', async () => {
  const { sender, replies } = await member('pam');
  await ws.run(['up', '--detach', '--max-store', '24M']);
  const stop = new AbortController();
  const kept = keepStoreLimit(mesh.station, { journal: { tell() {} } }, stop).catch(() => {});
  onTestFinished(() => {
    stop.abort();
    return kept;
  });
  await flood(sender, 'team.pam', { bytes: 400_000 });
  const worker = start('pam', '--reply --limit 1', 'echo >> pam; head -c 900000 /dev/zero | tr "\\0" x');
  await ws.said(worker, 'waits: the store is full');
  expect(worker.stderr()).toMatch(/only once it is answered: raise --max-store/);
  expect(worker.stderr()).not.toContain('purge');
  expect((await ws.run(['doctor'])).stderr).toMatch(/raise --max-store.*cannot confirm/);
  await ws.run(['up', '--detach', '--max-store', '200M']);
  expect([await worker.outcomes(), read('pam')]).toEqual([['confirmed'], '\n']);
  expect(await replies()).toHaveLength(1);
});
