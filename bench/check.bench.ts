/**
 * What the check of the broker's files adds to `cotal up`, with 1 GB of history and 100,000 pending posts: after a clean
 * stop, and after a crash of the broker. The baseline is the same start with the check turned off. The runs are interleaved,
 * and start neither daemon nor manager. The broker's own start varies by seconds, so the processor time of `up` is given too.
 */
import { spawnSync } from 'node:child_process';
import { globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { MeshSettings } from '../src/domain/launcher/mesh-settings.ts';
import { saveSettings } from '../src/services/local/broker/saved-settings.ts';
import { readProcess } from '../src/services/local/processes/process-record.ts';
import { until } from '../test/support/until.ts';
import type { Asked, Bench } from './bench.ts';
import { CHECKOUT } from './child.ts';
import { median, rounded } from './figures.ts';
import { owe } from './scale/backlog.ts';
import { CHANNEL } from './scale/copying.ts';
import { addMembers, type BenchSpace, connectAllowed, openSpace, postAll, posts } from './space.ts';

const MEMBERS = 100;
const POSTS_AT_ONCE = 5_000;
/** With its subject and id, such a post makes a record of about 600 bytes. */
const POST_BYTES = 460;
const SETTINGS: MeshSettings = {
  version: 1,
  mode: 'auth',
  host: '127.0.0.1',
  port: 4222,
  durability: 'relaxed',
  tls: false,
  spaces: { main: {} },
};
const PRINT_USAGE = "process.on('exit',()=>console.error(JSON.stringify(process.resourceUsage())))";

const bytesOf = (root: string, streams: string): number =>
  globSync(`${root}/.cotal/broker/store/jetstream/*/streams/${streams}/msgs/*.blk`).reduce(
    (sum, path) => sum + statSync(path).size,
    0,
  );

async function fill(space: BenchSpace, { quick, say, at }: Asked): Promise<void> {
  const [history, pending] = quick ? [2e7, 1_000] : [1e9, 100_000];
  say('storing the history');
  const connection = await connectAllowed(space, ['>']);
  for (let n = 0; bytesOf(space.mesh.root, 'CHAT_*') < history; n++) {
    await postAll(connection, posts('main', { channel: `history.${n}`, count: POSTS_AT_ONCE, bytes: POST_BYTES }));
    at(bytesOf(space.mesh.root, 'CHAT_*') / history / 2);
  }
  say('storing the pending entries');
  await owe(space, await addMembers(space, { channel: CHANNEL, count: MEMBERS, durables: true }), pending / MEMBERS);
}

function cotal(root: string, line: string, more: Record<string, string> = {}): string {
  const env = { ...process.env, COTAL_HOME: join(root, 'home'), ...more };
  const { status, stderr } = spawnSync(join(CHECKOUT, 'bin', 'cotal'), [...line.split(' '), '--root', root], { env });
  if (status !== 0 || stderr.includes('damaged')) throw new Error(`cotal ${line}: ${stderr}`);
  return String(stderr);
}

function up(root: string, check: string): { s: number; cpuS: number; peakMiB: number } {
  const env = { COTAL_STORE_CHECK: check, NODE_OPTIONS: `--import=data:text/javascript,${PRINT_USAGE}` };
  const began = performance.now();
  const said = cotal(root, 'up --detach --port 0 --durability relaxed --no-delivery --no-manager', env);
  const s = (performance.now() - began) / 1_000;
  const usage: NodeJS.ResourceUsage = JSON.parse(said.trim().split('\n').at(-1) ?? '');
  return { s, cpuS: (usage.userCPUTime + usage.systemCPUTime) / 1e6, peakMiB: usage.maxRSS / 1_024 };
}

async function crash(root: string): Promise<void> {
  const name = { root, what: 'broker', space: 'main' } as const;
  const broker = readProcess(name);
  if (broker.kind !== 'running') throw new Error('the broker does not run');
  process.kill(broker.pid, 'SIGKILL');
  await until(() => readProcess(name).kind !== 'running', 'the end of the broker');
}

async function compare(root: string, end: () => unknown, rounds: number): Promise<Record<string, number>> {
  const runs: Record<'on' | 'off', ReturnType<typeof up>[]> = { on: [], off: [] };
  for (let round = 0; round < rounds; round++) {
    for (const check of ['on', 'off'] as const) {
      await end();
      runs[check].push(up(root, check));
    }
  }
  const of = (check: 'on' | 'off', figure: 's' | 'cpuS' | 'peakMiB'): number =>
    median(runs[check].map((run) => run[figure]));
  return {
    withoutS: rounded(of('off', 's')),
    addedS: rounded(of('on', 's') - of('off', 's')),
    ratio: rounded(of('on', 's') / of('off', 's')),
    addedCpuS: rounded(of('on', 'cpuS') - of('off', 'cpuS')),
    addedMiB: Math.round(of('on', 'peakMiB') - of('off', 'peakMiB')),
  };
}

export const bench: Bench = {
  async run(asked) {
    const space = await openSpace({ durability: 'relaxed' });
    const { root } = space.mesh;
    const rounds = asked.quick ? 1 : 5;
    try {
      await fill(space, asked);
      await space.mesh.stopBroker();
      saveSettings(root, SETTINGS);
      asked.say('starting');
      up(root, 'off');
      const afterStop = await compare(root, () => cotal(root, 'down'), rounds);
      const afterCrash = await compare(root, () => crash(root), rounds);
      return { storeGB: rounded(bytesOf(root, '*') / 1e9), afterStop, afterCrash };
    } finally {
      cotal(root, 'down');
      await space.mesh.dispose();
    }
  },
};
