/** A request that passes through several agents is one piece of work. All workers have the default options. */
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { NotNowError, ParkNowError, textOf } from '../../../src/client/client.ts';
import { joinDurably } from '../../support/agents.ts';
import { expireDeliveries } from '../../support/redelivery.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, endless, hasOutcome, hasParked, hasPending, passTo, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();
const mesh = new RunningMesh();
const { ws } = mesh;
const { team, tree, startWorker } = teamsOn(mesh);

it('a request that is cancelled while its planner is being deployed ends the runs below it, and starts none', async () => {
  const [user, planner, expert, third, late] = await team('user', 'planner', 'expert', 'third', 'late');
  const reasons = [];
  third.serve(endless(reasons));
  const stopExpert = expert.serve(passTo(third));
  const stopPlanner = planner.serve((job) => Promise.all([passTo(expert)(job), passTo(late)(job)]).then(String));
  await user.post({ to: planner.name, id: 'deployed', text: 'plan' });
  await until(() => third.runs.length === 1, 'the third agent has not begun');
  await hasPending(late, 1);
  await Promise.all([stopPlanner(), stopExpert()]);
  await expect.poll(async () => (await tree('deployed')).text, { timeout: 30_000 }).toMatch(/third\d+ .*: running/);

  await user.cancel({ to: planner.name, id: 'deployed' });
  await hasOutcome(third, 'withdrawn');
  expect(reasons).toEqual(['work.withdrawn']);
  await hasPending(expert, 0);
  expect((await tree('deployed')).text).toMatch(/late\d+ .*: queued.*an orphan/);
  late.serve(echo);
  await user.ask({ to: late.name, text: 'behind it' });
  expect(late.runs).toEqual(['behind it']);
});

it('a cancel ends a waiting parent by its signal, not as a failure', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  const errors = [];
  expert.serve(endless([]));
  planner.serve((job) => passTo(expert)(job).catch(({ code }) => void errors.push(code)));
  await user.post({ to: planner.name, id: 'ended', text: 'plan' });
  await until(() => expert.runs.length === 1, 'the expert has not begun');
  await user.cancel({ to: planner.name, id: 'ended' });
  await Promise.all([hasOutcome(planner, 'withdrawn'), hasOutcome(expert, 'withdrawn')]);
  expect([errors, planner.outcomes]).toEqual([['work.withdrawn'], ['withdrawn']]);
});

it('a planner that was killed pays for no question twice, and a reworded one never gets an old answer', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  expert.serve(echo);
  const ask = `cotal ask --child --to ${expert.name} --as ${planner.name}`;
  const first = startWorker(planner.name, `${ask} world; ${ask} Europe; echo asked >&2; sleep 600`);
  const answer = user.ask({ to: planner.name, text: 'plan' });
  await ws.said(first, 'asked\n', 120_000);
  first.kill('SIGKILL');
  await first.ended;
  await expireDeliveries({ root: ws.root, url: mesh.url }, planner.member);
  startWorker(planner.name, `${ask} world; ${ask} Asia; ${ask} world --id again`);
  expect(textOf(await answer)).toBe('re world\nre Asia\nre world\n');
  expect(expert.runs).toEqual(['world', 'Europe', 'Asia', 'world']);
}, 300_000);

it('equal questions of one run are separate children, and a repeated run finds each of them', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  expert.serve(() => `opinion ${expert.runs.length}`);
  planner.serve(async ({ ask, attempt }) => {
    const opinions = await Promise.all([1, 2].map(() => ask({ to: expert.name, text: 'well?' })));
    if (attempt === 1) throw new Error('the planner fails');
    return opinions.map(textOf).sort().join();
  });
  expect(textOf(await user.ask({ to: planner.name, text: 'plan' }))).toBe('opinion 1,opinion 2');
  expect(textOf(await user.ask({ to: planner.name, text: 'plan' }))).toBe('opinion 3,opinion 4');
});

it('a specialist that needs longer than three waits of a plain question does not get its planner parked', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  const realTimeout = setTimeout;
  const hurried = vi
    .spyOn(globalThis, 'setTimeout')
    .mockImplementation((work, ms, ...rest) => realTimeout(work, ms === 300_000 ? 100 : ms, ...rest));
  onTestFinished(() => hurried.mockRestore());
  planner.serve(passTo(expert));
  const answer = user.ask({ to: planner.name, text: 'slow' }, { waitMs: 120_000 });
  await hasPending(expert, 1);
  for (let wait = 0; wait < 4; wait++) {
    await expect(user.ask({ to: expert.name, id: 'plain', text: 'plain' })).rejects.toMatchObject({
      code: 'ask.timeout',
    });
  }
  expert.serve(echo);
  expect(textOf(await answer)).toBe('re slow');
  expect(planner.runs).toEqual(['slow']);
});

it.each([1, 20])('two workers with %i slots that delegate to each other run once each', async (concurrency) => {
  const [user, ping, pong] = await team('user', 'ping', 'pong');
  ping.serve(passTo(pong), { concurrency });
  pong.serve(passTo(ping), { concurrency });
  await expect(user.ask({ to: ping.name, text: 'you do it' })).rejects.toMatchObject({ facts: { outcome: 'parked' } });
  expect((await hasParked(pong)).reason).toContain(`has come through ${ping.name} → ${pong.name}`);
  expect([ping.runs, pong.runs]).toEqual([['you do it'], ['you do it']]);
});

it('a chain ends at the depth 16, and a cancel at its top reaches its bottom', async () => {
  const [user, ...chain] = await team('user', ...Array.from({ length: 18 }, (_, depth) => `level${depth}_`));
  const [codes, reasons] = [[], []];
  const stops = chain.slice(0, 16).map((agent, depth) => agent.serve(passTo(chain[depth + 1])));
  chain[16].serve((job) => passTo(chain[17])(job).catch(({ code }) => codes.push(code) && endless(reasons)(job)));
  await user.post({ to: chain[0].name, id: 'deep', text: 'down' });
  await until(() => codes.length > 0, 'the chain has no end', 120_000);
  expect(codes).toEqual(['child.depth']);
  await Promise.all(stops.map((stop) => stop()));
  expect((await tree('deep')).text.trim().split('\n')).toHaveLength(17);
  await user.cancel({ to: chain[0].name, id: 'deep' });
  await hasOutcome(chain[16], 'withdrawn');
}, 300_000);

it('one command shows where a request waits', async () => {
  const [user, planner, quick, busy, slow] = await team('user', 'planner', 'quick', 'busy', 'slow');
  for (const text of ['one', 'two']) await user.post({ to: slow.name, text });
  quick.serve(echo);
  busy.serve(passTo(slow));
  planner.serve((job) => passTo(quick)(job).then(() => passTo(busy)(job)));
  await user.post({ to: planner.name, id: 'where is it?', text: 'plan' });
  await hasPending(slow, 3);
  const n = user.name.slice('user'.length);
  const expected = [
    `planner${n} (id "where is it?" of local.user${n}, N s old): running since TIME (N s)`,
    `├─ quick${n} (id CHILD, N s old): answered "re plan"`,
    `└─ busy${n} (id CHILD, N s old): running since TIME (N s)`,
    `   └─ slow${n} (id CHILD, N s old): queued; no reader is connected; its agent has 3 pending`,
    '',
  ].join('\n');
  await expect.poll(() => tree('where is it?'), { timeout: 30_000 }).toEqual({ code: 0, text: expected });
  const lines = (await ws.run(['job', 'where is it?', '--json'])).stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(lines.map(({ depth }) => depth)).toEqual([0, 1, 1, 2]);
  expect(lines[3]).toMatchObject({
    parent: lines[2].id,
    request: 'where is it?',
    state: 'queued',
    backlog: 3,
    readers: 0,
  });
  expect((await tree('where is it?', '--to', planner.name)).text).toBe(
    `id "where is it?" of local.user${n} to planner${n}: running since TIME (N s)\n`,
  );
});

it('one command retries a parked request from the bottom up, and its asker gets the answer with the same id', async () => {
  const [user, planner, expert, third] = await team('user', 'planner', 'expert', 'third');
  planner.serve(passTo(expert));
  expert.serve(passTo(third));
  third.serve((job) => (third.runs.length === 1 ? Promise.reject(new ParkNowError('no \x1b[31mkey')) : echo(job)));
  const question = { to: planner.name, id: 'stuck', text: 'plan' };
  await expect(user.ask(question)).rejects.toMatchObject({ facts: { outcome: 'parked' } });
  await Promise.all([planner, expert, third].map(hasParked));
  await hasPending(planner, 0);
  expect((await tree('stuck')).text).toMatch(
    /^planner.*: parked: .*\n└─ expert.*: parked: .*\n {3}└─ third.*: parked: no key\n$/,
  );
  expect((await ws.run(['parked', '--as', third.name])).stdout).toMatch(
    /id child-\w+, for the request with id stuck\n/,
  );

  const retried = await tree('stuck', '--retry');
  expect(retried).toMatchObject({
    code: 0,
    text: expect.stringMatching(/third.* again\n.*expert.* again\n.*planner.* again\n$/),
  });
  expect(textOf(await user.ask(question))).toBe('re plan');
  expect([planner, expert, third].map(({ runs }) => runs.length)).toEqual([2, 2, 2]);
  expect((await tree('stuck', '--retry')).code).toBe(1);
});

it('all jobs with an id are shown, and only those of one sender are changed', async () => {
  const [ann, ben, clerk] = await team('ann', 'ben', 'clerk');
  for (const sender of [ann, ben]) await sender.post({ to: clerk.name, id: 'twice', text: 'file' });
  await hasPending(clerk, 2);
  expect((await tree('twice')).text).toMatch(/^clerk.* of local.ann.*: queued.*\nclerk.* of local.ben.*: queued.*\n$/);
  expect((await tree('twice', '--cancel')).code).toBe(64);
  expect((await tree('twice', '--as', ben.name, '--cancel')).code).toBe(0);
  expect((await tree('twice')).text).toMatch(/ann.*: queued.*\n.*ben.*: gone: it was cancelled\n$/);
  expect((await tree('never sent')).code).toBe(1);

  const file = `${ws.root}/ann.creds`;
  await ws.run(['agent', 'export', ann.name, '--out', file]);
  expect(await ws.run(['job', 'twice', '--as', file])).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('--to'),
  });
});

it('a parked child of a finished parent is marked as an orphan, and a retry drops it', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  expert.serve(() => Promise.reject(new ParkNowError('no')));
  planner.serve((job) => passTo(expert)(job).catch(({ code, facts }) => `${code} ${facts.outcome}`));
  expect(textOf(await user.ask({ to: planner.name, text: 'plan' }))).toBe('ask.unanswered parked');
  await until(async () => (await hasParked(expert)).orphan, 'it is no orphan');
  expect((await ws.run(['parked', '--as', expert.name])).stdout).toContain('an orphan');
  await expert.close();
  expect((await ws.run(['parked', '--as', expert.name, '--retry', 'all'])).stdout).toContain(
    'was an orphan, and is dropped',
  );
  expect((await ws.run(['parked', '--as', expert.name])).stdout).toBe('no posts are parked\n');
  expect((await ws.run(['pending', expert.name, '--json'])).json()).toMatchObject({ pending: 0 });
});

it('a child outlasts the parking of its parent, but not the end of a run that has succeeded without it', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  const waits = [];
  planner.serve(async ({ ask }) => {
    await new Promise((onAsked) => waits.push(ask({ to: expert.name, text: 'slow' }, { onAsked })));
    if (planner.runs.length === 1) throw new ParkNowError('later');
  });
  await user.post({ to: planner.name, text: 'plan' });
  const { key } = await hasParked(planner);
  await expect(waits[0]).rejects.toMatchObject({ code: 'child.run-over' });
  expert.serve(endless([]));
  await until(() => expert.runs.length === 1, 'the child of a parked job is not run');
  await planner.retryParked(key);
  await hasOutcome(expert, 'withdrawn');
  expect([planner.outcomes, expert.runs]).toEqual([['parked', 'confirmed'], ['slow']]);
});

it.each(['purged', 'cancelled', 'dropped'])('a later run asks anew for a child that was %s', async (fate) => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  const stop = planner.serve(passTo(expert));
  const answer = user.ask({ to: planner.name, text: 'plan' });
  await hasPending(expert, 1);
  await stop();
  const [{ msg }] = (await expert.peek()).items;
  if (fate === 'cancelled') await planner.cancel({ to: expert.name, id: msg.id });
  if (fate === 'purged') expect((await ws.run(['purge', '--channel', `to.${expert.name}`, '--yes'])).code).toBe(0);
  if (fate === 'dropped') {
    await expert.work(() => Promise.reject(new ParkNowError('no')), { limit: 1 });
    await expert.dropParked((await hasParked(expert)).key);
  }
  expert.serve(echo);
  planner.serve((job) =>
    passTo(expert)(job).then((text) => (planner.runs.length < 3 ? Promise.reject(new NotNowError()) : text)),
  );
  expect(textOf(await answer)).toBe('re plan');
  expect([expert.runs, planner.outcomes.includes('failed')]).toEqual([['plan'], false]);
});

it('two senders with one context id do not meet in one session of a child', async () => {
  const [ann, ben, planner, expert] = await team('ann', 'ben', 'planner', 'expert');
  expert.serve(({ message }) => message.contextId ?? 'none');
  planner.serve(async ({ message, ask }) => {
    const own = textOf(message) === 'own' && { contextId: 'shared' };
    return textOf(await ask({ to: expert.name, text: 'who?', ...own }));
  });
  const contextOf = async (sender, more) => textOf(await sender.ask({ to: planner.name, text: 'plan', ...more }));
  const first = await contextOf(ann, { contextId: 'chat' });
  expect(await contextOf(ann, { contextId: 'chat' })).toBe(first);
  expect(await contextOf(ann, { contextId: 'other' })).not.toBe(first);
  expect(await contextOf(ben, { contextId: 'chat' })).not.toBe(first);
  expect(await contextOf(ben, {})).toBe('none');
  expect(await contextOf(ben, { text: 'own', contextId: 'chat' })).toBe('shared');
});

it('each member that works on a post of a channel has children of its own', async () => {
  const [user, one, two, expert] = await team('user', 'one', 'two', 'expert');
  const id = 'a long id '.repeat(20);
  for (const member of [one, two]) await joinDurably(member, 'team.tasks');
  const stops = [one, two].map((member) => member.serve(passTo(expert)));
  await user.post({ channel: 'team.tasks', id, text: 'plan' });
  await hasPending(expert, 2);
  await Promise.all(stops.map((stop) => stop()));
  expect((await tree(id)).text).toMatch(/^((one|two).*: queued.*\n└─ expert.*: queued.*\n){2}$/);
  await one.leave('team.tasks');
  expert.serve(({ message }) => message.from.id);
  await hasPending(expert, 0);
  await until(() => expert.outcomes.length >= 2, 'the worker has not told both outcomes');
  expect(expert.outcomes.toSorted()).toEqual(['confirmed', 'withdrawn']);
  expect((await two.peek()).items.map(({ msg }) => textOf(msg))).toContain(two.principal);
});

it('job.ask refuses what it cannot use, and sends nothing', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  const to = expert.name;
  const calls = [
    [{ to: `@${planner.name.toUpperCase()}`, text: 'me' }],
    [{ to, text: 'a', id: 7 }],
    [{ to, text: 'a', data: 1 }],
    [{ channel: 'team.a', text: 'a' }],
    [{ to, text: 'a' }, { from: to }],
    [{ to }],
    [{ to: 'nobody', text: 'a' }],
    [{ to, text: 'a' }, { signal: AbortSignal.abort({ code: 'mine' }) }],
  ];
  planner.serve(async ({ ask }) =>
    (await Promise.all(calls.map((call) => ask(...call).catch(({ code }) => code)))).join(' '),
  );
  expect(textOf(await user.ask({ to: planner.name, text: 'plan' })).split(' ')).toEqual([
    'child.circle',
    'client.option',
    'client.unknown-option',
    'client.option',
    'client.unknown-option',
    'post.malformed',
    'direct.unknown',
    'mine',
  ]);
  expect((await expert.history(`to.${to}`)).items).toEqual([]);
});

it('cotal ask --child is refused outside a run and for another agent, and a parked child parks its script at once', async () => {
  const [user, planner, expert] = await team('user', 'planner', 'expert');
  const words = ['ask', '--child', '--to', expert.name, 'well?'];
  const outside = await ws.run([...words, '--as', planner.name]);
  expect(outside).toMatchObject({ code: 1, stderr: expect.stringContaining('no run of "cotal work"') });
  expect((await ws.run(['ask', '--child', 'team.a', 'well?', '--as', planner.name])).code).toBe(64);

  expert.serve(() => Promise.reject(new ParkNowError('no')));
  writeFileSync(`${ws.root}/other.log`, '');
  const ask = `cotal ${words.map((word) => `'${word}'`).join(' ')} --as`;
  const worker = startWorker(planner.name, `${ask} ${user.name} 2> other.log || true; ${ask} ${planner.name}`);
  const question = { to: planner.name, id: 'script', text: 'plan' };
  await expect(user.ask(question)).rejects.toMatchObject({ facts: { exitCode: 65 } });
  await hasPending(planner, 0);
  expect((await tree('script')).text).toMatch(/^planner.*: parked \(exit code 65\)\n/);
  expect(readFileSync(`${ws.root}/other.log`, 'utf8')).toContain(`the job is one of ${planner.principal}`);
  expect(worker.stderr()).not.toContain('attempt 2');
  expect(expert.runs).toEqual(['well?']);
}, 300_000);
