/** What the sender of a direct post sees of a running job: its handler's progress, and its wait for the next run. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { inspect as print } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { NotNowError, textOf } from '../../../src/client/client.ts';
import { joinDurably } from '../../support/agents.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { applicationsOf } from '../../support/mcp.ts';
import { offices } from '../../support/office.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const SECRET = 'confidential note';
const meshJournal = new TestJournal();
/** Only one test looks: printing every step is slow. */
let isInspecting = false;
let inspected = 0;
const leaks = [];
function inspect({ event, snapshot }) {
  if (!isInspecting) return;
  inspected++;
  const shown = print([event, snapshot?.context], { depth: 4 });
  if (shown.includes(SECRET)) leaks.push(shown);
}
const { office, connect, cotal, mesh } = offices({ journal: meshJournal, inspect });
const DAY_MS = 86_400_000;

/** A handler whose runs the test drives: each is in `runs`, with `finish`. */
function driven() {
  const runs = [];
  const handler = (job) =>
    new Promise((finish, fail) => {
      runs.push({ ...job, finish, fail });
      job.signal.addEventListener('abort', () => finish());
    });
  return { runs, handler, run: (at: number) => until(() => runs[at], `run ${at}`) };
}

it('the sender sees the latest note, and neither another agent, a log, the inspector nor the store has it', async () => {
  isInspecting = true;
  onTestFinished(() => {
    isInspecting = false;
  });
  const { to, boss, clerk, journal, seen } = await office({ inspect });
  const { handler, run } = driven();
  void clerk.work(handler);
  const notes = [];
  const asking = boss.ask({ to, id: 'job', text: 'go' }, { onProgress: (text) => notes.push(text) });
  const { progress, finish } = await run(0);
  progress('overtaken');
  progress(`${SECRET} 1`);
  await until(() => notes.length === 1, 'the first note');
  progress(`${SECRET} 2`);
  await until(() => notes.length === 2, 'the second note');
  expect(await boss.job({ to, id: 'job' })).toMatchObject({ state: 'running', progress: `${SECRET} 2` });
  const other = await (await connect('other')).job({ to, id: 'job' });
  expect([other.state, other.progress]).toEqual(['gone', undefined]);

  progress('');
  await seen('job', (job) => job.state === 'running' && job.progress === undefined);
  finish('stored answer');
  expect(textOf(await asking)).toBe('stored answer');
  expect(notes).toEqual([`${SECRET} 1`, `${SECRET} 2`]);
  expect(JSON.stringify([journal.told, meshJournal.told])).not.toContain(SECRET);
  expect([inspected > 0, leaks]).toEqual([true, []]);
  const filesWith = (text: string) =>
    execFileSync('sh', ['-c', 'grep -rlF "$0" . || true', text], { cwd: mesh().root });
  await until(() => filesWith('stored answer').length > 0, 'the search finds what is stored');
  expect(String(filesWith(SECRET))).toBe('');
});

it('a note is cut to 256 characters, and a bad one is ignored with a warning', async () => {
  const { to, boss, clerk, journal, seen } = await office();
  const { handler, run } = driven();
  void clerk.work(handler);
  await boss.post({ to, id: 'job', text: 'go' });
  const { progress } = await run(0);
  progress(`a${'😀'.repeat(500_000)}`);
  for (const bad of [undefined, 7, { toString: null }]) progress(bad);
  expect((await seen('job', (job) => job.progress)).progress).toBe(`a${'😀'.repeat(255)}`);
  expect(journal.lines().filter((line) => line.includes('ignores'))).toEqual([
    '! client: progress() ignores a note that is no string',
  ]);
});

it('the operator sees the note of a channel’s post, and its sender does not', async () => {
  const { from, to, boss, clerk, journal } = await office();
  const { handler, run } = driven();
  await joinDurably(clerk, 'team.notes');
  void clerk.work(handler);
  await boss.post({ channel: 'team.notes', id: 'notes', text: 'go' });
  const { progress, seq } = await run(0);
  progress(SECRET);
  const shown = async (...words: string[]) => (await cotal(words).ended).stdout;
  await until(async () => (await shown('pending', to)).includes(SECRET), 'pending shows no note');
  expect(await shown('job', `#${seq}`)).toContain(SECRET);
  expect(JSON.stringify(await boss.job({ to, id: 'notes' }))).not.toContain(SECRET);
  const asSender = await cotal(['job', 'notes', '--to', to, '--as', from]).ended;
  expect(asSender.stdout).toContain('notes');
  expect(asSender.stdout + asSender.stderr).not.toContain(SECRET);
  expect((await cotal(['job', 'notes']).ended).stderr).toContain(`cotal pending --post ${seq}`);
  expect(journal.lines().filter((line) => line.includes('ignores'))).toEqual([]);
});

it('the notes of 256 jobs, which are too large for one report, all arrive', async () => {
  const { to, boss, clerk } = await office();
  const noteOf = (id: string) => id.padEnd(256, '\u0001');
  const handler = ({ message, progress, signal }) => {
    progress(noteOf(message.id));
    return once(signal, 'abort');
  };
  void clerk.work(handler, { concurrency: 256 });
  const ids = Array.from({ length: 256 }, (_, n) => `job ${n}`);
  await Promise.all(ids.map((id) => boss.post({ to, id, text: 'go' })));
  const shownNote = (id: string) =>
    until(async () => (await boss.job({ to, id })).progress, `no note of ${id}`, 120_000);
  await shownNote(ids.at(-1));
  expect(await Promise.all(ids.map(shownNote))).toEqual(ids.map(noteOf));
});

it('cotal job shows a note, and cotal ask prints it on stderr, except inside a run', async () => {
  const { from, to, clerk } = await office();
  const { handler, run } = driven();
  void clerk.work(handler);
  const words = ['ask', '--to', to, 'go', '--as', from, '--id', 'job'];
  const inRun = cotal(words, { COTAL_ID: 'outer' });
  const { progress, finish } = await run(0);
  const asking = cotal(words);
  for (const step of [1, 2]) {
    progress(`step ${step}\n\x1b[31mof 2`);
    await until(
      () => asking.stderr.includes(`• ${to}: step ${step} of 2\n`),
      () => asking.stderr,
    );
  }
  const { stdout } = await cotal(['job', 'job', '--to', to, '--as', from]).ended;
  expect(stdout).toMatch(/: running since .*; "step 2\\n\\u001b\[31mof 2"\n$/);
  finish('done');
  expect((await asking.ended).stdout).toBe('done\n');
  expect((await inRun.ended).stdout).toBe('done\n');
  expect(inRun.stderr).not.toContain('step');
});

it('a wait that ends first names the note, except inside a run and through MCP', async () => {
  const { from, to, boss, clerk, seen } = await office();
  const { handler, run } = driven();
  void clerk.work(handler);
  await boss.post({ to, id: 'job', text: 'go' });
  (await run(0)).progress(SECRET);
  await seen('job', (job) => job.progress);
  const words = ['ask', '--to', to, '--as', from, '--id', 'job', '--wait', '1s'];
  const { call } = await applicationsOf({ ws: mesh() }).application(from);
  const [outside, inRun, answer] = await Promise.all([
    cotal(words).ended,
    cotal(words, { COTAL_ID: 'outer' }).ended,
    call('ask', { to, id: 'job', text: 'go', wait_seconds: 1 }),
  ]);
  expect(outside.stderr).toContain(` s); "${SECRET}"\n`);
  for (const text of [inRun.stderr, JSON.stringify(answer)]) {
    expect(text).toContain('is running since');
    expect.soft(text).not.toContain(SECRET);
  }
});

it('a callback onProgress that throws ends the question, and not the job', async () => {
  const { to, boss, clerk } = await office();
  const { handler, run } = driven();
  void clerk.work(handler);
  const asking = boss.ask({ to, id: 'job', text: 'go' }, { onProgress: () => Promise.reject(new Error('mine')) });
  (await run(0)).progress('half');
  await expect(asking).rejects.toThrow('mine');
  expect((await boss.job({ to, id: 'job' })).state).toBe('running');
});

it('a job that waits keeps its slot and its note, and its sender sees the next run but not the reason', async () => {
  const { from, to, boss, clerk, journal, seen } = await office();
  const { handler, run, runs } = driven();
  void clerk.work(handler);
  for (const id of ['first', 'second']) await boss.post({ to, id, text: 'go' });
  const { progress, fail, seq } = await run(0);
  progress('half');
  fail(new NotNowError('rate limit', { delayMs: 3_600_000, cause: new Error('HTTP 429') }));
  const job = await seen('first', ({ nextRunAt }) => nextRunAt);
  expect(job).toMatchObject({ state: 'running', progress: 'half' });
  expect(Math.round((job.nextRunAt - Date.now()) / 600_000)).toBe(6);
  expect(JSON.stringify(job)).not.toContain('rate limit');
  expect(journal.lines()).toContain(
    `! client: to.${to} #${seq} is put off (rate limit: HTTP 429); next run in 3600000 ms`,
  );
  const { stdout } = await cotal(['job', 'first', '--to', to, '--as', from]).ended;
  expect(stdout).toMatch(/: running since .*; next run in 3\d{3} s; "half"\n$/);
  const list = await cotal(['job', '--to', to]).ended;
  expect(list.stdout).toMatch(/first .* running .*waits for its next run until \S+ \(3\d{3} s\)/);
  expect(runs).toHaveLength(1);

  await boss.cancel({ to, id: 'first' });
  expect((await run(1)).message.id).toBe('second');
});

it('a new run begins without the note and the wait of the run before, whose late note is dropped', async () => {
  const { to, boss, clerk, seen } = await office();
  const { handler, run } = driven();
  void clerk.work(handler);
  await boss.post({ to, id: 'job', text: 'go' });
  const first = await run(0);
  first.progress('old');
  await seen('job', (job) => job.progress === 'old');
  first.fail(new NotNowError('wait', { delayMs: 1_000 }));
  expect((await run(1)).attempt).toBe(1);
  first.progress('late');
  await seen('job', (job) => job.state === 'running' && job.progress === undefined && job.nextRunAt === undefined);
});

it('delayMs is at least backoffMs and at most a day, and without a number the back-off applies', async () => {
  const { to, boss, clerk, journal } = await office();
  const given = [50, 0, -5, Number.NaN, '35', undefined, 30.5, Number.POSITIVE_INFINITY];
  const waits = [];
  const handler = () => {
    throw new NotNowError('later', { delayMs: given[waits.length] });
  };
  void clerk.work(handler, { backoffMs: 4, onOutcome: ({ waitMs }) => waits.push(waitMs) });
  await boss.post({ to, text: 'go' });
  await until(() => waits.length === given.length, 'all waits');
  expect(waits).toEqual([50, 4, 4, 32, 64, 128, 31, DAY_MS]);
  expect(journal.lines().filter((line) => line.includes('ignores'))).toEqual([
    '! client: NotNowError ignores a delayMs that is no number; the back-off applies',
  ]);
});

it('a handler that is put off again and again does not flood the log', async () => {
  const { to, boss, clerk, journal } = await office();
  let runs = 0;
  const handler = () => {
    if (++runs <= 40) throw new NotNowError('later', { delayMs: 0 });
  };
  await boss.post({ to, text: 'go' });
  await clerk.work(handler, { backoffMs: 1, limit: 1 });
  expect([runs, journal.count('client.work-deferred')]).toEqual([41, 10]);
});
