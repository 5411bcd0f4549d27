/** A new `work`, `read` or `take` waits for an aborted one, and for no other. */
import { once } from 'node:events';
import { expect, it } from 'vitest';
import { createActor, createMachine, fromPromise } from 'xstate';
import { textOf } from '../../../src/client/client.ts';
import { untilHandedOff } from '../../support/agents.ts';
import { blocksOf } from '../../support/examples.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { echo, hasPending, teamsOn } from '../../support/teams.ts';
import { until } from '../../support/until.ts';

const mesh = new RunningMesh();
const { team } = teamsOn(mesh);
const READING = { code: 'client.reading' };

/** Each way to read, as a call that waits for one post and resolves with the texts that it has handled. */
const READERS = {
  work: async (agent, signal) => {
    const texts = [];
    await agent.work(({ message }) => void texts.push(textOf(message)), { signal, limit: 1 });
    return texts;
  },
  read: async (agent, signal) => {
    const texts = [];
    for await (const post of agent.read({ follow: true, limit: 1, signal })) {
      texts.push(textOf(post.message));
      await post.confirm();
    }
    return texts;
  },
  take: async (agent, signal) => {
    const batch = await agent.take({ waitMs: 600_000, limit: 1, signal });
    await batch.confirm();
    return batch.posts.map(({ message }) => textOf(message));
  },
};
const WAYS = Object.keys(READERS);

/** A worker that was aborted in the middle of a job, and drains until `finish` is called. */
async function draining() {
  const [boss, clerk] = await team('boss', 'clerk');
  const [stop, { promise, resolve: finish }] = [new AbortController(), Promise.withResolvers()];
  const started = Promise.withResolvers();
  const handler = ({ signal }) => {
    started.resolve();
    return Promise.race([promise, once(signal, 'abort')]);
  };
  const worked = clerk.work(handler, { signal: stop.signal, drainMs: 600_000 });
  await boss.post({ to: clerk.name, text: 'slow', id: 'slow' });
  await started.promise;
  stop.abort();
  return { boss, clerk, finish, worked };
}

it.each(WAYS)('after an aborted %s, a work, read or take of the same tick gets the next post', async (first) => {
  const [boss, clerk] = await team('boss', 'clerk');
  for (const second of WAYS) {
    const stop = new AbortController();
    const old = READERS[first](clerk, stop.signal);
    await expect(READERS[second](clerk), 'beside a live reader').rejects.toMatchObject(READING);
    stop.abort();
    const next = READERS[second](clerk);
    expect(() => clerk.openRead()).toThrow(expect.objectContaining(READING));
    await boss.post({ to: clerk.name, text: second });
    expect(await Promise.all([old, next])).toEqual([[], [second]]);
  }
});

it.each(WAYS)('a %s waits for the drain of an aborted worker, whose job is not run again', async (way) => {
  const { boss, clerk, finish, worked } = await draining();
  const order = [];
  const next = READERS[way](clerk).then((texts) => order.push(...texts));
  await boss.post({ to: clerk.name, text: 'next' });
  await untilHandedOff(clerk, 2);
  order.push('drained');
  finish('done');
  await Promise.all([worked, next]);
  expect(order).toEqual(['drained', 'next']);
  expect(textOf(await boss.ask({ to: clerk.name, id: 'slow' }))).toBe('done');
});

it('the wait ends with the new call’s own signal, and with close()', async () => {
  const { clerk, worked } = await draining();
  const stop = new AbortController();
  const aborted = WAYS.map((way) => READERS[way](clerk, stop.signal));
  const closed = WAYS.map((way) => READERS[way](clerk));
  stop.abort();
  expect(await Promise.all(aborted)).toEqual([[], [], []]);
  const closing = clerk.close();
  expect(await Promise.all(closed)).toEqual([[], [], []]);
  await Promise.all([closing, worked]);
});

it('of two calls that wait, the first reads and the second throws', async () => {
  const { boss, clerk, finish } = await draining();
  const [first, second] = [READERS.read(clerk), READERS.work(clerk)];
  finish();
  await expect(second).rejects.toMatchObject(READING);
  await boss.post({ to: clerk.name, text: 'next' });
  expect(await first).toEqual(['next']);
});

it('nothing waits for an aborted read or take whose caller holds posts', async () => {
  const [boss, clerk] = await team('boss', 'clerk');
  await boss.post({ to: clerk.name, text: 'held' });
  const expectRefusals = async () => {
    for (const way of WAYS) await expect(READERS[way](clerk), way).rejects.toMatchObject(READING);
  };

  const stopRead = new AbortController();
  const read = clerk.read({ follow: true, signal: stopRead.signal });
  await read.next();
  stopRead.abort();
  await expectRefusals();
  await read.return();

  const stopTake = new AbortController();
  const batch = await clerk.take({ waitMs: 600_000, signal: stopTake.signal });
  stopTake.abort();
  await expectRefusals();
  await batch.giveBack();
  expect(await READERS.take(clerk)).toEqual(['held']);
});

it.each(['read', 'take'])('a %s by the handler of a draining worker throws, and the job ends once', async (way) => {
  const [boss, clerk] = await team('boss', 'clerk');
  const stop = new AbortController();
  const handler = async () => {
    await clerk.pendingCount();
    stop.abort();
    return READERS[way](clerk).then(String, ({ code }) => code);
  };
  const worked = clerk.work(handler, { signal: stop.signal, drainMs: 600_000 });
  expect(textOf(await boss.ask({ to: clerk.name, text: 'job' }))).toBe('client.reading');
  await worked;
  await hasPending(clerk, 0);
});

it('a take throws too if the draining handler makes it through the worker of another client', async () => {
  const [boss, clerk, aide] = await team('boss', 'clerk', 'aide');
  const [stop, drainMs, codes] = [new AbortController(), 600_000, []];
  const inner = () => READERS.take(clerk).catch(({ code }) => void codes.push(code));
  const outer = () => {
    stop.abort();
    return aide.work(inner, { limit: 1, drainMs });
  };
  await Promise.all([clerk, aide].map(({ name }) => boss.post({ to: name, text: 'job' })));
  await clerk.work(outer, { signal: stop.signal, drainMs });
  expect(codes).toEqual(['client.reading']);
  await hasPending(clerk, 0);
});

it('a take that a handler has left behind waits for the drain, once that handler has ended', async () => {
  const [boss, clerk] = await team('boss', 'clerk');
  const [stop, slow, later] = [new AbortController(), Promise.withResolvers(), Promise.withResolvers()];
  const seen = [];
  let taken: Promise<string[]>;
  const handler = ({ message }) => {
    seen.push(message.id);
    if (message.id === 'slow') return slow.promise;
    taken = later.promise.then(() => READERS.take(clerk));
    return 'done';
  };
  const worked = clerk.work(handler, { signal: stop.signal, drainMs: 600_000 });
  await boss.ask({ to: clerk.name, text: 'quick', id: 'quick' });
  await boss.post({ to: clerk.name, text: 'slow', id: 'slow' });
  await until(() => seen.includes('slow'), 'the job has not begun');
  stop.abort();
  later.resolve();
  await boss.post({ to: clerk.name, text: 'next' });
  slow.resolve();
  expect(await Promise.all([worked, taken])).toEqual([undefined, ['next']]);
});

it('a work that the handler of a draining worker starts, as through an XState event, waits', async () => {
  const [boss, clerk] = await team('boss', 'clerk');
  const stop = new AbortController();
  let next: Promise<string[]>;
  const handler = () => {
    stop.abort();
    next = READERS.work(clerk);
    return 'done';
  };
  const worked = clerk.work(handler, { signal: stop.signal, drainMs: 600_000 });
  expect(textOf(await boss.ask({ to: clerk.name, text: 'job' }))).toBe('done');
  await boss.post({ to: clerk.name, text: 'next' });
  expect(await Promise.all([worked, next])).toEqual([undefined, ['next']]);
});

it('the machine in agents.md is restarted, paused and resumed during a job, and runs each job once', async () => {
  const [boss, agent] = await team('boss', 'clerk');
  const [runs, slow] = [[], Promise.withResolvers()];
  const handler = (job) => {
    runs.push(job.message.id);
    return job.message.id === 'slow' ? slow.promise : echo(job);
  };
  const scope = { createActor, createMachine, fromPromise, agent, handler };
  const example = blocksOf('docs/agents.md', 'js').find((block) => block.includes('createMachine'));
  const code = `${example.replace(/^import .*/, '')} return actor;`;
  const actor = new Function(...Object.keys(scope), code)(...Object.values(scope));

  const answer = boss.ask({ to: agent.name, text: 'slow', id: 'slow' });
  await until(() => runs.length === 1, 'the job has not begun');
  for (const type of ['restart', 'restart', 'pause', 'resume']) actor.send({ type });
  slow.resolve('finished');
  expect(textOf(await answer)).toBe('finished');
  expect(actor.getSnapshot().value).toBe('Working');
  expect(textOf(await boss.ask({ to: agent.name, text: 'quick', id: 'quick' }))).toBe('re quick');
  await hasPending(agent, 0);
  expect(runs).toEqual(['slow', 'quick']);
  actor.stop();
});
