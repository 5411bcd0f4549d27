/** The ways to get an answer that are compared. Every write is synced, and an answer is its question's text. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Agent, connectAgent, type Surfaced, textOf } from 'plane3/client';
import { addAgent, openWorkstation } from 'plane3/manager';
import { readProcess } from '../../src/services/local/processes/process-record.ts';
import { CHECKOUT } from '../child.ts';
import { onSameDisk } from '../slow-disk.ts';

export const LANES = 20;
const BULLMQ = ['bullmq@6.9.0', 'ioredis@5.9.2'];
const COTAL = join(CHECKOUT, 'bin/cotal');

export interface System {
  ask(text: string): Promise<string>;
  /** Waits for what it does after an answer. */
  settled?(): Promise<unknown>;
  readonly pids: Readonly<Record<string, number>>;
}
/** `ends` are called in reverse order. */
export interface Place {
  readonly folder: string;
  readonly ends: (() => Promise<unknown>)[];
}

const run = promisify(execFile);

function endsWith({ ends }: Place, child: ChildProcess): void {
  const ended = once(child, 'exit').catch(() => {});
  ends.push(async () => child.kill() && ended);
}

export function serve(agent: Agent, work: (post: Surfaced) => Promise<unknown>): void {
  void (async () => {
    for await (const post of agent.read({ follow: true })) {
      post.hold();
      void work(post).then(post.confirm);
    }
  })();
}

/** One mesh with default settings. `floor` is the same exchange made by hand from two durable channels. */
export async function onPlane3(place: Place) {
  const { folder: root, ends } = place;
  const options = { cwd: root, env: { ...process.env, COTAL_HOME: join(root, 'home') } };
  const up = await run(COTAL, ['up', '--detach', '--port', '0', '--root', root, '--json'], options);
  ends.push(() => run(COTAL, ['down'], options));
  const { url } = JSON.parse(up.stdout).broker;
  const station = await openWorkstation({ root, space: 'main', url });
  ends.push(() => station.close());
  const add = async (name: string, grant: object = { direct: true }): Promise<Agent> => {
    const { credsPath } = await addAgent(station, { name, ...grant });
    const agent = await connectAgent({ url, creds: readFileSync(credsPath, 'utf8') });
    ends.push(() => agent.close());
    return agent;
  };
  const pidOf = (what: 'broker' | 'delivery'): number => Object(readProcess({ root, space: 'main', what })).pid;
  const pids = { clients: process.pid, daemon: pidOf('delivery'), broker: pidOf('broker') };
  const asking = (asker: Agent, to: string): System => ({
    pids,
    ask: async (text) => textOf(await asker.ask({ to, text })),
    settled: async () => {
      const { pending } = await asker.pendingCount();
      if (pending > 0) throw new Error(`${pending} replies stay pending`);
    },
  });

  const [alice, bob] = [await add('alice'), await add('bob'), await add('cat'), await add('away')];
  serve(bob, ({ message }) => bob.reply(message, { text: textOf(message) }));
  const handy = await add('handy');
  void handy.work(({ message }) => textOf(message), { concurrency: LANES });
  const words = ['work', '--as', 'cat', '--reply', '--concurrency', `${LANES}`, '--', 'cat'];
  const working = spawn(COTAL, words, { ...options, stdio: 'ignore' });
  endsWith(place, working);
  const worker = { ...asking(alice, 'cat'), pids: { ...pids, worker: working.pid ?? 0 } };

  const channels = { read: ['questions', 'answers'], post: ['questions', 'answers'] };
  const [carol, dave] = [await add('carol', channels), await add('dave', channels)];
  await Promise.all([carol.join('answers'), dave.join('questions')]);
  const waiting = new Map<string, (text: string) => void>();
  serve(dave, ({ message }) => dave.post({ channel: 'answers', text: textOf(message) }));
  serve(carol, async ({ message }) => waiting.get(textOf(message))?.(textOf(message)));
  const byHand = (text: string): Promise<string> =>
    new Promise<string>((resolve, reject) => {
      waiting.set(text, resolve);
      carol.post({ channel: 'questions', text }).catch(reject);
    }).finally(() => waiting.delete(text));

  return {
    ask: asking(alice, 'bob'),
    work: asking(alice, 'handy'),
    worker,
    floor: { pids, ask: byHand },
    asker: alice,
    add,
  };
}

/** Needs `redis-server`. BullMQ is no dependency, so it is installed into a cache at the first run. */
export async function startBullmq(place: Place) {
  const cache = join(CHECKOUT, 'node_modules/.cache', BULLMQ.join('+'));
  if (!existsSync(join(cache, 'package-lock.json'))) {
    mkdirSync(cache, { recursive: true });
    await run('npm', ['install', '--prefix', cache, '--ignore-scripts', '--no-audit', ...BULLMQ], { cwd: cache });
  }
  const bullmq = createRequire(join(cache, 'package.json'))('bullmq');
  const connection = { host: '127.0.0.1', port: await freePort() };
  const words = `--bind ${connection.host} --port ${connection.port} --appendonly yes --appendfsync always`.split(' ');
  const { program, env } = onSameDisk('redis-server');
  const redis = spawn(program, [...words, '--dir', mkdtempSync(join(place.folder, 'redis-'))], {
    env,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  endsWith(place, redis);
  await new Promise((ready, fail) => {
    redis.stdout.on('data', (line) => /Ready to accept/.test(line) && ready(undefined));
    redis.on('error', (error) => fail(new Error(`redis-server is needed: ${error.message}`)));
    redis.on('exit', (code) => fail(new Error(`redis-server ended with ${code}`)));
  });
  const ready = async (...parts) => {
    for (const part of parts) {
      await part.setMaxListeners(0).waitUntilReady();
      place.ends.push(() => part.close());
    }
  };
  return { bullmq, connection, redis, ready };
}

export async function onBullmq(place: Place): Promise<System> {
  const { bullmq, connection, redis, ready } = await startBullmq(place);
  const { Queue, QueueEvents, Worker } = bullmq;
  const [queue, events] = [new Queue('bob', { connection }), new QueueEvents('bob', { connection })];
  const worker = new Worker('bob', async (job) => job.data, { connection, concurrency: LANES });
  await ready(queue, events, worker);
  return {
    pids: { clients: process.pid, broker: redis.pid ?? 0 },
    ask: async (text) => (await queue.add('question', text)).waitUntilFinished(events),
  };
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}
