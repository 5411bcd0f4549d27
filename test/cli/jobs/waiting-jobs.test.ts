/** A job waits for a person without a slot, and goes on once that person has answered. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { ParkNowError, textOf } from '../../../src/client/client.ts';
import { processesOf, signalled } from '../../../src/connectors/work/session.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, hasOutcome, hasParked, hasPending, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';
import { answer, approvedBy, isWaiting, questionsOf, SUSPEND } from '../../support/waiting-jobs.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();
/** Without a periodic survey, only the answer itself can wake a job. */
const mesh = new RunningMesh([], { COTAL_DELIVERY_SURVEY_MS: '3600000' });
const { ws } = mesh;
const { team, tree, startWorker } = teamsOn(mesh);
const askOf = (release, { name }, text = 'ok?') =>
  `cotal ask --child --suspend --to ${name} "${text}" --as ${release.name}`;

async function sent(user, release, text = 'v1') {
  const job = { to: release.name, id: `${text}-of-${user.name}` };
  await user.post({ ...job, text });
  return job;
}

it('1,000 jobs wait at concurrency 1 while a later job runs, and an answer wakes only its own job', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  release.serve((job) => (textOf(job.message) === 'later' ? 'ran' : approvedBy(ann)(job)), { concurrency: 1 });
  const ids = Array.from({ length: 1_000 }, (_, n) => `v${n}`);
  await Promise.all(ids.map((id) => user.post({ to: release.name, id, text: id })));
  expect(textOf(await user.ask({ to: release.name, text: 'later' }))).toBe('ran');
  expect((await ws.run(['pending', release.name, '--json'])).json()).toMatchObject({ waitingJobs: 1_000 });

  expect(await release.parked({ limit: 1 })).toMatchObject({ items: [], more: false });
  const question = (await questionsOf(ann)).find((each) => textOf(each) === 'v7');
  await ann.reply(question, { text: 'yes' });
  expect(textOf(await user.ask({ to: release.name, id: 'v7' }))).toBe('v7: yes');
  expect(release.runs.length).toBe(1_002);
}, 300_000);

it('a script waits, --until-empty exits, and the command that "cotal job" prints lets a later worker finish', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  const job = await sent(user, release);
  const asking = user.ask(job);
  const script = `answer=$(${askOf(release, ann)}); echo "attempt $COTAL_ATTEMPT: $answer"`;
  const worker = startWorker(release.name, script, '--until-empty', '--attempts', '1');
  expect([(await worker.ended).code, worker.stderr()]).toEqual([
    0,
    expect.stringContaining(`it waits for ${ann.name}`),
  ]);

  const state = `waiting since TIME (N s); it runs again when ${ann.name} answers`;
  const command = `cotal post ANSWER --to ${release.name} --reply-to CHILD --as ${ann.name} --root ${ws.root}`;
  for (const words of [[job.id], [job.id, '--to', release.name]]) {
    const { text } = await tree(...words);
    expect(text).toContain(state);
    expect(text).toContain(`to answer: ${command}\n`);
  }
  expect((await tree('--to', release.name)).text).toMatch(
    /waiting .* since TIME.* it runs again when ann\d+ answers\n/,
  );
  await ws.run(['inbox', '--as', ann.name, '--confirm']);
  const [, printed] = /to answer: (.*)/.exec((await ws.run(['job', job.id])).stdout);
  expect(await ws.shell(printed.replace('ANSWER', 'yes'))).toMatchObject({ code: 0 });
  await until(async () => (await user.job(job)).state === 'queued', 'the job is not woken');
  expect((await startWorker(release.name, script, '--until-empty').ended).code).toBe(0);
  expect(textOf(await asking)).toBe('attempt 1: yes');
  expect(await questionsOf(ann)).toHaveLength(1);
});

it('an answer that comes before the job is set aside wakes it', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  release.serve(async (job) => {
    try {
      return await approvedBy(ann)(job);
    } catch (error) {
      // The worker sets the job aside only when this handler has ended.
      await answer(ann, 'yes');
      await hasPending(release, 2);
      throw error;
    }
  });
  expect(textOf(await user.ask({ to: release.name, text: 'v1' }, { waitMs: 30_000 }))).toBe('v1: yes');
  expect(release.outcomes.slice(0, 1)).toEqual(['suspended']);
});

it.each([
  ['that traps TERM', (ask) => `trap : TERM; answer=$(${ask}) || true`],
  ['that waits for it in the background', (ask) => `trap : TERM; ${ask} & wait || true`],
  ['whose inner script asks', (ask) => `trap : TERM; sh -c '${ask}; true' || true`],
])('a script %s does not go on without its answer', async (_, around) => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  const job = await sent(user, release);
  const script = `${around(askOf(release, ann))}; touch deployed-${release.name}`;
  await startWorker(release.name, script, '--until-empty').ended;
  expect((await user.job(job)).state).toBe('waiting');
  expect(existsSync(join(ws.root, `deployed-${release.name}`))).toBe(false);
});

/**
 * Has a job run a script as a shared server would: in the server's own Unix session, where only the script has the run's file in
 * its environment. That session is a new one, so every process in it was started by the test.
 */
async function besideServer(scriptOf, started = (_worker) => {}) {
  const [user, release, ann] = await team('user', 'release', 'ann');
  const file = (name) => join(ws.root, `${release.name}.${name}`);
  const server = `echo $$ > ${file('pid')}; COTAL_ASK_LOG=$1 sh ${file('script')} & exec sleep 300`;
  writeFileSync(file('script'), scriptOf(askOf(release, ann), `touch ${file('deployed')}`));
  writeFileSync(file('server'), server);
  const job = await sent(user, release);
  const worker = startWorker(release.name, `setsid env -u COTAL_ASK_LOG sh ${file('server')} "$COTAL_ASK_LOG" & wait`);
  started(worker);
  const session = await until(() => existsSync(file('pid')) && Number(readFileSync(file('pid'), 'utf8')), 'no server');
  const left = () => processesOf(session).map(({ pid }) => pid);
  onTestFinished(() => void (runs(session) && left().map((pid) => signalled(pid, 'SIGKILL'))));
  await hasPending(ann, 1);
  const isOver = async () => {
    await until(() => left().length <= 1, left, 60_000);
    expect([existsSync(file('deployed')), left()]).toEqual([false, [session]]);
  };
  return { user, job, isOver };
}

it.each([
  ['that asks directly', (ask, deploy) => `answer=$(${ask}); ${deploy}`],
  [
    'that asks twice at once through timeout',
    (ask, deploy) => `timeout 600 ${ask} --id 1 | cat | { cat; ${deploy}; } & timeout 600 ${ask} --id 1; ${deploy}`,
  ],
])(
  'a script in a session of its own %s ends with its run, and a server in that session survives',
  async (_, script) => {
    const { user, job, isOver } = await besideServer(script);
    await isWaiting(user, job);
    await isOver();
  },
);

it('a script in a session of its own ends although its worker has been killed', async () => {
  // The worker is gone before it can learn of the question, and so never removes the run's file.
  const kill = 'until [ -s worker.pid ]; do sleep 0.1; done; kill -KILL $(cat worker.pid); rm worker.pid';
  const { isOver } = await besideServer(
    (ask, deploy) => `${kill}; answer=$(${ask}); ${deploy}`,
    (worker) => writeFileSync(join(ws.root, 'worker.pid'), String(worker.pid)),
  );
  await isOver();
});

it('without /proc, a suspended call kills its own process group', async () => {
  // `timeout` makes a new group, which has only itself, the shell and the call.
  const { isOver } = await besideServer(
    (ask, deploy) => `COTAL_PROC=/nowhere exec timeout 600 sh -c '${ask}; ${deploy}'`,
  );
  await isOver();
});

it('a worker that cannot use its temporary folder confirms a job, and refuses only --suspend', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  // Root may write to every folder, but not below a file.
  const TMPDIR = join(ws.root, `${release.name}.file`);
  writeFileSync(TMPDIR, '');
  const job = await sent(user, release);
  const work = `cotal work --as ${release.name} --reply --until-empty -- sh -c '${askOf(release, ann)} || echo $?'`;
  expect(await ws.shell(`TMPDIR=${TMPDIR} ${work}`)).toMatchObject({ code: 0 });
  expect([textOf(await user.ask(job)), await questionsOf(ann)]).toEqual(['65', []]);
  await hasPending(release, 0);
});

it("a handler's call rejects, and its result is ignored", async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  const codes = [];
  release.serve((job) => approvedBy(ann)(job).catch(({ code }) => `${codes.push(code)} deployed`));
  const job = await sent(user, release);
  await isWaiting(user, job);
  await answer(ann, 'no');
  expect([textOf(await user.ask(job)), codes]).toEqual(['v1: no', ['work.suspended']]);
});

it.each(['handler', 'script'])(
  'a %s whose question changes twice is parked, and a retry asks the new one',
  async (kind) => {
    const [user, release, ann] = await team('user', 'release', 'ann');
    const file = join(ws.root, `text-${release.name}`);
    writeFileSync(file, 'first');
    const handler = (job) =>
      job.ask({ to: ann.name, text: readFileSync(file, 'utf8') }, SUSPEND).then(textOf, () => 'went on');
    if (kind === 'handler') release.serve(handler);
    else startWorker(release.name, `trap : TERM; ${askOf(release, ann, `$(cat ${file})`)} || echo went on`);
    const job = await sent(user, release);
    await isWaiting(user, job);
    writeFileSync(file, 'second');
    await answer(ann, 'yes');
    await until(async () => (await questionsOf(ann)).length === 2, 'the reworded question is not asked');
    await isWaiting(user, job);
    writeFileSync(file, 'third');
    await answer(ann, 'yes', 2);
    const { key, reason } = await hasParked(release);
    expect(reason).toContain(`asks ${ann.name} yet another question`);
    expect((await questionsOf(ann)).map(textOf)).toEqual(['first', 'second']);
    await release.retryParked(key);
    await isWaiting(user, job);
    await answer(ann, 'yes again', 3);
    expect(textOf(await user.ask(job))).toBe('yes again');
  },
);

it('parallel branches may ask the same agent in another order in each run, and each question is asked once', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  // In the third run, "c" is new, and comes after the first answer is fetched but before the second is.
  const orders = ['abc', 'bca', 'acb', 'cba'];
  release.serve(async ({ ask }) => {
    const answers = [];
    for (const text of orders[release.runs.length - 1]) answers.push(await ask({ to: ann.name, text }, SUSPEND));
    return answers.map(textOf).join();
  });
  const job = await sent(user, release);
  for (const count of [1, 2, 3]) {
    await until(
      () => release.outcomes.filter((each) => each !== 'confirmed').length === count,
      () => release.outcomes,
    );
    expect(release.outcomes).not.toContain('parked');
    await answer(ann, `yes ${count}`, count);
  }
  expect(textOf(await user.ask(job))).toBe('yes 3,yes 2,yes 1');
  expect((await questionsOf(ann)).map(textOf)).toEqual(['a', 'b', 'c']);
});

it('a woken job may ask another agent first, and the same agent beside or after the answer', async () => {
  const [user, release, ann, log] = await team('user', 'release', 'ann', 'log');
  log.serve(echo);
  release.serve(async ({ ask }) => {
    await ask({ to: log.name, text: `run ${release.runs.length}` });
    const beside = release.runs.length > 1 ? [ask({ to: ann.name, text: 'two' }, SUSPEND)] : [];
    const replies = await Promise.all([...beside, ask({ to: ann.name, text: 'one' }, SUSPEND)]);
    return [...replies, await ask({ to: ann.name, text: 'three' }, SUSPEND)].map(textOf).join();
  });
  const job = await sent(user, release);
  for (const count of [1, 2, 3]) {
    await until(
      () => release.outcomes.filter((each) => each === 'suspended').length === count,
      () => release.outcomes,
    );
    await answer(ann, `yes ${count}`, count);
  }
  expect(textOf(await user.ask(job))).toBe('yes 2,yes 1,yes 3');
});

it('a waiting job is no failure, is counted, and can be cancelled', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  release.serve((job) =>
    textOf(job.message) === 'bad' ? Promise.reject(new ParkNowError('bad')) : approvedBy(ann)(job),
  );
  const job = await sent(user, release);
  const asking = user.ask(job).catch(({ facts }) => facts.outcome);
  const { seq } = await isWaiting(user, job);
  expect(await ws.run(['doctor'])).toMatchObject({ code: 0 });
  expect((await ws.run(['pending'])).stdout).toMatch(new RegExp(`${release.name} +nothing pending.*; 1 job waiting`));
  expect((await ws.run(['pending', '--post', seq, '--json'])).json()).toMatchObject({ state: 'waiting' });
  for (const words of [[], ['--retry', 'all'], ['--drop', 'all']])
    expect((await ws.run(['parked', release.name, ...words])).stdout).toBe('no posts are parked\n');
  expect((await tree(job.id, '--retry')).code).toBe(1);

  // A parked post behind the waiting job is on the first page.
  await sent(user, release, 'bad');
  await hasOutcome(release, 'parked');
  expect(await release.parked({ limit: 1 })).toMatchObject({ items: [{ reason: 'bad' }], more: false });
  await ws.run(['parked', release.name, '--drop', 'all']);

  expect(await user.job(job)).toMatchObject({ state: 'waiting', waitsFor: { to: ann.name } });
  expect(await tree(job.id, '--cancel')).toMatchObject({ code: 0 });
  expect([await asking, release.runs]).toEqual(['gone', ['v1', 'bad']]);
  expect((await ws.run(['pending', release.name, '--json'])).json()).not.toHaveProperty('waitingJobs');
});

it.each(['parked', 'cancelled', 'silent'])('a child that is %s wakes its job', async (how) => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  release.serve((job) => approvedBy(ann)(job).catch(({ facts }) => facts.outcome));
  const job = await sent(user, release);
  const { waitsFor } = await isWaiting(user, job);
  if (how === 'cancelled') await release.cancel(waitsFor);
  ann.serve(() => ({ cancelled: 'yes', silent: '' })[how] ?? Promise.reject(new ParkNowError('no')));
  expect(textOf(await user.ask(job))).toBe({ parked: 'parked', cancelled: 'v1: yes', silent: 'no-reply' }[how]);
});

it.each(['in turn', 'with Promise.all', 'with &'])('two approvers answer %s, and each is asked once', async (how) => {
  const [user, release, ann, bob] = await team('user', 'release', 'ann', 'bob');
  const [one, two] = [approvedBy(ann), approvedBy(bob)];
  if (how === 'in turn') release.serve(async (job) => [await one(job), await two(job)].join('\n'));
  else if (how === 'with Promise.all')
    release.serve(async (job) => (await Promise.all([one(job), two(job)])).join('\n'));
  else {
    const asks = [ann, bob].map((each) => `${askOf(release, each)} > ${each.name} &`).join(' ');
    startWorker(release.name, `${asks} wait; sed 's/^/v1: /' ${ann.name} ${bob.name}`);
  }
  const job = await sent(user, release);
  await isWaiting(user, job);
  if (how === 'with Promise.all') await Promise.all([hasPending(ann, 1), hasPending(bob, 1)]);
  await Promise.all([answer(ann, 'yes'), answer(bob, 'no')]);
  expect(textOf(await user.ask(job)).trim()).toBe('v1: yes\nv1: no');
  expect([(await questionsOf(ann)).length, (await questionsOf(bob)).length]).toEqual([1, 1]);
});

it('a suspended job waits for a suspended job', async () => {
  const [user, train, release, ann] = await team('user', 'train', 'release', 'ann');
  train.serve(approvedBy(release));
  release.serve(approvedBy(ann));
  const job = await sent(user, train);
  await isWaiting(train, (await isWaiting(user, job)).waitsFor);
  expect((await tree(job.id)).text.match(/to answer: .*/g)).toEqual([expect.stringContaining(`--as ${ann.name}`)]);
  await answer(ann, 'yes');
  expect(textOf(await user.ask(job))).toBe('v1: v1: yes');
  expect([train.runs.length, release.runs.length]).toEqual([2, 2]);
});

it('a deadline beside suspend is refused, and so is a command that cannot reach its worker; nothing is sent', async () => {
  const [user, release, script, ann] = await team('user', 'release', 'script', 'ann');
  release.serve(({ ask }) => ask({ to: ann.name, text: 'ok?' }, { ...SUSPEND, waitMs: 5 }).catch(({ code }) => code));
  expect(textOf(await user.ask({ to: release.name, text: 'v1' }))).toBe('client.option');
  const ask = askOf(script, ann);
  startWorker(script.name, `${ask} --wait 5m || printf "$? "; COTAL_ASK_LOG=$PWD/nowhere ${ask} || echo $?`);
  expect(textOf(await user.ask({ to: script.name, text: 'v1' }))).toBe('64 65');
  expect(await questionsOf(ann)).toEqual([]);
});
