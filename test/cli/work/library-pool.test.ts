/** A pool of two library workers, while the mesh restarts. */
import { once } from 'node:events';
import { jetstreamManager } from '@nats-io/jetstream';
import { beforeAll, expect, it } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { deliveryConsumer, streams } from '../../../src/domain/wire/subjects.ts';
import { addAgent, type IssuedAgent } from '../../../src/manager/embed.ts';
import { spaceKeys } from '../../../src/services/local/keys/auth-store.ts';
import { TestJournal } from '../../support/delivery/daemon.ts';
import { connectAsAnybody } from '../../support/lease-history.ts';
import { reuseProcess } from '../../support/reused-process.ts';
import { RunningMesh } from '../../support/running-mesh.ts';
import { until } from '../../support/until.ts';

reuseProcess();

const mesh = new RunningMesh();
const agents: Record<string, IssuedAgent> = {};
const UP = 'up --detach --no-manager';

beforeAll(async () => {
  for (const name of ['coordinator', 'pool', 'pair'])
    agents[name] = await addAgent(mesh.station, { name, direct: true });
});

async function cotal(words: string): Promise<void> {
  expect(await mesh.shell(`cotal ${words}`)).toMatchObject({ code: 0 });
}

async function startWorker(name: string, handler, options = {}) {
  const journal = new TestJournal();
  const facts = new Set();
  const inspect = ({ event }) => facts.add(event?.output?.type);
  const agent = await mesh.connect(agents[name], { journal, inspect, timeoutMs: 5_000 });
  const stop = new AbortController();
  const outcomes = [];
  const ended = agent.work(handler, { signal: stop.signal, onOutcome: (each) => outcomes.push(each), ...options });
  const stalled = () => until(() => journal.told.some((each) => each.name === 'client.work-waits'), 'nothing waits');
  return { agent, stop, ended, outcomes, facts, stalled };
}

it('a coordinator and two workers do 300 jobs through a restart, a drain and a cancel, and no handler runs twice', async () => {
  const coordinator = await mesh.connect(agents.coordinator, { journal: new TestJournal() });
  const jobs = Array.from({ length: 300 }, (_, index) => String(index));
  const stored = Promise.withResolvers();
  let storedCount = 0;
  const onAsked = () => ++storedCount === jobs.length && stored.resolve();
  const answers = jobs.map((id) =>
    coordinator.ask({ to: 'pool', id, text: id }, { onAsked }).then(textOf, (error) => error.facts?.outcome ?? error),
  );
  await stored.promise;

  // Each gate holds the handlers from this run on, so that every slot is busy when the next event comes.
  const [meshIsDown, isDraining] = [Promise.withResolvers(), Promise.withResolvers()];
  const runs = [];
  const handler = async ({ message, signal }) => {
    const count = runs.push(message.id);
    if (count > 100) await meshIsDown.promise;
    if (count > 200) await isDraining.promise;
    if (count === 250) await once(signal, 'abort');
    return `${textOf(message)} is done`;
  };
  const started = (count: number) =>
    until(
      () => runs.length >= count,
      () => runs.length,
      120_000,
    );
  const options = { concurrency: 8, drainMs: 600_000 };
  const [first, second] = await Promise.all([1, 2].map(() => startWorker('pool', handler, options)));

  await started(116);
  await cotal('down');
  meshIsDown.resolve();
  await Promise.all([first.stalled(), second.stalled()]);
  await cotal(UP);

  await started(216);
  first.stop.abort();
  isDraining.resolve();
  await first.ended;

  await started(250);
  const cancelled = runs[249];
  await coordinator.cancel({ to: 'pool', id: cancelled });

  expect(await Promise.all(answers)).toEqual(jobs.map((id) => (id === cancelled ? 'gone' : `${id} is done`)));
  second.stop.abort();
  await second.ended;
  expect(runs.toSorted()).toEqual(jobs.toSorted());
  await until(async () => (await second.agent.pendingCount()).pending === 0, 'a job stays pending');
  expect((await second.agent.parked()).items).toEqual([]);
}, 300_000);

it('a job that an outage has made the broker deliver again is first left to the worker that has it', async () => {
  const coordinator = await mesh.connect(agents.coordinator, { journal: new TestJournal() });
  await coordinator.post({ to: 'pair', id: 'job', text: 'job' });
  const mayFinish = Promise.withResolvers();
  let runs = 0;
  const handler = () => {
    runs++;
    return mayFinish.promise.then(() => 'done');
  };
  const holder = await startWorker('pair', handler, { limit: 1 });
  await until(() => runs === 1, 'no run');
  const other = await startWorker('pair', handler, { limit: 1 });
  await cotal('down delivery');

  // A short wait for confirmations stands for an outage that has outlasted the usual minute.
  const keys = await spaceKeys({ root: mesh.ws.root, space: 'main', create: false });
  const anybody = await connectAsAnybody({ url: mesh.url, keys });
  const { consumers } = await jetstreamManager(anybody);
  const setAckWait = (ms: number) =>
    consumers.update(streams('main').dlv, deliveryConsumer(holder.agent.member), { ack_wait: ms * 1e6 });
  await setAckWait(100);
  await other.stalled();
  await setAckWait(60_000);
  await anybody.close();

  await cotal(UP);
  await until(() => other.facts.has('post.contested') || runs > 1, 'the job is not checked');
  expect(runs).toBe(1);
  mayFinish.resolve();
  await Promise.all([holder.ended, other.ended]);
  const { items } = await coordinator.history('to.coordinator');
  expect(items.filter(({ msg }) => msg.replyTo === 'job').map(({ msg }) => textOf(msg))).toEqual(['done']);
}, 300_000);
