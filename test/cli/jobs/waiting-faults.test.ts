/** No wake of a waiting job is lost, whichever process dies, and the daemon finds what no post announces. */
import { globSync, readFileSync, rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { ParkNowError, textOf } from '../../../src/client/client.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, hasParked, hasPending, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';
import { answer, approvedBy, isWaiting, questionsOf, SUSPEND } from '../../support/waiting-jobs.ts';
import { runs } from '../../support/workstation.ts';

reuseProcess();
/** A successor waits for the lease of a killed daemon, so the lease is short. */
const mesh = new RunningMesh(['--http', '0'], {
  COTAL_DELIVERY_SURVEY_MS: '500',
  COTAL_DELIVERY_LEASE_TTL_MS: '8000',
  COTAL_DELIVERY_LEASE_RENEW_MS: '1000',
  COTAL_DELIVERY_LEASE_FENCE_MS: '7000',
});
const { ws } = mesh;
const { team, startWorker } = teamsOn(mesh);
async function succeed(...words) {
  const { code, stderr } = await ws.run(words);
  expect(code, stderr).toBe(0);
}
const up = () => succeed('up', '--detach', '--standby', '--port', new URL(mesh.url).port);

async function kill(...parts) {
  const pids = parts.map((part) => ws.recorded(part));
  for (const pid of pids) process.kill(pid, 'SIGKILL');
  await until(() => !pids.some(runs), 'it still runs');
}

/** A job that waits for ann. `finished` checks that it has ended with her answer, and how often she was asked. */
async function waiting({ serves = true } = {}) {
  const [user, release, ann] = await team('user', 'release', 'ann');
  const script = `echo "v1: $(cotal ask --child --suspend --to ${ann.name} v1 --as ${release.name})"`;
  const start = () => (serves ? release.serve(approvedBy(ann)) : startWorker(release.name, script));
  const worker = start();
  const job = { to: release.name, id: `v1-of-${user.name}` };
  await user.post({ ...job, text: 'v1' });
  await isWaiting(user, job);
  const [question] = await questionsOf(ann);
  const finished = async () => {
    expect(textOf(await user.ask(job, { waitMs: 90_000 }))).toBe('v1: yes');
    expect(await questionsOf(ann)).toHaveLength(1);
  };
  return { user, release, ann, job, question, worker, start, finished };
}

it('the gauge counts a waiting job, and the gauges of parked posts, on which an alert fires, do not', async () => {
  const { release, ann, finished } = await waiting();
  const url = /http:\/\/[\d.:]+/.exec(ws.log())[0];
  const metrics = await (await fetch(`${url}/metrics`)).text();
  expect(metrics).toContain(`plane3_agent_waiting_jobs{agent="${release.principal}"} 1\n`);
  expect(metrics.match(/^plane3_\w*parked_posts.*/gm)).toEqual(['plane3_parked_posts 0']);
  expect(metrics).toContain(`plane3_unattended_job_age_seconds{agent="${ann.principal}"}`);
  await answer(ann, 'yes');
  await finished();
});

it('the surveys do not read confirmed questions again, until the history has lost a post', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  release.serve(({ ask, message }) => ask({ to: ann.name, text: message.id.padEnd(100_000, '.') }, SUSPEND));
  const jobs = Array.from({ length: 10 }, (_, n) => ({ to: release.name, id: `large-${n}` }));
  for (const job of jobs) await user.post({ ...job, text: 'v1' });
  for (const job of jobs) await isWaiting(user, job);
  await succeed('inbox', '--as', ann.name, '--confirm');

  const url = /http:\/\/[\d.:]+/.exec(ws.log())[0];
  const steps = async () =>
    Number(/transitions_total{machine="reader"} (\d+)/.exec(await (await fetch(`${url}/metrics`)).text())[1]);
  const bytesRead = () => Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${ws.recorded('delivery')}/io`, 'utf8'))[1]);
  /** What the daemon reads during three surveys, each of which is two steps of the reader. */
  const surveyed = async () => {
    const [before, from] = [bytesRead(), await steps()];
    await until(async () => (await steps()) >= from + 6, 'no survey is made', 60_000);
    return bytesRead() - before;
  };
  await until(async () => (await surveyed()) < 300_000, 'every survey reads the questions', 60_000);

  await succeed('purge', '--sender', release.name, '--yes');
  await hasPending(ann, jobs.length);
  for (const job of jobs) await user.cancel(job);
});

it.each([
  ['handler', 'unread'],
  ['script', 'read'],
])(
  'a %s whose %s question has lost its recipient is parked at once, and a retry asks a new agent of that name',
  async (kind, how) => {
    const [user, release, ann] = await team('user', 'release', 'ann');
    if (kind === 'handler') release.serve(approvedBy(ann));
    else
      startWorker(
        release.name,
        `answer=$(cotal ask --child --suspend --to ${ann.name} v1 --as ${release.name}); echo "v1: $answer"`,
      );
    const job = { to: release.name, id: 'retired' };
    await user.post({ ...job, text: 'v1' });
    await isWaiting(user, job);
    if (how === 'read') await succeed('inbox', '--as', ann.name, '--confirm');
    await succeed('agent', 'retire', ann.name);
    const { key, reason } = await hasParked(release);
    expect(reason).toContain(kind === 'handler' ? `has asked ${ann.name}, who was retired` : 'exit code 65');
    expect(release.outcomes).not.toContain('failed');

    const successor = await mesh.connect(await addAgent(mesh.station, { name: ann.name, direct: true }));
    await release.retryParked(key);
    await answer(successor, 'yes');
    expect(textOf(await user.ask(job, { waitMs: 90_000 }))).toBe('v1: yes');
  },
);

it('a call that waits fails for good when its recipient is retired, but a new question to an unknown agent does not', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  const codeOf = (asking) => asking.catch(({ code }) => code);
  release.serve(async ({ ask }) =>
    [await codeOf(ask({ to: ann.name, text: 'ok?' })), await codeOf(ask({ to: 'nobody', text: 'ok?' }))].join(),
  );
  const asking = user.ask({ to: release.name, text: 'v1' });
  await hasPending(ann, 1);
  await succeed('agent', 'retire', ann.name);
  expect(textOf(await asking)).toBe('child.no-recipient,direct.unknown');
});

it('a purged question is asked anew, while the surveys leave a question alone that was merely read', async () => {
  const [read, purged] = [await waiting(), await waiting()];
  await succeed('inbox', '--as', read.ann.name, '--confirm');
  await succeed('purge', '--sender', purged.release.name, '--yes');
  await answer(purged.ann, 'yes');
  await purged.finished();
  expect((await questionsOf(purged.ann))[0].id).toBe(`${purged.question.id}-2`);
  expect(read.release.runs).toEqual(['v1']);
  await answer(read.ann, 'yes');
  await read.finished();
});

it('a waiting job below a cancelled one is removed without a run, and without a worker', async () => {
  const [user, train, release, ann] = await team('user', 'train', 'release', 'ann');
  train.serve(approvedBy(release));
  const stop = release.serve(approvedBy(ann));
  const job = { to: train.name, id: 'cancelled' };
  await user.post({ ...job, text: 'v1' });
  const { waitsFor } = await isWaiting(user, job);
  await isWaiting(train, waitsFor);
  await stop();
  await user.cancel(job);
  await until(async () => (await train.job(waitsFor)).why === 'cancelled', 'it still waits');
  await hasPending(release, 0);
  expect(release.runs).toEqual(['v1']);
});

it('an answer that comes while no daemon runs wakes the job, and a restart does not let a changed question through', async () => {
  const { ann, release, question, finished } = await waiting();
  const [user, fickle] = await team('user', 'fickle');
  const [bob] = await team('bob');
  const ask = (job) => job.ask({ to: bob.name, text: `run ${fickle.runs.length}` }, SUSPEND);
  const stop = fickle.serve(ask);
  const job = { to: fickle.name, id: 'fickle' };
  await user.post({ ...job, text: 'v1' });
  await isWaiting(user, job);
  await answer(bob, 'yes');
  await until(async () => (await questionsOf(bob)).length === 2, 'bob is not asked anew');
  await isWaiting(user, job);
  await stop();
  await answer(bob, 'yes', 2);
  await until(async () => (await user.job(job)).state === 'queued', 'the job is not woken');

  await succeed('down', 'delivery');
  await succeed('post', 'yes', '--to', release.name, '--reply-to', question.id, '--as', ann.name);
  await up();
  await finished();
  fickle.serve(ask);
  await hasParked(fickle);
  expect(await questionsOf(bob)).toHaveLength(2);
});

/**
 * Serves a job that is suspended for ann, but is set aside only after `letGo`, so that no daemon can wake it until then. The
 * worker waits for the handler to end.
 */
async function heldBack(id: string) {
  const [user, release, ann] = await team('user', 'release', 'ann');
  const [suspended, held] = [Promise.withResolvers(), Promise.withResolvers()];
  const hold = () => {
    suspended.resolve(undefined);
    return held.promise;
  };
  release.serve((job) => approvedBy(ann)(job).finally(hold), { graceMs: 120_000 });
  const job = { to: release.name, id };
  await user.post({ ...job, text: 'v1' });
  await suspended.promise;
  await hasPending(ann, 1);
  return { user, release, ann, job, letGo: () => held.resolve(undefined) };
}

async function dropQuestion(agent) {
  const stop = agent.serve(() => Promise.reject(new ParkNowError('not now')));
  await agent.dropParked((await hasParked(agent)).key);
  await stop();
}

it.each(['cancelled', 'dropped'])('a question that was %s under an earlier daemon is asked anew', async (how) => {
  const { user, release, ann, job, letGo } = await heldBack(how);
  if (how === 'cancelled') await release.cancel({ to: ann.name, id: (await questionsOf(ann))[0].id });
  else await dropQuestion(ann);
  // The writer goes in order, so it has passed the cancel or the notice once a later post is pending.
  await release.post({ to: user.name, text: 'later' });
  await hasPending(user, 1);
  await succeed('down', 'delivery');
  await up();
  letGo();
  await answer(ann, 'yes', 2);
  expect(textOf(await user.ask(job, { waitMs: 90_000 }))).toBe('v1: yes');
});

it('a dropped question is asked anew although its notice has left the history', async () => {
  const { user, release, ann, job, letGo } = await heldBack('no-notice');
  await dropQuestion(ann);
  await release.post({ to: user.name, text: 'later' });
  await hasPending(user, 1);
  await succeed('purge', '--sender', ann.name, '--yes');
  letGo();
  await until(async () => (await questionsOf(ann)).length === 2 || release.runs.length > 3, 'nothing happens');
  expect(release.runs.length).toBeLessThanOrEqual(3);
  await answer(ann, 'yes', 2);
  expect(textOf(await user.ask(job, { waitMs: 90_000 }))).toBe('v1: yes');
});

it('the job goes on after kill -9 of its worker, the daemon and the broker, answered before or after that', async () => {
  const [before, after] = [await waiting({ serves: false }), await waiting({ serves: false })];
  for (const { worker } of [before, after]) worker.kill('SIGKILL');
  await answer(before.ann, 'yes');
  await kill('delivery', 'broker');
  await up();
  await answer(after.ann, 'yes');
  for (const each of [before, after]) each.start();
  for (const each of [before, after]) await each.finished();
});

it('a standby that takes over wakes the job', async () => {
  const { ann, release, question, finished } = await waiting();
  const standby = ws.start(['deliver', '--standby']);
  onTestFinished(() => standby.kill('SIGKILL'));
  await ws.said(standby, 'standing by');
  await kill('delivery');
  await ann.post({ to: release.name, replyTo: question.id, text: 'yes' });
  await ws.said(standby, 'serving space');
  await finished();
  standby.kill('SIGTERM');
  await standby.ended;
  await up();
});

it('a restored backup has the waiting job, whose answer was given after the backup and is given again', async () => {
  const { ann, finished, user, job } = await waiting();
  const { restore } = await mesh.backUp();
  await answer(ann, 'yes');
  await finished();
  await restore();
  await isWaiting(user, job);
  await answer(ann, 'yes');
  await finished();
});

it('after the loss of CHAT, a run finds the reply, or the notice of no output, although its sequence is lower', async () => {
  const [user, release, ann, bob] = await team('user', 'release', 'ann', 'bob');
  release.serve(({ ask, message }) =>
    ask({ to: textOf(message), text: 'ok?' }, SUSPEND).then(textOf, ({ facts }) => facts?.outcome),
  );
  for (let n = 0; n < 20; n++) await user.post({ channel: 'team.filler', text: `filler ${n}` });
  const jobs = [ann, bob].map(({ name }) => ({ to: release.name, id: name }));
  for (const job of jobs) await user.post({ ...job, text: job.id });
  for (const job of jobs) await isWaiting(user, job);
  await succeed('down');
  rmSync(globSync(`${ws.root}/.cotal/broker/store/jetstream/*/streams/CHAT_main`)[0], { recursive: true });
  await up();
  ann.serve(echo);
  bob.serve(() => '');
  const replies = [];
  for await (const post of user.read({ follow: true, signal: AbortSignal.timeout(90_000) }))
    if (replies.push(textOf(post.message)) === 2) break;
  expect(replies.sort()).toEqual(['no-reply', 're ok?']);
  expect(release.runs).toHaveLength(4);
});

it('after the loss of CHAT, a question that was read but not answered is asked anew', async () => {
  const [user, release, ann] = await team('user', 'release', 'ann');
  release.serve(approvedBy(ann));
  for (let n = 0; n < 20; n++) await user.post({ channel: 'team.filler', text: `filler ${n}` });
  const job = { to: release.name, id: 'v1' };
  await user.post({ ...job, text: 'v1' });
  await isWaiting(user, job);
  await ann.confirmAddressed((await ann.addressed()).items);
  await hasPending(ann, 0);
  await succeed('down');
  rmSync(globSync(`${ws.root}/.cotal/broker/store/jetstream/*/streams/CHAT_main`)[0], { recursive: true });
  await up();
  // A reply that came before the second run has suspended would save the third.
  const hasSuspendedAgain = () => release.outcomes.filter((outcome) => outcome === 'suspended').length === 2;
  await until(hasSuspendedAgain, 'the job is not woken', 60_000);
  ann.serve(echo);
  const { posts } = await user.take({ limit: 1, waitMs: 60_000 });
  expect(posts.map(({ message }) => textOf(message))).toEqual(['v1: re v1']);
  expect([release.runs.length, ann.runs.length]).toEqual([3, 1]);
});
