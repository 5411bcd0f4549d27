/** The nodes of a cluster, as an operator runs them: `cotal cluster init`, then nats-server in each folder. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { findNatsServer } from '../../src/services/local/broker/nats-binary.ts';
import { greetingOf } from '../../src/services/nats/connection/greeting.ts';
import { freeNodePorts } from '../../src/torture/brokers.ts';
import type { RunningNode } from './silent-node.ts';
import { until } from './until.ts';
import type { Workstation } from './workstation.ts';

export interface TestNode {
  readonly name: string;
  readonly url: string;
  readonly folder: string;
  start(): Promise<void>;
  kill(): Promise<void>;
  signal(signal: NodeJS.Signals): void;
  running(): RunningNode;
}
type NodeFolder = Pick<TestNode, 'name' | 'url' | 'folder'>;

export function nodeAt(node: NodeFolder & { env?: Record<string, string> }): TestNode {
  const log = join(node.folder, 'log');
  let child: ChildProcess;
  return {
    ...node,
    start: async () => {
      const { path } = await findNatsServer();
      child = spawn(path, ['-c', 'nats.conf', '-l', log], {
        cwd: node.folder,
        env: { ...process.env, ...node.env },
        stdio: 'ignore',
      });
      await until(async () => 'line' in (await greetingOf(node.url, 5_000)), `${node.name} does not listen`);
    },
    kill: async () => {
      if (child.kill('SIGKILL')) await once(child, 'exit');
    },
    signal: (signal) => void child.kill(signal),
    running: () => ({ pid: child.pid as number, config: join(node.folder, 'nats.conf'), log }),
  };
}

/** `station.dispose` ends them. */
export async function startNodes(
  station: Workstation,
  words: readonly string[] = [],
  count = 3,
  env = {},
): Promise<TestNode[]> {
  const addresses = (await freeNodePorts(count)).flatMap((port) => ['--node', `127.0.0.1:${port}`]);
  const init = await station.run(['cluster', 'init', ...addresses, '--out', 'nodes', '--json', ...words]);
  if (init.code !== 0) throw new Error(init.stdout + init.stderr);
  const nodes = init.json<{ nodes: NodeFolder[] }>().nodes.map((node) => nodeAt({ ...node, env }));
  await Promise.all(nodes.map((node) => node.start()));
  return nodes;
}
