/**
 * A request whose planner asks several children at once, with `work()` and `job.ask`: beside the floor, which makes the same
 * posts by hand on durable channels, and beside a BullMQ flow. Handlers do nothing, and each worker has 20 slots.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { textOf } from 'plane3/client';
import { median, rounded } from '../figures.ts';
import { LANES, serve, startBullmq } from './systems.ts';

const TURNS = 5;
const WIDTH = 3;
const IN_FLIGHT = 10;

async function ours(add) {
  const [web, planner, specialist] = [await add('web'), await add('chief'), await add('specialist')];
  const plan = async ({ message, ask }) => {
    const replies = await Promise.all(JSON.parse(textOf(message)).map((text) => ask({ to: specialist.name, text })));
    return JSON.stringify(replies.map(textOf));
  };
  void specialist.work(({ message }) => textOf(message).toUpperCase(), { concurrency: LANES });
  void planner.work(plan, { concurrency: LANES });
  return async (tasks) => JSON.parse(textOf(await web.ask({ to: planner.name, text: JSON.stringify(tasks) })));
}

async function floor(add) {
  const [agents, waiting] = [{}, new Map()];
  const ask = (from, channel, task, key = randomUUID()) =>
    new Promise((resolve, reject) => {
      waiting.set(key, resolve);
      agents[from].post({ channel, text: JSON.stringify({ key, from, task }) }).catch(reject);
    }).finally(() => waiting.delete(key));
  const handlers = {
    middle: (tasks) => Promise.all(tasks.map((task) => ask('middle', 'bottom', task))),
    bottom: (task) => task.toUpperCase(),
  };
  const names = ['top', 'middle', 'bottom'];
  for (const name of names) {
    agents[name] = await add(name, { read: names, post: names });
    await agents[name].join(name);
    serve(agents[name], async ({ message }) => {
      const { key, from, task, answer } = JSON.parse(textOf(message));
      if (answer !== undefined) return waiting.get(key)(answer);
      return agents[name].post({ channel: from, text: JSON.stringify({ key, answer: await handlers[name](task) }) });
    });
  }
  return (tasks) => ask('top', 'middle', tasks);
}

async function flow(place) {
  const { bullmq, connection, ready } = await startBullmq(place);
  const options = { connection, concurrency: LANES };
  const [flows, events] = [new bullmq.FlowProducer({ connection }), new bullmq.QueueEvents('planner', { connection })];
  await ready(
    flows,
    events,
    new bullmq.Worker('specialist', async (job) => job.data.toUpperCase(), options),
    new bullmq.Worker('planner', async (job) => Object.values(await job.getChildrenValues()), options),
  );
  return async (tasks) => {
    const children = tasks.map((data) => ({ name: 'task', queueName: 'specialist', data }));
    return (await flows.add({ name: 'request', queueName: 'planner', children })).job.waitUntilFinished(events);
  };
}

let made = 0;

/** The milliseconds that a request with so many children takes. */
async function time(request, width) {
  const tasks = Array.from({ length: width }, () => `task ${made++} `.padEnd(200, 'x'));
  const began = performance.now();
  const answers = await request(tasks);
  const ms = performance.now() - began;
  if (`${answers.sort()}` !== `${tasks.sort()}`.toUpperCase()) throw new Error(`a wrong answer to ${tasks[0]}`);
  return ms;
}

async function perSecond(request, count) {
  const began = performance.now();
  let left = count;
  const lane = async () => {
    while (left-- > 0) await time(request, WIDTH);
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane));
  return (count * 1_000) / (performance.now() - began);
}

async function measure(request) {
  // Entries are removed a moment after their confirmation, which must not fall into the next system's turn.
  await pause(600);
  const took = [];
  while (took.length < 30) took.push(await time(request, WIDTH));
  return { latencyMs: median(took), perSecond: await perSecond(request, 150), of300Ms: await time(request, 300) };
}

export async function trees(place, add, { quick, say }) {
  const systems = { floor: await floor(add), plane3: await ours(add), bullmq: await flow(place) };
  for (const request of Object.values(systems)) await perSecond(request, 30);
  const turns = [];
  while (turns.length < (quick ? 1 : TURNS)) {
    say(`trees, turn ${turns.length + 1}`);
    turns.push({
      floor: await measure(systems.floor),
      plane3: { ...(await measure(systems.plane3)), of3000Ms: await time(systems.plane3, 3_000) },
      bullmq: await measure(systems.bullmq),
    });
  }
  const medianOf = (figure, digits) => rounded(median(turns.map(figure)), digits);
  const toFloor = (name) => medianOf((turn) => turn.plane3[name] / turn.floor[name]);
  const figuresOf = (system) =>
    Object.fromEntries(Object.keys(turns[0][system]).map((name) => [name, medianOf((turn) => turn[system][name], 1)]));
  return {
    throughputRatio: toFloor('perSecond'),
    latencyRatio: toFloor('latencyMs'),
    of300Ratio: toFloor('of300Ms'),
    of3000To300: medianOf(({ plane3 }) => plane3.of3000Ms / plane3.of300Ms),
    ...Object.fromEntries(Object.keys(systems).map((system) => [system, figuresOf(system)])),
  };
}
