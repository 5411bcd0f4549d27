/** A job's way through its states, and taking it back: through the library, the commands and MCP. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { jetstream } from '@nats-io/jetstream';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import { expect, it, onTestFinished, vi } from 'vitest';
import { type Agent, textOf } from '../../../src/client/client.ts';
import { deliveryConsumer, railSubject } from '../../../src/domain/wire/subjects.ts';
import { addAgent, retire } from '../../../src/manager/embed.ts';
import { requestOnRail } from '../../../src/services/nats/rails/rail-client.ts';
import { cotalInProcess } from '../../support/cli-in-process.ts';
import { commandLinesIn } from '../../support/command-lines.ts';
import { jobsOf } from '../../support/jobs.ts';
import { applicationsOf, untilConfirmed } from '../../support/mcp.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();

const HISTORY = 50;
const mesh = new RunningMesh(['--history', String(HISTORY)]);
const cotal = commandLinesIn(mesh.ws);
const { application } = applicationsOf(mesh);
const { all, worker, finish } = jobsOf(mesh);
const failure = (asking: Promise<unknown>) => asking.then(expect.fail, (error) => error);
const becomes = (agent: Agent, job: { to: string; id: string }, state: string) =>
  until(
    async () => [await agent.job(job)].find((now) => now.state === state),
    () => agent.job(job),
  );

async function stockClient({ credsPath }) {
  const authenticator = credsAuthenticator(readFileSync(credsPath));
  const nats = await connect({ servers: mesh.url, authenticator, inboxPrefix: `_INBOX_${authenticator().nkey}` });
  onTestFinished(() => nats.close());
  return nats;
}

it('a job goes through every state with two workers, and a third agent learns nothing and cancels nothing', async () => {
  const [alice, bob, eve] = await all('alice', 'bob', 'eve');
  const job = { to: 'bob', id: 'walk' };
  const seenByEve = async () => [await eve.job(job), await eve.cancel(job)];
  const nothing = await seenByEve();
  expect(nothing[1]).toEqual({ ...job, seq: null, state: 'gone', why: 'removed', cancelled: false });
  const is = async (state: string) => {
    await becomes(alice, job, state);
    expect(await seenByEve()).toEqual(nothing);
    const now = await alice.job(job);
    expect(now.state).toBe(state);
    return now;
  };

  const { seq } = await alice.post({ ...job, text: 'walk' });
  expect(await is('queued')).toEqual({ ...job, seq, state: 'queued', readers: 0 });
  const began = Date.now();
  const first = worker('bob');
  const { since } = await is('running');
  expect([since >= began, since <= Date.now()]).toEqual([true, true]);
  const line = /^id walk of local.alice to bob: running since \d{4}-\S+Z \(\d+ s\)\n$/;
  for (const as of [' --as alice', '']) expect((await cotal(`job walk --to bob${as}`)).output).toMatch(line);
  first.kill('SIGTERM');
  await is('queued');

  const pool = [worker('bob', '--attempts', '1'), worker('bob', '--attempts', '1')];
  await is('running');
  await until(async () => (await alice.job(job)).readers === 2, 'the second worker is missing');
  finish('walk', 'rm walk; exit 65');
  expect(await is('parked')).toMatchObject({ exitCode: 65 });
  const retried = Date.now();
  await bob.retryParked((await bob.parked()).items[0].key);
  // The run that has parked it is shown until its reader reports again.
  await until(async () => (await alice.job(job)).since >= retried, 'no new run');
  await is('running');
  finish('walk', 'rm walk; exit 3');
  expect(await is('parked')).toMatchObject({ exitCode: 3 });
  expect((await failure(alice.ask({ ...job, text: 'walk' }, { keepPending: true }))).facts.exitCode).toBe(3);
  await bob.retryParked((await bob.parked()).items[0].key);
  finish('walk', 'echo at last');
  expect(textOf((await is('answered')).reply)).toBe('at last');
  expect(await alice.cancel(job)).toMatchObject({ state: 'answered', cancelled: false });

  finish('quiet', 'true');
  await alice.post({ to: 'bob', id: 'silent', text: 'quiet', onlyFailures: true });
  await alice.post({ to: 'bob', id: 'done', text: 'quiet' });
  await becomes(alice, { to: 'bob', id: 'done' }, 'done');
  await untilConfirmed(bob);
  expect(await alice.cancel({ to: 'bob', id: 'done' })).toMatchObject({ state: 'done', cancelled: false });
  expect(await alice.cancel({ to: 'bob', id: 'silent' })).toMatchObject({ state: 'unknown', why: 'no-notice' });

  for (const each of pool) each.kill('SIGTERM');
  await Promise.all(pool.map(({ ended }) => ended));
  await alice.post({ to: 'bob', id: 'lost', text: 'never' });
  await bob.close();
  await retire(mesh.station.ports, { principal: 'local.bob' });
  const gone = { state: 'gone', why: 'recipient', cancelled: false };
  expect(await alice.cancel({ to: 'bob', id: 'lost' })).toMatchObject(gone);
  expect(await seenByEve()).toEqual(nothing);
});

it('a cancel ends a running job and its ask, removes a queued and a parked one, and leaves the others', async () => {
  const [ann, ben, cat] = await all('ann', 'ben', 'cat');
  const job = (id: string) => ({ to: 'ben', id });
  const cancelled = { state: 'gone', why: 'cancelled', cancelled: true };
  finish('fails', 'exit 65');
  finish('long', 'echo $$ > long.pid; exec sleep 600');
  await ann.post({ ...job('parked'), text: 'fails' });
  const pool = [worker('ben'), worker('ben')];
  await becomes(ann, job('parked'), 'parked');
  const asking = failure(ann.ask({ ...job('running'), text: 'long' }));
  await becomes(ann, job('running'), 'running');
  await cat.post({ ...job('running'), text: 'other' });
  await becomes(cat, job('running'), 'running');
  await ann.post({ ...job('queued'), text: 'never' });

  expect(await ann.cancel(job('queued'))).toMatchObject(cancelled);
  expect(await ann.cancel(job('parked'))).toMatchObject(cancelled);
  expect(await cotal('job running --to ben --cancel')).toMatchObject({ code: 64 });
  const pidFile = join(mesh.ws.root, 'long.pid');
  const pid = await until(() => existsSync(pidFile) && Number(readFileSync(pidFile, 'utf8')), 'no run');
  const taken = { code: 0, output: 'id running of local.ann to ben: gone: it was cancelled\n' };
  for (const _ of ['first', 'again']) expect(await cotal('job running --to ben --as ann --cancel')).toEqual(taken);
  expect(await asking).toMatchObject({ code: 'ask.unanswered', facts: { outcome: 'gone' } });
  await until(() => !runs(pid), 'the run goes on');

  for (const id of ['queued', 'parked', 'running']) {
    expect(await failure(ann.ask(job(id)))).toMatchObject({ facts: { outcome: 'gone' } });
  }
  finish('other', 'echo still');
  await becomes(cat, job('running'), 'answered');
  await untilConfirmed(ben);
  expect((await ben.parked()).items).toEqual([]);
  expect(pool.map((each) => each.stderr()).join()).not.toContain('(id queued)');
  expect(await cotal('job running --to ben --as cat --cancel')).toMatchObject({ code: 1 });
});

it('a cancel frees a worker that waits to repeat the job, and post --to names the id that it chose', async () => {
  const [amy] = await all('amy', 'bea');
  finish('busy', 'exit 75');
  finish('next', 'echo free');
  const { output } = await cotal('post --to bea busy --as amy');
  await mesh.ws.said(worker('bea', '--backoff', '1h'), 'next run in');
  await amy.post({ to: 'bea', id: 'next', text: 'next' });
  const id = /\(id (\S+)\)/.exec(output)?.[1];
  expect(await cotal(`job ${id} --to bea --cancel`)).toMatchObject({ code: 0 });
  await becomes(amy, { to: 'bea', id: 'next' }, 'answered');
});

it('a cancel that finds no sender says that it has cancelled nothing', async () => {
  await all('cid');
  const cancel = 'job typo --to cid --cancel';
  expect(await cotal(cancel)).toEqual({ code: 1, output: expect.stringContaining('! nothing was cancelled') });
  expect((await cotal(`${cancel} --json`)).output).toContain('"cancelled":false');
});

it('a cancel of a job that has a reply and is still pending says that it was taken back', async () => {
  const [gil, hal] = await all('gil', 'hal');
  await gil.post({ to: 'hal', id: 'begun', text: 'long' });
  await hal.post({ to: 'gil', replyTo: 'begun', text: 'on it' });
  const cancel = () => cotal('job begun --to hal --as gil --cancel');
  expect(await cancel()).toEqual({ code: 0, output: expect.stringMatching(/answered\n.* taken back/) });
  expect(await cancel()).toEqual({ code: 1, output: expect.stringContaining('! nothing was cancelled') });
});

it('without --as, a job is unknown if its recipient or its sender cannot be asked', async () => {
  const [rae] = await all('rae', 'sam', 'tom');
  const long = 'x'.repeat(70_000);
  for (const id of ['left', long]) await rae.post({ to: 'sam', id, text: 'wait' });
  await rae.post({ to: 'tom', id: 'left', text: 'wait' });
  const isUnknown = async (command: string) =>
    expect(await cotal(command)).toEqual({ code: 1, output: expect.stringMatching(/: unknown: .*--as/) });
  await isUnknown(`job ${long} --to sam`);
  await cotal('agent grant tom --no-direct');
  await isUnknown('job left --to tom');
  await retire(mesh.station.ports, { principal: 'local.tom' });
  await isUnknown('job left --to tom --cancel');
  await cotal('agent grant rae --no-direct');
  await isUnknown('job left --to sam');
});

it('in a race with the answer, a reply counts whenever it comes, and every other job is gone', async () => {
  const [ida, jon] = await all('ida', 'jon');
  const jobs = Array.from({ length: 8 }, (_, n) => ({ to: 'jon', id: `race${n}` }));
  for (const job of jobs) await ida.post({ ...job, text: 'quick' });
  const read = jon.openRead();
  for (const [n, job] of jobs.entries()) {
    const [post] = await read.take({ limit: 1, waitMs: 60_000 });
    const answer = async () => {
      for (let turn = 0; turn < n % 5; turn++) await jon.pendingCount();
      if (n % 2 === 1 && !(await post.isPending())) return false;
      await jon.reply(post.message, { text: job.id });
      return Boolean(await post.confirm());
    };
    const cancelling = ida.cancel(job);
    if (n < 2) await cancelling;
    const [{ state, cancelled }, isAnswered] = await Promise.all([cancelling, answer()]);
    expect(state === 'answered' || (state === 'gone' && cancelled), state).toBe(true);
    if (n < 2) expect(isAnswered).toBe(n === 0);
    expect((await ida.job(job)).state).toBe(isAnswered ? 'answered' : 'gone');
    const again = await ida.ask({ ...job, text: 'quick' }).then(textOf, (error) => error.facts.outcome);
    expect(again).toBe(isAnswered ? job.id : 'gone');
  }
  await read.end();

  const pool = [worker('jon'), worker('jon')];
  for (const each of pool) await mesh.ws.said(each, 'working as');
  finish('quick', 'echo yes');
  const raced = Array.from({ length: 12 }, (_, n) => ({ to: 'jon', id: `pool${n}` }));
  for (const job of raced) await ida.post({ ...job, text: 'quick' });
  await Promise.all(raced.map((job) => ida.cancel(job)));
  await untilConfirmed(jon);
  for (const each of pool) each.kill('SIGTERM');
  await Promise.all(pool.map(({ ended }) => ended));
  const replied = (await ida.history('to.ida')).items.flatMap(({ msg }) => (textOf(msg) === 'yes' ? msg.replyTo : []));
  expect(await Promise.all(raced.map((job) => ida.job(job)))).toMatchObject(
    raced.map(({ id }) => (replied.includes(id) ? { state: 'answered' } : { state: 'gone', why: 'cancelled' })),
  );
});

it('a job that has left the history is still found and cancelled, and one that a stock client has is unknown', async () => {
  const [kim] = await all('kim');
  const issued = await addAgent(mesh.station, { name: 'lee', direct: true });
  const { member } = await mesh.connect(issued);
  for (let n = 0; n < HISTORY + 2; n++) await kim.post({ to: 'lee', id: `j${n}`, text: 'wait' });
  expect((await kim.thread('to.lee', 'j1')).items).toEqual([]);
  const nats = await stockClient(issued);
  await (await jetstream(nats).consumers.get('DLV_main', deliveryConsumer(member))).next();
  expect(await becomes(kim, { to: 'lee', id: 'j0' }, 'unknown')).toMatchObject({ why: 'unreported' });
  expect(await cotal('job j0 --to lee')).toMatchObject({ code: 1 });
  expect(await kim.job({ to: 'lee', id: 'j1' })).toMatchObject({ state: 'queued' });
  for (const id of ['j0', 'j1']) expect(await kim.cancel({ to: 'lee', id })).toMatchObject({ cancelled: true });
  expect(await kim.job({ to: 'lee', id: 'j1' })).toMatchObject({ state: 'gone', why: 'cancelled' });
  expect(await kim.job({ to: 'other', id: 'j1' })).toMatchObject({ state: 'gone', why: 'removed' });
  await expect(kim.job({ to: 'lee', id: '' })).rejects.toMatchObject({ code: 'job.malformed' });
  await expect((await mesh.member('plain')).job({ to: 'lee', id: 'j2' })).rejects.toMatchObject({ code: 'direct.off' });
});

it('many jobs are looked at and cancelled at once, and a cancel whose answer was lost can be repeated', async () => {
  const issued = await addAgent(mesh.station, { name: 'una', direct: true });
  const [una, vic] = [await mesh.connect(issued), ...(await all('vic'))];
  const jobs = Array.from({ length: HISTORY - 1 }, (_, n) => ({ to: 'vic', id: `many${n}` }));
  for (const job of jobs) await una.post({ ...job, text: 'wait' });
  const lost = { to: 'vic', id: 'lost' };
  const asked = Promise.withResolvers();
  const asking = failure(una.ask({ ...lost, text: 'wait' }, { onAsked: asked.resolve }));
  const { seq } = await asked.promise;
  await becomes(una, lost, 'queued');
  const request = { principal: una.principal, op: 'settlePosts', args: { to: 'vic', seqs: [seq] }, timeoutMs: 30_000 };
  const subject = railSubject('main', 'delivery', una.principal);
  await requestOnRail({ ...request, subject, connection: await stockClient(issued) });
  expect(await asking).toMatchObject({ facts: { outcome: 'gone' } });
  expect(await una.cancel(lost)).toMatchObject({ state: 'gone', why: 'cancelled', cancelled: false });
  expect((await una.thread('to.una', 'lost')).items).toMatchObject([{ msg: { direct: { cancelled: seq } } }]);

  expect(await Promise.all(jobs.map((job) => una.job(job)))).toMatchObject(jobs.map(() => ({ state: 'queued' })));
  expect(await Promise.all(jobs.map((job) => una.cancel(job)))).toMatchObject(jobs.map(() => ({ cancelled: true })));
  await untilConfirmed(vic);
});

it('ask says once that nobody reads, and after Ctrl-C or a time-out prints commands that work', async () => {
  const [max] = await all('max', 'ned');
  const asking = mesh.ws.start(['ask', '--to', 'ned', 'asked', '--as', 'max', '--id', "it's"]);
  await mesh.ws.said(asking, '! no reader of ned is connected');
  asking.kill('SIGINT');
  expect(await asking.ended).toMatchObject({ signal: 'SIGINT' });
  expect(asking.stderr()).toContain(`• id "it's" is queued; no reader is connected\n`);
  const [wait, cancel] = asking.stderr().match(/(?<=: +)cotal .*/g);
  worker('ned');
  await until(async () => (await max.job({ to: 'ned', id: "it's" })).state === 'running', 'no run');
  expect(await mesh.shell(`${wait} --wait 0`)).toMatchObject({
    code: 124,
    output: expect.stringContaining('is running since'),
  });
  expect(await mesh.shell(cancel)).toMatchObject({ code: 0 });
  expect(await mesh.shell(wait)).toMatchObject({ code: 69, output: expect.stringContaining('cancelled') });
});

it('an MCP model sees the state of its question, and cancels it', async () => {
  const [, pat] = await all('oda', 'pat');
  const { call } = await application('oda');
  const { id, ...first } = await call('ask', { to: 'pat', text: 'well?', wait_seconds: 0 });
  expect(first).toMatchObject({ outcome: 'waiting', state: 'queued', note: expect.stringContaining('no reader') });
  await pat.take({ waitMs: 60_000 });
  await until(async () => (await call('ask', { id, wait_seconds: 0 })).since, 'it does not run');
  expect(await call('cancel', { to: 'pat', id })).toMatchObject({ cancelled: true, state: 'gone' });
  expect(await call('ask', { id })).toMatchObject({ outcome: 'gone', state: 'gone' });
});

it.each([
  ['a reply', () => 'just now', 0],
  ['a notice', () => undefined, 'ask.unanswered'],
])('%s that meets the deadline of cotal ask is its one outcome', async (_, handler, outcome) => {
  const [from, to] = [`hasty${`${outcome}`.length}`, `punctual${`${outcome}`.length}`];
  const [asker, recipient] = await all(from, to);
  const prototype = Object.getPrototypeOf(asker);
  const { job } = prototype;
  // The command looks at the job after its wait has ended.
  const look = vi.spyOn(prototype, 'job').mockImplementation(async function (request) {
    await recipient.work(handler, { limit: 1 });
    return job.call(this, request);
  });
  onTestFinished(() => look.mockRestore());
  const asking = cotalInProcess(['ask', '--root', mesh.ws.root, '--to', to, '--as', from, '--wait', '0', 'well?']);
  expect(await asking.catch(({ code }) => code)).toBe(outcome);
  await until(async () => (await asker.pendingCount()).pending === 0, 'the outcome is not confirmed');
});

it('the jobs of an agent with capitals in its name are listed, however the name is typed', async () => {
  const [sender] = await all('Dispatcher', 'CodeReviewer');
  await sender.post({ to: 'CodeReviewer', id: 'capitals', text: 'review' });
  for (const line of ['job --limit 256', 'job --to CodeReviewer', 'job --to codereviewer']) {
    const list = async () => (await cotal(line)).output;
    await until(
      async () => /id capitals +of local.Dispatcher +to codereviewer +queued/.test(await list()),
      list,
      30_000,
    );
  }
});

it('a job whose number is another job’s id is named on stderr, with a command that cancels it', async () => {
  const [sender] = await all('numberer', 'numbered', 'namesake');
  const job = { to: 'numbered', id: 'first' };
  const { seq } = await sender.post({ ...job, text: 'never' });
  const other = { to: 'namesake', id: `#${seq}` };
  await sender.post({ ...other, text: 'other' });
  worker('numbered');
  await becomes(sender, job, 'running');
  const { code, stdout, stderr } = await mesh.ws.run(['job', other.id]);
  expect([code, stdout.includes('namesake'), stdout.includes('numbered')]).toEqual([0, true, false]);
  expect(stderr).toContain(`#${seq} is also the number of a job of numbered (id first, running)`);
  expect((await mesh.shell(/to cancel it: (.*)/.exec(stderr)[1])).code).toBe(0);
  expect([(await sender.job(job)).why, (await sender.job(other)).state]).toEqual(['cancelled', 'queued']);
});
