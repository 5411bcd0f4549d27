/** `agent.work()`: what follows from a handler's result, its errors, its signal and each option. */
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { inspect } from 'node:util';
import { expect, it, onTestFinished, vi } from 'vitest';
import { connectAgent, NotNowError, ParkNowError, textOf } from '../../../src/client/client.ts';
import { Daemon } from '../../../src/client/daemon.ts';
import { addAgent, openWorkstation } from '../../../src/manager/embed.ts';
import { joinDurably, untilHandedOff } from '../../support/agents.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { flipBit } from '../../support/store-files.ts';
import { hasPending } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const echo = ({ message }) => textOf(message);
const never = () => new Promise(() => {});
let pairs = 0;

/** A boss who has sent these jobs, each with its text as its id, and a clerk to work on them. */
async function office(jobs: string[] = [], options = {}) {
  const to = `clerk${++pairs}`;
  const grant = { direct: true, read: ['team.>'], post: ['team.>'] };
  const boss = await mesh.connect(await addAgent(mesh.station, { name: `boss${pairs}`, ...grant }));
  const added = await addAgent(mesh.station, { name: to, ...grant });
  const journal = new TestJournal();
  const clerk = await mesh.connect(added, { journal, ...options });
  for (const id of jobs) await boss.post({ to, id, text: id });
  const outcomes = [];
  const stop = new AbortController();
  return {
    ...{ to, boss, clerk, added, outcomes, stop },
    work: (handler, more = {}) =>
      clerk.work(handler, { backoffMs: 1, signal: stop.signal, onOutcome: (each) => outcomes.push(each), ...more }),
    answer: (id: string) => boss.ask({ to, id, text: id }),
    fates: () => outcomes.map(({ id, outcome }) => `${id} ${outcome}`),
    logged: (name: string) => until(() => journal.told.find((each) => each.name === name), name),
  };
}

it('a returned text or parts are the reply, and nothing gives the notice no-reply', async () => {
  const parts = [{ kind: 'data', data: { sum: 3 } }];
  const silent = { nothing: undefined, empty: '', emptyText: { text: '' }, noParts: { parts: [] } };
  const results = { text: ' as it is\n', parts: { parts }, ...silent };
  const { work, answer, fates } = await office(Object.keys(results));
  await work(({ message }) => results[message.id], { limit: 6 });
  expect(fates()).toEqual(Object.keys(results).map((id) => `${id} confirmed`));
  expect(textOf(await answer('text'))).toBe(' as it is\n');
  expect((await answer('parts')).parts).toEqual(parts);
  for (const id of Object.keys(silent)) {
    await expect(answer(id)).rejects.toMatchObject({ facts: { outcome: 'no-reply' } });
  }
});

it('a result that cannot be posted parks its post after one run, and the worker goes on', async () => {
  const results = {
    number: 7,
    big: { parts: [{ kind: 'data', data: 1n }] },
    malformed: { parts: 'no' },
    large: 'x'.repeat(1_100_000),
  };
  const { work, outcomes } = await office(Object.keys(results));
  await work(({ message }) => results[message.id], { limit: 4 });
  expect(outcomes.map(({ outcome, reason }) => `${outcome}: ${reason}`)).toEqual([
    expect.stringMatching(/^parked: .*not this number/),
    expect.stringMatching(/^parked: .*parts.0.data cannot be written as JSON/),
    expect.stringMatching(/^parked: its reply cannot be posted.*parts/),
    expect.stringMatching(/^parked: its output exceeds/),
  ]);
});

it('a throw is a failed attempt, ParkNowError parks at once, and NotNowError counts no attempt', async () => {
  const errors = {
    broken: [Object.create(null), new Error('still broken')],
    hopeless: [new ParkNowError('no such file')],
    busy: [new NotNowError(), new NotNowError(), new NotNowError()],
  };
  const { work, answer, clerk, outcomes, logged } = await office(Object.keys(errors));
  const runs = [];
  const handler = ({ message, attempt }) => {
    const { id } = message;
    runs.push(`${id} ${attempt}`);
    message.id = 'changed by the handler';
    if (errors[id].length > 0) throw errors[id].shift();
    return 'at last';
  };
  await work(handler, { attempts: 2, limit: 3 });
  expect(runs).toEqual(['broken 1', 'broken 2', 'hopeless 1', 'busy 1', 'busy 1', 'busy 1', 'busy 1']);
  expect(outcomes.filter(({ outcome }) => outcome === 'deferred').map(({ waitMs }) => waitMs)).toEqual([1, 2, 4]);
  expect(outcomes[2].error).toBeInstanceOf(ParkNowError);
  expect(JSON.stringify(await clerk.parked())).toMatch(/still broken.*library-worker\.test.*no such file/);
  await expect(answer('broken')).rejects.toMatchObject({ facts: { outcome: 'parked' } });
  expect(textOf(await answer('busy'))).toBe('at last');
  await Promise.all(['client.work-failed', 'client.work-parked'].map(logged));
});

it('the worker pauses after three failed posts, and a stop ends the pause', async () => {
  const { work, fates, logged, stop } = await office(['a', 'b', 'c', 'd']);
  const working = work(() => Promise.reject('down'), { attempts: 1, pauseMs: 3_600_000 });
  expect(await logged('client.work-paused')).toMatchObject({ facts: { waitMs: 3_600_000 } });
  stop.abort();
  await working;
  expect(fates()).toEqual(['a parked', 'b parked', 'c parked']);
});

it.each(['cancel', 'purge'])('a %s aborts the handler, and its result is not posted', async (how) => {
  const { work, boss, to, fates } = await office(['job']);
  let reason: unknown;
  const handler = async ({ signal }) => {
    const withdrawing =
      how === 'cancel' ? boss.cancel({ to, id: 'job' }) : mesh.shell(`cotal purge --channel to.${to} --yes`);
    await Promise.all([withdrawing, once(signal, 'abort')]);
    reason = signal.reason;
    return 'too late';
  };
  await work(handler, { limit: 1 });
  expect(reason).toMatchObject({ code: 'work.withdrawn' });
  expect(fates()).toEqual(['job withdrawn']);
  expect(JSON.stringify(await boss.history(`to.${boss.name}`))).not.toContain('too late');
});

it('a job that is cancelled just before its handler returns gets no reply', async () => {
  const { work, boss, to, fates } = await office(['job']);
  await work(() => boss.cancel({ to, id: 'job' }).then(() => 'too late'), { limit: 1 });
  expect(fates()).toEqual(['job withdrawn']);
});

it('a handler that ignores its time-out keeps its slot, and its post is run again only after it', async () => {
  const { work, logged, fates } = await office(['slow', 'next']);
  const events = [];
  const handler = async ({ message, attempt, signal }) => {
    events.push(`${message.id} ${attempt}`);
    if (events.length > 1) return;
    await logged('client.work-stuck');
    events.push(signal.reason.code);
  };
  await work(handler, { timeoutMs: 20, graceMs: 20, limit: 2 });
  expect(events).toEqual(['slow 1', 'work.timeout', 'slow 2', 'next 1']);
  expect(fates()).toEqual(['slow failed', 'slow confirmed', 'next confirmed']);
});

it('during a drain a running job stays with its worker, and the others go to the next', async () => {
  const { work, stop, added, answer } = await office(['running', 'waiting']);
  const other = await mesh.connect(added);
  const handler = async () => {
    stop.abort();
    await other.work(() => 'second worker', { limit: 1 });
    return `first worker; ${(await other.take()).posts.length} free`;
  };
  await work(handler, { drainMs: 600_000 });
  expect(textOf(await answer('running'))).toBe('first worker; 0 free');
  expect(textOf(await answer('waiting'))).toBe('second worker');
});

it.each([0, 50])('after a drain of %i ms, the post of a handler that never ends goes back', async (drainMs) => {
  const { work, stop, clerk, answer, fates } = await office(['job']);
  let given: AbortSignal;
  const handler = ({ signal }) => {
    given = signal;
    stop.abort();
    return never();
  };
  await work(handler, { drainMs, graceMs: 600_000 });
  expect([given.reason.code, fates()]).toEqual(['work.stopped', ['job returned']]);
  await work(() => 'its signal has aborted, so this never runs');
  await clerk.work(echo, { limit: 1 });
  expect(textOf(await answer('job'))).toBe('job');
});

it('posts are pulled for the free slots only, and close() aborts their handlers and gives them back', async () => {
  const jobs = Array.from({ length: 60 }, (_, index) => `job${index}`);
  const { work, clerk, added } = await office(jobs);
  const signals = [];
  // So many quick posts would make a read loop pull ahead.
  const working = work(({ signal }) => (signals.push(signal) > 30 ? never() : 'done'), { concurrency: 12 });
  await until(() => signals.length === 42, 'the slots are not full');
  await expect(clerk.work(echo)).rejects.toMatchObject({ code: 'client.reading' });
  const other = await mesh.connect(added);
  const take = async (limit: number) => {
    const deliveries = [];
    for await (const post of other.read({ limit, follow: true })) {
      deliveries.push(post.attempt);
      await post.confirm();
    }
    return deliveries;
  };
  expect(await take(18)).toEqual(Array(18).fill(1));
  await Promise.all([clerk.close(), working]);
  expect(signals.flatMap(({ reason }) => reason?.code ?? [])).toEqual(Array(12).fill('work.stopped'));
  expect(await take(12)).toEqual(Array(12).fill(2));
});

it('close() first posts the results of the handlers that have returned, and gives the other posts back', async () => {
  const { work, clerk, answer, fates } = await office(['running', 'finished']);
  const returning = Promise.withResolvers();
  const handler = ({ message }) => {
    if (message.id === 'running') return never();
    returning.resolve();
    return 'result';
  };
  const working = work(handler, { concurrency: 2 });
  await returning.promise;
  await Promise.all([clerk.close(), clerk.close()]);
  expect(fates().sort()).toEqual(['finished confirmed', 'running returned']);
  expect(textOf(await answer('finished'))).toBe('result');
  await working;
});

it('a handler may close its own agent', async () => {
  const { work, clerk, fates } = await office(['job']);
  let closing: Promise<void>;
  await work(() => (closing = clerk.close()));
  await closing;
  expect(fates()).toEqual(['job returned']);
});

it('a worker with more slots than its limit runs exactly that many posts', async () => {
  const { work, fates } = await office([...'abcdefgh']);
  await work(echo, { concurrency: 256, limit: 5 });
  expect(fates().sort()).toEqual([...'abcde'].map((id) => `${id} confirmed`));
});

it('large posts, which the daemon holds back, fill slots that become free later', async () => {
  const { work, boss, to, outcomes } = await office();
  for (let count = 0; count < 6; count++) await boss.post({ to, text: 'x'.repeat(700_000) });
  let started = 0;
  const handler = async () => {
    const round = Math.ceil(++started / 3);
    await until(() => started >= 3 * round, 'a slot stays empty');
  };
  await work(handler, { concurrency: 3, limit: 6 });
  expect(outcomes.map(({ outcome }) => outcome)).toEqual(Array(6).fill('confirmed'));
});

it('a worker runs no post without a copy, and heeds onlyMine, maxHops and maxDeliveries', async () => {
  const { work, boss, clerk, outcomes } = await office(['worn']);
  const channel = 'team.rules';
  await (await clerk.take({ waitMs: 60_000 })).giveBack();
  await boss.post({ channel, text: 'comes as backfill' });
  await joinDurably(clerk, channel);
  await clerk.join(channel, { backfill: 1 });
  await boss.post({ channel, text: 'hello', mentions: ['other'] });
  await boss.post({ channel, text: 'hello', hops: 2 });
  await work(echo, { onlyMine: true, maxHops: 2, maxDeliveries: 1, limit: 3 });
  expect(outcomes.map(({ reason }) => reason)).toEqual([
    'it was delivered 1 times and never finished',
    'not run: it is for others',
    'its reply would be hop 3 of at most 2',
  ]);
});

it('an error of onOutcome ends the worker with that error', async () => {
  const { work, answer } = await office(['job']);
  const error = new Error('no metrics');
  await expect(work(echo, { onOutcome: () => Promise.reject(error) })).rejects.toBe(error);
  expect(textOf(await answer('job'))).toBe('job');
});

it('after such an error, a handler that ignores its signal does not keep the worker from ending', async () => {
  const { work, boss, to, logged } = await office(['stuck', 'job']);
  const error = new Error('no metrics');
  const handler = async ({ message }) => {
    if (message.id === 'stuck') await boss.cancel({ to, id: 'stuck' }).then(never);
    await logged('client.work-stuck');
  };
  const options = { concurrency: 2, graceMs: 1, onOutcome: () => Promise.reject(error) };
  await expect(work(handler, options)).rejects.toBe(error);
});

it('inspect sees the worker’s machines, but neither a post, nor a reply, nor a handler’s error', async () => {
  const seen = [];
  const note = ({ actorRef, event, snapshot, action }) => {
    const { context, input, output, error } = snapshot ?? {};
    seen.push(inspect([actorRef.logic?.id, event, action, context, input, output, error], { depth: 8 }));
  };
  const { work } = await office(['classified'], { inspect: note });
  await work((item) => (item.attempt === 1 ? Promise.reject(new Error(echo(item))) : echo(item)), { limit: 1 });
  expect(seen.join()).toMatch(/work-pool.*run\.failed.*reply\.settled/s);
  expect(seen.join()).not.toContain('classified');
});

it('a bad option is refused by its name, before a post is taken', async () => {
  const { clerk } = await office(['job']);
  const takeOpenly = (options) => {
    const read = clerk.openRead();
    return read.take(options).finally(read.end);
  };
  const limits = [Number.NaN, -1, 1.5, 'many', null];
  const waits = [Number.NaN, '5s'];
  const signal = [new AbortController()];
  const connect = (options) => connectAgent({ url: mesh.url, ...options });
  const calls = [
    [(options) => clerk.read(options).next(), { limit: limits, idleMs: waits, signal }],
    [(options) => clerk.take(options), { limit: limits, waitMs: waits, signal }],
    [takeOpenly, { limit: limits, waitMs: waits, signal }],
    [(options) => clerk.join('team.never', options), { backfill: [Number.NaN, -1, 1.5] }],
    [(options) => clerk.history('team.never', options), { limit: [Number.NaN, -1] }],
    [(options) => clerk.peek(options), { limit: [Number.NaN, -1], after: [Number.NaN] }],
    [(options) => clerk.parked(options), { limit: [Number.NaN, -1] }],
    [
      connect,
      {
        timeoutMs: [...waits, 0, 2 ** 31, '5000'],
        preferDurableMs: waits,
        remembered: [Number.NaN, -1],
        watch: [{ urgentMs: Number.NaN }],
      },
    ],
    [(options) => clerk.work(echo, options), { concurrency: [0, 257], limit: limits, drainMs: waits, signal }],
    [(options) => clerk.work(echo, options), { timeoutMs: [0, 2 ** 31], onOutcome: [1], timeout: [5] }],
    [({ handler }) => clerk.work(handler), { handler: [undefined] }],
    [({ options }) => clerk.take(options), { options: [5] }],
  ];
  for (const [call, bad] of calls) {
    for (const [name, values] of Object.entries(bad)) {
      const refusal = { code: expect.stringMatching(/option$|^rail.refused$/), message: expect.stringContaining(name) };
      for (const value of values)
        await expect(call({ [name]: value }), `${name}: ${value}`).rejects.toMatchObject(refusal);
    }
  }
  expect(clerk.standings()).toEqual([]);
  expect((await clerk.take({ limit: 0, waitMs: -5 })).posts).toEqual([]);
  expect((await clerk.take({ limit: 1, waitMs: Number.POSITIVE_INFINITY })).posts).toMatchObject([{ attempt: 1 }]);
});

/** Holds back each request of this kind to the daemon until `mayGo` resolves. */
function delayRequests(kind: string, mayGo: () => Promise<unknown>): void {
  const { request } = Daemon.prototype;
  const spy = vi.spyOn(Daemon.prototype, 'request').mockImplementation(async function (op, ...rest) {
    if (op === kind) await mayGo();
    return request.call(this, op, ...rest);
  });
  onTestFinished(() => spy.mockRestore());
}

const parkNow = () => Promise.reject(new ParkNowError('no'));

it('a job can be listed and retried as soon as its asker has heard that it is parked', async () => {
  const { work, boss, clerk, to, answer } = await office();
  // The asker's wait is stretched, so that a loaded machine cannot use it up.
  const { timeout } = AbortSignal;
  const stretch = vi.spyOn(AbortSignal, 'timeout').mockImplementation((ms) => timeout(10 * ms));
  onTestFinished(() => stretch.mockRestore());
  delayRequests('parkPost', () => pause(500));
  const working = work(vi.fn(echo).mockImplementationOnce(parkNow), { limit: 2 });
  await expect(boss.ask({ to, id: 'job', text: 'job' })).rejects.toMatchObject({ facts: { outcome: 'parked' } });
  const { items } = await clerk.parked();
  expect(items.map(({ msg }) => msg.id)).toEqual(['job']);
  expect(await clerk.retryParked(items[0].key)).toBe(true);
  expect(textOf(await answer('job'))).toBe('job');
  await working;
});

it('an asker gets the outcome parked even if the park does not follow its notice', async () => {
  const { work, boss, to } = await office();
  const asked = boss.ask({ to, text: 'job' }).catch((error) => error);
  delayRequests('parkPost', () => asked);
  await work(parkNow, { limit: 1 });
  expect(await asked).toMatchObject({ code: 'ask.unanswered', facts: { outcome: 'parked' } });
});

/** Restarts the mesh at its address, and returns the warnings of `up`. */
async function restart(whileDown = () => {}): Promise<string> {
  await mesh.station.close();
  await mesh.ws.run(['down']);
  whileDown();
  const up = await mesh.ws.run(['up', '--detach', '--port', new URL(mesh.url).port]);
  mesh.station = await openWorkstation({ root: mesh.ws.root, space: 'main', url: mesh.url });
  return up.stderr;
}

// This needs a store that was never rebuilt, so it comes before the mend.
it('a cancel right after a restart withdraws a job that was taken while no daemon ran', async () => {
  const { clerk, added, boss, to } = await office(['job']);
  await untilHandedOff(clerk, 1);
  await mesh.ws.run(['down', 'delivery']);
  const cancelled = Promise.withResolvers();
  delayRequests('checkCopies', () => cancelled.promise);
  const handler = vi.fn(({ signal }) => once(signal, 'abort').then(() => {}));
  const onOutcome = vi.fn();
  const worker = await mesh.connect(added);
  const working = worker.work(handler, { onOutcome });
  await until(() => handler.mock.lastCall, 'the run', 60_000);
  await restart();
  await boss.cancel({ to, id: 'job' }).finally(cancelled.resolve);
  await until(() => onOutcome.mock.lastCall, 'the outcome', 60_000);
  await Promise.all([worker.close(), working]);
  expect(handler.mock.lastCall[0].signal.reason.code).toBe('work.withdrawn');
  expect(onOutcome.mock.lastCall[0].outcome).toBe('withdrawn');
});

it('a mend of DLV stops a running handler, which keeps its own jobs and answers; a later cancel withdraws', async () => {
  const { work, boss, clerk, to, answer, fates, stop } = await office(['mended-job']);
  const expert = await office();
  const step = { to: expert.to, text: 'step' };
  const reasons = [];
  const handler = vi.fn(async ({ message, signal }) => {
    try {
      return textOf(await clerk.ask({ ...step, id: message.id }, { signal }));
    } finally {
      if (signal.aborted) reasons.push(signal.reason.code);
      if (signal.reason?.code === 'work.withdrawn') await clerk.cancel({ to: step.to, id: message.id });
    }
  });
  const working = work(handler);
  await hasPending(expert.clerk, 1);
  expect(await restart(() => flipBit(mesh.ws.root, 'DLV_main', 'mended-job'))).toContain('DLV');
  await until(() => reasons.length > 0, fates, 60_000);
  expect(reasons).toEqual(['work.stopped']);
  await expert.work(echo, { limit: 1 });
  expect(textOf(await answer('mended-job'))).toBe('step');

  await boss.post({ to, id: 'later', text: 'later' });
  await until(() => handler.mock.lastCall[0].message.id === 'later', fates, 60_000);
  await boss.cancel({ to, id: 'later' });
  await until(() => fates().length === 3, fates, 60_000);
  expect(reasons).toEqual(['work.stopped', 'work.withdrawn']);
  expect(fates()).toEqual(['mended-job returned', 'mended-job confirmed', 'later withdrawn']);
  stop.abort();
  await working;
});
