/**
 * A mesh with default settings, and agents that have joined one channel and read it, each on its own connection. Only the
 * command and the public libraries are used, so the fleet can be that of another checkout.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Agent } from 'plane3/client';
import { startNodes } from '../../test/support/nodes.ts';
import { countedWayTo, type Sent } from '../../test/support/sent-messages.ts';
import { until } from '../../test/support/until.ts';
import { Workstation } from '../../test/support/workstation.ts';
import type { Post } from './rounds.ts';

const CHANNEL = 'all';
/** Agents that are added and connected at a time. */
const CONCURRENCY = 16;
/** Agents whose messages are counted. Counting those of all would slow the fleet down. */
const SAMPLES = 3;

export interface FleetSetting {
  readonly checkout: string;
  readonly agents: number;
  readonly isCluster: boolean;
  confirmed(agent: number, text: string): void;
}

export interface Fleet {
  readonly post: Post;
  readonly pids: Readonly<Record<string, readonly number[]>>;
  /** The messages that an agent has sent on average since the last call. */
  takeSent(): Sent;
  status(): Promise<unknown>;
  /** Restarts the mesh, or kills a node of a cluster. Resolves once the daemon answers the sender again. */
  interrupt(): Promise<void>;
}

export async function withFleet<T>(setting: FleetSetting, work: (fleet: Fleet) => Promise<T>): Promise<T> {
  const { checkout, agents: size, isCluster, confirmed } = setting;
  const { resolve } = createRequire(join(checkout, 'package.json'));
  const { connectAgent, textOf }: typeof import('plane3/client') = await import(resolve('plane3/client'));
  const { addAgent, openWorkstation }: typeof import('plane3/manager') = await import(resolve('plane3/manager'));
  const station = new Workstation({}, { manager: true, scaled: false, cotal: join(checkout, 'bin/cotal') });
  const agents: Agent[] = [];
  const cotal = async (...words: string[]) => {
    const ran = await station.run([...words, '--json']);
    if (ran.code !== 0) throw new Error(ran.stdout + ran.stderr);
    return ran;
  };
  const read = async (agent: Agent, nth: number): Promise<void> => {
    for await (const post of agent.read({ follow: true })) {
      await post.confirm();
      confirmed(nth, textOf(post.message));
    }
  };
  // The mesh is detached, so a signal to this process does not reach it.
  const abandon = (): void => void station.dispose().finally(() => process.exit(1));
  process.on('SIGINT', abandon).on('SIGTERM', abandon);
  try {
    const nodes = isCluster ? await startNodes(station) : [];
    const where = isCluster ? ['--server', nodes.map((node) => node.url).join()] : ['--port', '0'];
    const { url } = (await cotal('up', '--detach', ...where)).json<{ broker: { url: string } }>().broker;
    const counted = await countedWayTo(nodes.at(-1)?.url ?? url);
    const manager = await openWorkstation({ root: station.root, space: 'main', url });
    const connect = async (asked: Parameters<typeof addAgent>[1], to: string): Promise<Agent> => {
      const { creds } = await addAgent(manager, asked);
      const agent = await connectAgent({ url: to, creds, journal: { tell: () => {} } });
      agents.push(agent);
      return agent;
    };
    const sender = await connect({ name: 'sender', post: [CHANNEL] }, url);
    const samples = new Set(Array.from({ length: SAMPLES }, (_, nth) => Math.floor(((nth + 0.5) * size) / SAMPLES)));
    const waiting = Array(size).keys();
    const addReaders = async (): Promise<void> => {
      for (const nth of waiting) {
        const agent = await connect({ name: `a${nth}`, read: [CHANNEL] }, samples.has(nth) ? counted.url : url);
        await until(async () => (await agent.join(CHANNEL)).state === 'durable', `agent ${nth} is no member`);
        read(agent, nth).catch((error: unknown) => process.stderr.write(`agent ${nth} reads no more: ${error}\n`));
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, addReaders)).finally(() => manager.close());
    const brokers = station.processes().filter(({ line }) => /^\S*nats-server\S* /.test(line));
    const isAnswered = (): Promise<boolean> => sender.pendingCount().then(Boolean, () => false);
    return await work({
      post: (text) => sender.post({ channel: CHANNEL, text }),
      pids: {
        broker: brokers.map(({ pid }) => pid),
        daemon: [Number(station.recorded('delivery'))],
        clients: [process.pid],
      },
      takeSent: () => {
        const sent = Object.entries(counted.sent());
        counted.reset();
        return Object.fromEntries(sent.map(([kind, count]) => [kind, count / samples.size]));
      },
      status: () => cotal('status'),
      interrupt: async () => {
        if (isCluster) await nodes[0]?.kill();
        else await cotal('down').then(() => cotal('up', '--detach', '--port', new URL(url).port));
        await until(isAnswered, 'the daemon does not answer the sender', 120_000);
      },
    }).finally(counted.close);
  } finally {
    await Promise.allSettled(agents.map((agent) => agent.close()));
    await station.dispose();
    process.off('SIGINT', abandon).off('SIGTERM', abandon);
  }
}
