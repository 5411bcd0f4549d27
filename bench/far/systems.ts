/**
 * The systems that are compared. Every write is synced. Their figures:
 *
 *   answer      from a question to its answer, with an idle worker
 *   queued      for each queued job, with one slot
 *   read        for each post of a backlog, confirmed one by one
 *   notRun      for each post that a worker confirms without a run, until it has answered a question behind them
 *   first100    for the first 100 posts of a new client, started at once; `first2000` likewise
 *   afterWide   a planner's small request right after one with many children, as a multiple of its usual time
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { jetstream, jetstreamManager } from '@nats-io/jetstream';
import { connect } from '@nats-io/transport-node';
import { startMesh } from '../../test/support/mesh.ts';
import { until } from '../../test/support/until.ts';
import { Workstation } from '../../test/support/workstation.ts';
import { type Place, startBullmq } from '../ask/systems.ts';
import type { Asked } from '../bench.ts';
import { rounded } from '../figures.ts';
import type { Distance } from './distance.ts';

const FULL = { turns: 3, questions: 11, jobs: 20, posts: 200, chatter: 100, children: 600 };
const QUICK = { turns: 1, questions: 5, jobs: 10, posts: 60, chatter: 100, children: 100 };
const GRANT = { direct: true, read: ['team.>'], post: ['team.>'] };

const sizesOf = ({ quick }: Asked) => (quick ? QUICK : FULL);
const times = (count: number, work: () => Promise<unknown>) => Promise.all(Array.from({ length: count }, work));

/** A mesh with default settings. Only the command and the public libraries are used, so it can be that of another checkout. */
async function meshOf({ ends }: Place, distance: Distance, checkout: string) {
  const { resolve } = createRequire(join(checkout, 'package.json'));
  const { connectAgent } = await import(resolve('plane3/client'));
  const { addAgent, openWorkstation } = await import(resolve('plane3/manager'));
  const station = new Workstation({}, { manager: true, scaled: false, cotal: join(checkout, 'bin/cotal') });
  ends.push(() => station.dispose());
  const { url } = (await station.run(['up', '--detach', '--port', '0', '--json'])).json().broker;
  const manager = await openWorkstation({ root: station.root, space: 'main', url });
  ends.push(() => manager.close());
  const at = (to: string) => async (name: string) => {
    const { creds } = await addAgent(manager, { name, ...GRANT });
    const agent = await connectAgent({ url: to, creds });
    ends.push(() => agent.close());
    return agent;
  };
  return { near: at(url), far: at((await distance.to(url)).href) };
}

export async function farPlane3(place: Place, distance: Distance, asked: Asked) {
  const { turns, questions, jobs, posts, chatter, children } = sizesOf(asked);
  const { near, far } = await meshOf(place, distance, asked.checkout);
  const sender = await near('sender');
  const [worker, reader, picky, planner] = await Promise.all(['worker', 'reader', 'picky', 'planner'].map(far));
  const ask = (to: string, text = 'hello') => sender.ask({ to, text }, { waitMs: 600_000 });
  const backlog = async (agent, count: number, post: object) => {
    await times(count, () => sender.post({ text: 'hello', ...post }));
    await until(async () => (await agent.pendingCount()).pending >= count);
  };

  const queued = await distance.medianOf(turns, async () => {
    await backlog(worker, jobs, { to: 'worker' });
    return distance.trips(jobs, () => worker.work(() => 'done', { limit: jobs }));
  });

  void worker.work(() => 'done');
  const answer = await distance.medianOf(questions, () => distance.trips(1, () => ask('worker')));

  await reader.join('team.news');
  const read = await distance.medianOf(turns, async () => {
    await backlog(reader, posts, { channel: 'team.news' });
    return distance.trips(posts, async () => {
      for await (const post of reader.read({ follow: true, limit: posts })) await post.confirm();
    });
  });

  await picky.join('team.chat');
  await reader.join('team.chat');
  const notRun = await distance.medianOf(turns, async () => {
    await backlog(picky, chatter, { channel: 'team.chat', mentions: ['reader'] });
    const working = picky.work(() => 'done', { onlyMine: true, limit: chatter + 1 });
    const trips = await distance.trips(chatter, () => ask('picky'));
    await working;
    return trips;
  });

  void (await near('specialist')).work(() => 'done', { concurrency: 20 });
  const plan = async (job) => {
    await times(Number(job.message.parts[0].text), () => job.ask({ to: 'specialist', text: 'hello' }));
    return 'done';
  };
  void planner.work(plan, { concurrency: 2 });
  const small = () => distance.trips(1, () => ask('planner', '1'));
  const usual = await distance.medianOf(turns, small);
  const afterWide = await distance.medianOf(turns, async () => {
    await ask('planner', `${children}`);
    return distance.medianOf(1, small);
  });

  let posters = 0;
  const firstPosts = (count: number) =>
    distance.medianOf(turns, async () => {
      const poster = await far(`poster${posters++}`);
      return distance.trips(1, () => times(count, () => poster.post({ channel: 'team.log', text: 'hello' })));
    });
  const [first100, first2000] = [await firstPosts(100), await firstPosts(2_000)];
  return { answer, queued, read, notRun, first100, first2000, afterWide: rounded(afterWide / usual) };
}

export async function farJetStream({ ends }: Place, distance: Distance, asked: Asked) {
  const { turns, posts } = sizesOf(asked);
  const mesh = await startMesh({ durability: 'strict', open: true });
  ends.push(mesh.dispose);
  const near = await mesh.connect('manager');
  const far = await connect({ servers: (await distance.to(mesh.url)).host });
  ends.push(() => far.close());
  const manager = await jetstreamManager(near);
  await manager.streams.add({ name: 'POSTS', subjects: ['news'] });
  await manager.consumers.add('POSTS', { durable_name: 'reader', ack_policy: 'explicit' });
  const consumer = await jetstream(far).consumers.get('POSTS', 'reader');
  const read = await distance.medianOf(turns, async () => {
    await times(posts, () => jetstream(near).publish('news', 'hello'));
    return distance.trips(posts, async () => {
      for await (const message of await consumer.fetch({ max_messages: posts, expires: 600_000 }))
        await message.ackAck();
    });
  });
  return { read };
}

export async function farBullmq(place: Place, distance: Distance, asked: Asked) {
  const { turns, questions, jobs } = sizesOf(asked);
  const { bullmq, connection, ready } = await startBullmq(place);
  const port = Number((await distance.to(`redis://${connection.host}:${connection.port}`)).port);
  const [queue, events] = [new bullmq.Queue('jobs', { connection }), new bullmq.QueueEvents('jobs', { connection })];
  await ready(queue, events, new bullmq.Worker('jobs', async () => 'done', { connection: { ...connection, port } }));
  const ask = async () => (await queue.add('job', 'hello')).waitUntilFinished(events);
  return {
    answer: await distance.medianOf(questions, () => distance.trips(1, ask)),
    queued: await distance.medianOf(turns, () => distance.trips(jobs, () => times(jobs, ask))),
  };
}
