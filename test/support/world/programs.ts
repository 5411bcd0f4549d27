/** The ways in which an agent's code reads. Each is one read, from its beginning to its end, with habits drawn from the seed. */
import type { Surfaced } from '../../../src/client/reading/receiver.ts';
import { runPool } from '../../../src/client/working/pool.ts';
import { withDefaults } from '../../../src/client/working/rules.ts';
import type { Runner } from '../../../src/client/working/runner.ts';
import { ACK_WAIT_MS } from '../memory/consumer.ts';
import type { WorldClient } from './client.ts';
import type { ReadingWorld } from './reading-world.ts';

export type Program = (world: ReadingWorld, client: WorldClient) => Promise<void>;

const NO_LIMIT = Number.POSITIVE_INFINITY;
const LONG_MS = ACK_WAIT_MS + 10_000;

/** Returns what a handler waits for: mostly one time, and now and then longer than a prefetch keeps, or than the ack wait. */
function handlingOf({ random, time }: ReadingWorld): () => Promise<void> {
  const usualMs = random.pick([0, 2, 2, 40, 700]);
  return () =>
    time.pause(
      random.weighted([
        [60, usualMs],
        [2, 700],
        [0.3, LONG_MS],
      ]),
    );
}

function abortedAfter({ time }: ReadingWorld, ms: number): AbortSignal {
  const controller = new AbortController();
  void time.pause(ms).then(() => controller.abort());
  return controller.signal;
}

async function settle(world: ReadingWorld, client: WorldClient, post: Surfaced): Promise<void> {
  world.mustBeReserved(post);
  if (post.durable && world.random.chance(0.02)) await world.retryLater(post, world.random.pick([300, 3_000]));
  else await world.confirm(client, post);
}

const loop: Program = async (world, client) => {
  const { random } = world;
  const handle = handlingOf(world);
  const options = {
    limit: random.pick([1, 5, 30, NO_LIMIT, NO_LIMIT]),
    idleMs: random.pick([0, 0, 400]),
    follow: random.chance(0.3),
  };
  const signal = options.follow ? abortedAfter(world, random.below(8_000)) : undefined;
  world.say(`a loop begins: ${JSON.stringify(options)}`);
  world.wants(true);
  let [taken, askedAt, isLeft] = [0, world.now, false];
  for await (const post of client.inbox.read({ ...options, signal })) {
    world.surfaced(client, post);
    world.mustBeFresh(client, post);
    taken++;
    world.wants(false);
    await handle();
    isLeft = random.chance(0.03);
    if (!isLeft || random.chance(0.5)) await settle(world, client, post);
    world.letGo(client);
    if (isLeft) break;
    askedAt = world.now;
    world.wants(true);
  }
  world.must(taken <= options.limit, `a loop has got ${taken} posts`);
  if (isLeft || taken === options.limit || signal?.aborted) return;
  world.must(!options.follow, 'a following loop has ended by itself');
  world.drained(client, askedAt);
};

/** Calls `take` once, and checks its posts. */
async function taken(world: ReadingWorld, client: WorldClient, take) {
  const options = { limit: world.random.pick([1, 3, 20]), waitMs: world.random.pick([0, 0, 2_000]) };
  world.say(`a batch is asked for: ${JSON.stringify(options)}`);
  const askedAt = world.now;
  world.wants(true);
  const batch = await take(options);
  world.wants(false);
  const { posts } = batch;
  for (const post of posts) world.surfaced(client, post);
  world.must(posts.length <= options.limit, `a batch has ${posts.length} posts`);
  if (posts.length < options.limit) world.drained(client, askedAt);
  await world.time.pause(world.random.pick([0, 2, 2, 40, 700, LONG_MS]));
  return batch;
}

const batch: Program = async (world, client) => {
  const { posts, giveBack } = await taken(world, client, (options) => client.inbox.take(options));
  const done = world.random.chance(0.5) ? posts : posts.slice(0, world.random.below(posts.length));
  await Promise.all(done.map((post) => settle(world, client, post)));
  world.letGo(client);
  await giveBack();
};

const openRead: Program = async (world, client) => {
  const read = client.inbox.open();
  try {
    for (let batches = 1 + world.random.below(4); batches > 0; batches--) {
      const { posts } = await taken(world, client, async (options) => ({ posts: await read.take(options) }));
      if (world.random.chance(0.8)) await Promise.all(posts.map((post) => settle(world, client, post)));
    }
  } finally {
    world.letGo(client);
    await read.end();
  }
};

function runnerOf(world: ReadingWorld, client: WorldClient): Runner {
  const handle = handlingOf(world);
  return {
    replies: false,
    start: (post) => {
      world.surfaced(client, post);
      let isEnded = false;
      return {
        ended: handle().then(() => {
          if (!isEnded) world.mustBeReserved(post);
          return { type: 'run.succeeded' };
        }),
        overdue: () => new Promise(() => {}),
        terminate: async () => {
          isEnded = true;
          world.letGo(client, post);
        },
        kill: async () => {},
        result: () => undefined,
      };
    },
  };
}

const worker: Program = async (world, client) => {
  const { random } = world;
  const given = {
    concurrency: random.pick([1, 1, 3]),
    addressed: random.chance(0.7),
    limit: random.pick([3, 5, 12, NO_LIMIT]),
    drainMs: random.pick([0, 2_000]),
  };
  world.say(`a worker begins: ${JSON.stringify(given)}`);
  const stop = new AbortController();
  const drain = stop.signal;
  const stopAfter = (ms: number) => void world.time.pause(ms).then(() => stop.abort());
  stopAfter(random.below(8_000));
  let confirmed = 0;
  const stopping = world.working(client, given.concurrency, () => given.limit - confirmed);
  let isRunning = true;
  drain.addEventListener('abort', () => {
    if (!isRunning) return;
    world.say('the worker is asked to stop');
    stopping();
  });
  const outcome = (told) => {
    world.must(isRunning, `a worker has reported #${told.seq} after its end`);
    world.outcome(client, told, given.addressed);
    if (told.outcome === 'confirmed') confirmed++;
    // A stop soon after an outcome meets the next pull or page on its way.
    if (random.chance(0.08)) stopAfter(random.next() * 4);
  };
  const listener = { outcome, stalled: () => {}, paused: () => {} };
  await runPool(client, { runner: runnerOf(world, client), rules: withDefaults(given), listener, drain });
  isRunning = false;
  stopping();
  const isShort = confirmed < given.limit && world.isCalm && !drain.aborted;
  world.must(confirmed <= given.limit && !isShort, `a worker has ended after ${confirmed} posts`);
};

export const programs = { reads: [loop, loop, loop, batch, openRead, worker], workers: [worker] };

/** Reads and confirms what is pending. */
export const readAll: Program = async (world, client) => {
  for await (const post of client.inbox.read()) {
    world.surfaced(client, post);
    await world.confirm(client, post);
  }
};
