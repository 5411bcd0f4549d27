/** Makes the nodes of a cluster wait for a frozen one, which they otherwise drop after 6 to 8 s. */
import { readFileSync, writeFileSync } from 'node:fs';
import { until } from './until.ts';

export interface RunningNode {
  readonly pid: number;
  /** The paths of its `nats.conf` and its log. */
  readonly config: string;
  readonly log: string;
}

async function reload({ pid, config, log }: RunningNode, text: string): Promise<void> {
  const reloads = () => readFileSync(log, 'utf8').split('Reloaded server configuration').length;
  const before = reloads();
  writeFileSync(config, text);
  process.kill(pid, 'SIGHUP');
  await until(() => reloads() > before, `${config} was not reloaded`);
}

/** Until the result is disposed, these nodes keep their routes to a silent node, however slow the test is. */
export async function keepSilentRoutes(nodes: readonly RunningNode[]): Promise<AsyncDisposable> {
  const undo = new AsyncDisposableStack();
  for (const node of nodes) {
    const usual = readFileSync(node.config, 'utf8');
    const settings = JSON.parse(usual);
    settings.cluster.ping_max = 1_000;
    await reload(node, JSON.stringify(settings));
    undo.defer(() => reload(node, usual));
  }
  return undo;
}
