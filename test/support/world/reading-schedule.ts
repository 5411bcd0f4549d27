/** What happens in a world with a real client, and when: drawn from its seed. */
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';
import type { WorldClient } from './client.ts';
import { type Program, programs, readAll } from './programs.ts';
import { CHANNEL, ReadingWorld } from './reading-world.ts';

const READS = 6;
const LONGEST_MS = 3_600_000;

async function waitFor({ time }: ReadingWorld, is: () => boolean): Promise<void> {
  while (!is()) await time.pause(100);
}

async function join(world: ReadingWorld): Promise<void> {
  world.startDaemon();
  await waitFor(world, () => world.isServed);
  world.join(world.agent, CHANNEL);
  await waitFor(world, () => world.agent.knows(CHANNEL).open !== undefined);
}

async function post(world: ReadingWorld): Promise<void> {
  const { random, time } = world;
  const addressed = random.pick([0.05, 0.5]);
  for (let bursts = 5; bursts > 0; bursts--) {
    await waitFor(world, () => world.broker.isUp);
    for (let posts = bursts === 5 ? 40 : random.pick([1, 2, 6, 20]); posts > 0; posts--) {
      if (random.chance(0.05)) world.postLive();
      else world.postDurable(random.chance(addressed));
    }
    await time.pause(random.below(random.pick([100, 5_000])));
  }
}

/** Each fault returns how to end it. */
const faults: readonly ((world: ReadingWorld) => Promise<() => void>)[] = [
  async (world) => {
    const clients = [...world.clients];
    world.say('the line is cut');
    for (const { line } of clients) line.cut(true);
    return () => {
      for (const client of clients) client.line.cut(!world.clients.has(client));
    };
  },
  async (world) => {
    world.say('the broker is away');
    world.broker.stop();
    return () => world.broker.start();
  },
  async (world) => {
    await world.killDaemon();
    return () => world.startDaemon();
  },
];

async function disturb(world: ReadingWorld): Promise<void> {
  const { random, time } = world;
  for (let count = world.isCalm ? 0 : 4; count > 0; count--) {
    await time.pause(random.below(random.pick([300, 5_000])));
    const end = await random.pick(faults)(world);
    await time.pause(random.pick([20, 1_000, 12_000]));
    world.say('the fault ends');
    end();
  }
}

async function run(world: ReadingWorld, client: WorldClient, program: Program): Promise<void> {
  try {
    await program(world, client);
  } catch (error) {
    if (world.isCalm || !(error instanceof Plane3Error && error.is('client.pull-lost'))) throw error;
  }
  world.letGo(client);
  world.ended();
}

async function close(world: ReadingWorld, client: WorldClient): Promise<void> {
  world.say('a client closes');
  await client.close();
  world.clients.delete(client);
}

/** One process of the agent after another, each with one or more reads. */
async function read(world: ReadingWorld, choice: readonly Program[]): Promise<void> {
  const { random, time } = world;
  let client = world.startClient();
  for (let reads = READS; reads > 0; reads--) {
    await time.pause(random.pick([0, 0, 1_000]));
    await run(world, client, random.pick(choice));
    if (!random.chance(0.2)) continue;
    await close(world, client);
    client = world.startClient();
  }
  await close(world, client);
}

/** Everything is well, and the agent reads until the stores are empty. */
async function finish(world: ReadingWorld): Promise<void> {
  const { time } = world;
  const client = world.startClient();
  const isDone = () => world.isServed && world.left().length === 0;
  for (let tries = 0; tries < 30; tries++) {
    if (world.alive.length === 0) world.startDaemon();
    await run(world, client, readAll);
    await time.pause(1_000 * tries);
    if (isDone() && world.pending.length === 0) break;
  }
  await close(world, client);
  // A worker that stops during a fault may never learn that its confirmation has arrived.
  const lost = world.pending.filter(({ seen, isAddressed }) => world.isCalm || (isAddressed && seen === 0));
  world.wrong.push(...lost.map(({ seq }) => `#${seq} is gone without a confirmation`), ...world.left());
}

async function story(world: ReadingWorld, choice: readonly Program[]): Promise<void> {
  await join(world);
  await Promise.all([post(world), disturb(world), read(world, choice), world.isAlone || read(world, choice)]);
  await finish(world);
}

/** Lives through a seed; the world has everything that went wrong. */
export async function liveReading(seed: number): Promise<ReadingWorld> {
  const world = new ReadingWorld(seed);
  const { random, network, time } = world;
  await time.inProcess(async () => {
    let isOver = false;
    story(world, seed % 2 === 0 ? programs.reads : programs.workers)
      .catch((error) => world.wrong.push(error.stack))
      .finally(() => (isOver = true));
    while (!isOver && world.wrong.length === 0) {
      const isBusy = (await network.step()) || (await network.step());
      time.advance(isBusy ? random.next() / 4 : time.untilNext());
      world.look();
      world.must(world.now < LONGEST_MS, 'a read or a close has not ended within an hour');
    }
  });
  return world;
}
