/**
 * The same work on plane3 and on plain JetStream, on the same nats-server with strict durability: one sender awaits each
 * post of 200 bytes, and every member awaits each confirmation. The figures are medians of runs that take turns.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Asked, Bench } from './bench.ts';
import { median, rounded } from './figures.ts';
import { heldBy } from './processes.ts';
import { type Open, plain, plane3, workQueueRate } from './versus/systems.ts';

const POSTS = 400;
const SINGLE_POSTS = 20;
const PATIENCE_MS = 120_000;

type Figures = Record<string, number>;
interface Contender {
  run(posts: number): Promise<Figures>;
  close(): Promise<void>;
}

async function contender(open: Open, members: number): Promise<Contender> {
  const sentAt: number[] = [];
  /** The latency of each copy that has surfaced. */
  const latencies = new Map<string, number>();
  const { pids, post, close } = await open(members, (member, text) => {
    const nth = Number.parseInt(text, 10);
    latencies.set(`${member}/${nth}`, performance.now() - (sentAt[nth] ?? Number.NaN));
  });
  const deliver = async (posts: number): Promise<void> => {
    for (let n = 0; n < posts; n++) await post(`${sentAt.push(performance.now()) - 1} `.padEnd(200, 'x'));
    for (const end = performance.now() + PATIENCE_MS; latencies.size < sentAt.length * members; await pause(2)) {
      if (performance.now() > end) throw new Error(`${latencies.size} of ${sentAt.length * members} copies surfaced`);
    }
  };
  await deliver(30);
  const run = async (posts: number): Promise<Figures> => {
    await pause(1_000);
    const before = Object.entries(pids).map(([name, pid]) => ({ name, pid, cpuMs: heldBy(pid).cpuMs }));
    const began = performance.now();
    await deliver(posts);
    const copies = posts * members;
    const figures: Figures = { copiesPerSecond: (copies * 1_000) / (performance.now() - began) };
    await pause(1_000);
    for (const { name, pid, cpuMs } of before) figures[`${name}Us`] = ((heldBy(pid).cpuMs - cpuMs) * 1_000) / copies;
    for (let n = 0; n < SINGLE_POSTS; n++) await deliver(1).then(() => pause(80));
    return { ...figures, latencyMs: median([...latencies.values()].slice(-SINGLE_POSTS * members)) };
  };
  return { run, close };
}

async function compare(members: number, runs: number, { quick, say }: Asked): Promise<Record<string, unknown>> {
  const [ours, theirs] = [await contender(plane3, members), await contender(plain, members)];
  const pairs: Record<'plane3' | 'plain', Figures>[] = [];
  const posts = quick ? 4_000 / members : POSTS;
  try {
    while (pairs.length < (quick ? 1 : runs)) {
      say(`${members} members, run ${pairs.length + 1}`);
      pairs.push({ plane3: await ours.run(posts), plain: await theirs.run(posts) });
    }
  } finally {
    await Promise.all([ours.close(), theirs.close()]);
  }
  const ratio = (name: string): number =>
    rounded(median(pairs.map((pair) => Number(pair.plane3[name]) / Number(pair.plain[name]))));
  const medians = (of: 'plane3' | 'plain'): Figures =>
    Object.fromEntries(
      Object.keys(pairs[0]?.[of] ?? {}).map((name) => [
        name,
        rounded(median(pairs.map((pair) => Number(pair[of][name]))), 1),
      ]),
    );
  return {
    throughputRatio: ratio('copiesPerSecond'),
    latencyRatio: ratio('latencyMs'),
    clientTimeRatio: ratio('clientsUs'),
    workQueuePerSecond: await workQueueRate(members, posts),
    plane3: medians('plane3'),
    plain: medians('plain'),
  };
}

export const bench: Bench = {
  parts: ['10', '100'],
  async run(asked) {
    const isWanted = (part: string): boolean => asked.parts.length === 0 || asked.parts.includes(part);
    return {
      ...(isWanted('10') ? await compare(10, 5, asked) : {}),
      ...(isWanted('100') ? { hundredMembers: await compare(100, 3, asked) } : {}),
    };
  },
};
