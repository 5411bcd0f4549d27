/** A worker that its program restarts or shuts down, with the machine of agents.md and without XState. */
import { once } from 'node:events';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createActor, createMachine, fromPromise, sendParent, toPromise } from 'xstate';
import { NotNowError, textOf } from '../../../src/client/client.ts';
import { addAgent } from '../../../src/manager/embed.ts';
import { blocksOf } from '../../support/examples.ts';
import { MemoryJournal } from '../../support/memory/journal.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { hasParked, hasPending } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const AsyncFunction = (async () => {}).constructor;
/** A `backoffMs` with which a job that is put off does not come back during a test. */
const LONG = { backoffMs: 600_000 };
let pairs = 0;

/** A boss who has sent these jobs, each with its text as its id, and a clerk to work on them. */
async function office(...jobs: string[]) {
  const to = `clerk${++pairs}`;
  const journal = new MemoryJournal();
  const boss = await mesh.connect(await addAgent(mesh.station, { name: `boss${pairs}`, direct: true }));
  const clerk = await mesh.connect(await addAgent(mesh.station, { name: to, direct: true }), { journal });
  for (const id of jobs) await boss.post({ to, id, text: id });
  const answer = async (id: string) => textOf(await boss.ask({ to, id, text: id }));
  return { boss, clerk, journal, answer, warnings: () => journal.told('client.work-restarted') };
}

const exampleWith = (excerpt: string) => blocksOf('docs/agents.md', 'js').find((block) => block.includes(excerpt));

/** Starts the machine of agents.md. `options` are added to those of its `work()`. */
function manualsMachine(clerk, handler, options = {}) {
  const errors = [];
  const agent = { work: (run, own) => clerk.work(run, { ...own, ...options }), close: () => clerk.close() };
  const console = { error: (error) => errors.push(error) };
  const scope = { createActor, createMachine, fromPromise, toPromise, agent, handler, console };
  const code = `${exampleWith('createMachine').replace(/^import .*/, '')} return actor;`;
  const actor = new Function(...Object.keys(scope), code)(...Object.values(scope));
  onTestFinished(() => void actor.stop());
  const shutDown = () =>
    AsyncFunction('actor', 'agent', 'toPromise', exampleWith('toPromise(actor)'))(actor, agent, toPromise);
  return { actor, errors, shutDown, restart: () => actor.send({ type: 'restart' }) };
}

/** A program that aborts its worker, awaits it, and starts the next. */
function plainLoop(clerk, handler, options = {}) {
  let [stop, isOver] = [new AbortController(), false];
  const loop = async () => {
    for (; !isOver; stop = new AbortController()) {
      await clerk.work(handler, { drainMs: 60_000, ...options, signal: stop.signal });
    }
  };
  const looping = loop();
  onTestFinished(() => {
    isOver = true;
    stop.abort();
    return looping;
  });
  return { restart: () => stop.abort() };
}

const fail = (error = new Error('HTTP 401')) => Promise.reject(error);

/** How the job `bad` restarts its worker: what its handler does, and the worker's options. */
const HABITS = {
  'restarts and throws': (restart) => ({ run: () => fail(restart()) }),
  'restarts and says "not now"': (restart) => ({ run: () => fail(restart() ?? new NotNowError('expired')) }),
  'restarts and returns, without a drain': (restart) => ({ run: restart, drainMs: 0 }),
  'fails, and onOutcome restarts': (restart) => ({
    run: () => fail(),
    onOutcome: ({ outcome }) => outcome === 'failed' && restart(),
  }),
};

/** Starts a program whose jobs are answered with "done", except for those that `isBad` selects. */
function startWith(program, clerk, habit: string, options = {}, isBad = (id: string) => id === 'bad') {
  const runs = [];
  const { run, ...own } = HABITS[habit](() => void started.restart());
  const handler = ({ message: { id } }) => {
    runs.push(id);
    return isBad(id) ? run() : 'done';
  };
  const started = program(clerk, handler, { ...own, ...options });
  return { runs, ...started };
}

const CASES = [manualsMachine, plainLoop].flatMap((program) =>
  Object.keys(HABITS).map((habit) => ({ name: program.name, program, habit })),
);

it.each(CASES)('$name: a job that $habit is put off after five runs, and the next job runs', async (each) => {
  const { clerk, answer, journal } = await office('bad', 'next');
  const { runs } = startWith(each.program, clerk, each.habit, LONG);
  await until(() => runs.length >= 6, 'the job has not run five times');
  expect(runs).toEqual([...Array(5).fill('bad'), 'next']);
  expect(await answer('next')).toBe('done');
  expect(journal.lines.filter((line) => line.includes('in a row'))).toEqual([
    expect.stringMatching(/5 workers in a row have stopped .* to\.clerk\d+ #\d+.* drainMs .* maxDeliveries /),
  ]);
  await hasPending(clerk, 1);
});

it('a job that was put off comes back, and the outcome "returned" says when', async () => {
  const { clerk, answer, warnings } = await office('bad');
  const waits = [];
  const onOutcome = ({ outcome, waitMs }) => outcome === 'returned' && waits.push(waitMs ?? 0);
  const isBad = () => waits.length < 6;
  startWith(manualsMachine, clerk, 'restarts and throws', { backoffMs: 300, onOutcome }, isBad);
  expect(await answer('bad')).toBe('done');
  expect(warnings().map(({ count }) => count)).toEqual([5, 6]);
  expect(waits).toEqual([0, 0, 0, 0, ...warnings().map(({ waitMs }) => waitMs)]);
});

it('four restarts in a row add no wait, and keep the order', async () => {
  const { clerk, answer, warnings } = await office('bad', 'next');
  const { runs } = startWith(manualsMachine, clerk, 'restarts and throws', LONG, () => runs.length <= 4);
  expect(await answer('next')).toBe('done');
  expect(runs).toEqual([...Array(5).fill('bad'), 'next']);
  expect(warnings()).toEqual([]);
});

/** Returns a function that makes two seconds pass on the monotonic clock. */
function clockSkipper() {
  const now = performance.now.bind(performance);
  let skippedMs = 0;
  const spy = vi.spyOn(performance, 'now').mockImplementation(() => now() + skippedMs);
  onTestFinished(() => spy.mockRestore());
  return () => {
    skippedMs += 2_000;
  };
}

it.each([
  ['a failure', new Error('HTTP 401')],
  ['"not now"', new NotNowError('rate limit')],
])('a restart from outside, seconds after %s, runs the job at once every time', async (_, error) => {
  const { clerk, warnings } = await office('bad');
  const skip = clockSkipper();
  let rests = 0;
  const onOutcome = ({ outcome }) => outcome !== 'returned' && rests++;
  const { restart } = manualsMachine(clerk, () => fail(error), { ...LONG, onOutcome });
  for (let runs = 1; runs <= 7; runs++) {
    await until(() => rests === runs, `run ${runs} has not ended`);
    skip();
    restart();
  }
  expect(warnings()).toEqual([]);
});

it('a job that polls is not delayed while its restarts are further apart than the back-off', async () => {
  const { clerk, answer, warnings } = await office('polls');
  const skip = clockSkipper();
  let runs = 0;
  const handler = () => {
    if (++runs > 10) return 'done';
    if (runs % 2 === 1) skip();
    else restart();
    throw new NotNowError();
  };
  const { restart } = manualsMachine(clerk, handler, { backoffMs: 100 });
  expect(await answer('polls')).toBe('done');
  expect(warnings()).toMatchObject([{ count: 5, waitMs: 0 }]);
});

it('with a drain, the jobs beside one that restarts its worker run once each', async () => {
  const others = [...'abcdefghij'];
  const { clerk, warnings } = await office('bad', ...others);
  const { runs } = startWith(manualsMachine, clerk, 'restarts and throws', { ...LONG, concurrency: 3 });
  await until(() => warnings().length > 0, 'the job was not put off');
  await hasPending(clerk, 1);
  expect(runs.toSorted()).toEqual([...others, ...Array(5).fill('bad')].toSorted());
});

it('a close() during the fifth run is no restart', async () => {
  const { clerk, warnings } = await office('bad');
  let runs = 0;
  const handler = ({ signal }) => (++runs <= 4 ? fail(restart()) : Promise.all([clerk.close(), once(signal, 'abort')]));
  const { actor, restart } = manualsMachine(clerk, handler, LONG);
  await toPromise(actor);
  expect([runs, warnings()]).toEqual([5, []]);
});

it('jobs that restart their worker and succeed during the drain run once each', async () => {
  const jobs = [...'abcdefg'];
  const { clerk, answer, warnings } = await office(...jobs);
  const runs = [];
  const handler = ({ message }) => {
    runs.push(message.id);
    restart();
    return 'done';
  };
  const { restart } = manualsMachine(clerk, handler, LONG);
  expect(await answer('g')).toBe('done');
  expect(runs).toEqual(jobs);
  expect(warnings()).toEqual([]);
});

it('maxDeliveries parks such a job, and its retry gets four free restarts again', async () => {
  const { clerk, answer, warnings } = await office('bad');
  const options = { ...LONG, maxDeliveries: 4 };
  const { runs } = startWith(manualsMachine, clerk, 'restarts and throws', options, () => runs.length <= 7);
  const { key } = await hasParked(clerk);
  expect(runs).toHaveLength(4);
  await clerk.retryParked(key);
  await until(() => runs.length === 8, 'the retried job has not run four times');
  await hasPending(clerk, 0);
  expect(await answer('bad')).toBe('done');
  expect(warnings()).toEqual([]);
});

/** Starts workers one after another, each of which is stopped by its handler or `onOutcome`. Returns their last outcomes. */
async function stopEach(clerk, workers: number, how: (stop: () => void) => object): Promise<string[]> {
  const ends = [];
  for (let nth = 0; nth < workers; nth++) {
    const stop = new AbortController();
    const { run, onRest, ...options } = how(() => stop.abort());
    const onOutcome = ({ outcome }) => (outcome === 'failed' ? onRest() : ends.push(outcome));
    await clerk.work(run, { backoffMs: 1, ...options, onOutcome, signal: stop.signal });
  }
  return ends;
}

const outlasting = (stop) => ({ run: ({ signal }) => Promise.all([once(signal, 'abort'), stop()]) });

it.each([
  ['is cut short', outlasting],
  ['fails during the drain', (stop) => ({ run: () => fail(stop()), drainMs: 60_000 })],
])('a job whose run %s at each stop of its worker is parked at its tenth delivery', async (_, how) => {
  const { clerk } = await office('long');
  expect(await stopEach(clerk, 10, how)).toEqual([...Array(9).fill('returned'), 'parked']);
  expect((await hasParked(clerk)).reason).toMatch(/10 times, and its worker was stopped|HTTP 401/);
});

it.each([
  ['with a higher maxDeliveries', (stop) => ({ ...outlasting(stop), maxDeliveries: 20 })],
  ['between its runs', (stop) => ({ run: () => fail(), onRest: stop, backoffMs: 50 })],
])('a job is not parked if its workers are stopped %s', async (_, how) => {
  const { clerk } = await office('long');
  expect(await stopEach(clerk, 11, how)).toEqual(Array(11).fill('returned'));
});

const READERS = {
  work: (agent, signal, got) => agent.work(({ message }) => got(message), { signal, drainMs: 60_000 }),
  read: async (agent, signal, got) => {
    for await (const post of agent.read({ follow: true, signal })) got(post.message);
  },
  take: async (agent, signal, got) => {
    for (const post of (await agent.take({ waitMs: 600_000, signal })).posts) got(post.message);
  },
};

/** A child machine invokes the reader, and passes `restart` to its parent, which enters the child's state again. */
function nestedMachine(src) {
  const child = createMachine({ invoke: { src }, on: { restart: { actions: sendParent({ type: 'restart' }) } } });
  const Working = { invoke: { id: 'child', src: child }, on: { restart: { target: 'Working', reenter: true } } };
  const actor = createActor(createMachine({ initial: 'Working', states: { Working } })).start();
  onTestFinished(() => void actor.stop());
  return () => actor.getSnapshot().children.child.send({ type: 'restart' });
}

it.each(Object.keys(READERS))(
  'a %s that a child machine restarts with sendParent waits for the old one',
  async (way) => {
    const { boss, clerk } = await office();
    const [ends, got] = [[], Promise.withResolvers()];
    const reader = ({ signal }) => READERS[way](clerk, signal, got.resolve).catch((error) => error.code);
    const restart = nestedMachine(fromPromise((input) => reader(input).then((code) => ends.push(code))));
    restart();
    restart();
    await until(() => ends.length >= 2, 'the old readers have not ended');
    expect(ends).toEqual([undefined, undefined]);
    await boss.post({ to: clerk.name, text: 'next' });
    expect(textOf(await got.promise)).toBe('next');
  },
);

it('close() ends without an error a worker that began in the same tick, before the old one was aborted', async () => {
  const { clerk } = await office();
  const stop = new AbortController();
  const workers = [clerk.work(() => {}, { signal: stop.signal }), clerk.work(() => {})];
  stop.abort();
  await clerk.close();
  expect(await Promise.all(workers)).toEqual([undefined, undefined]);
});

it('beside a live reader, a take throws even if its own signal has aborted', async () => {
  const { clerk } = await office();
  const stop = new AbortController();
  const working = clerk.work(() => {}, { signal: stop.signal });
  await expect(clerk.take({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'client.reading' });
  stop.abort();
  await working;
});

it('a read that follows an aborted one in the same tick gets the posts that the old loop held', async () => {
  const { clerk } = await office('held');
  const stop = new AbortController();
  const old = clerk.read({ follow: true, signal: stop.signal });
  (await old.next()).value.hold();
  const waiting = old.next();
  await clerk.pendingCount();
  stop.abort();
  const next = clerk.read({ follow: true });
  expect((await next.next()).value).toMatchObject({ message: { id: 'held' }, redelivered: true });
  expect(await waiting).toMatchObject({ done: true });
  await next.return();
});

it.each([[[]], [['restart']], [['pause']]])('the manual’s shutdown after %j waits for the drain', async (events) => {
  const { clerk, answer } = await office('slow');
  const [began, slow] = [Promise.withResolvers(), Promise.withResolvers()];
  const handler = ({ signal }) => {
    began.resolve();
    return Promise.race([slow.promise, once(signal, 'abort')]);
  };
  const { actor, errors, shutDown } = manualsMachine(clerk, handler);
  await began.promise;
  for (const type of events) actor.send({ type });
  const stopped = shutDown();
  await clerk.pendingCount();
  expect(actor.getSnapshot().value).toBe('Draining');
  slow.resolve('finished');
  await stopped;
  expect(await answer('slow')).toBe('finished');
  expect([actor.getSnapshot().status, errors]).toEqual(['done', []]);
  await expect(clerk.pendingCount()).rejects.toMatchObject({ code: 'client.closed' });
});

it('the manual’s machine reports a worker’s error, also one during the drain', async () => {
  const { clerk } = await office('first', 'second');
  const onOutcome = ({ id }) => fail(new Error(id));
  const handler = ({ message }) => (message.id === 'second' ? actor.send({ type: 'shutdown' }) : 'done');
  const { actor, errors, restart } = manualsMachine(clerk, handler, { onOutcome, limit: 1 });
  await until(() => errors.length === 1 && actor.getSnapshot().matches('Failed'), 'no error was reported');
  restart();
  await toPromise(actor);
  expect(errors.map(({ message }) => message)).toEqual(['first', 'second']);
});

it('the manual’s machine ends when its client is closed', async () => {
  const { clerk } = await office();
  const { actor } = manualsMachine(clerk, () => {});
  await clerk.close();
  await until(() => actor.getSnapshot().status === 'done', 'the machine goes on');
  expect(actor.getSnapshot().value).toBe('Stopped');
});
