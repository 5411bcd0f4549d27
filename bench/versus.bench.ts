/**
 * The same work on plane3, on plain JetStream and on a model of plane3's writes, all on the same nats-server with strict
 * durability: one sender awaits each post of 200 bytes, and every member awaits each confirmation. The figures are medians
 * of runs that take turns.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Asked, Bench } from './bench.ts';
import { median, rounded } from './figures.ts';
import { heldBy } from './processes.ts';
import { model, type Open, plain, plane3 } from './versus/systems.ts';

/** Posts of a run, by members. */
const POSTS: Record<number, number> = { 10: 400, 100: 200 };
const SINGLE_POSTS = 20;
const PATIENCE_MS = 120_000;

const SYSTEMS = { plane3, model, plain };

type Name = keyof typeof SYSTEMS;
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
    const before = Object.entries(pids).map(([name, pid]) => ({ name, pid, ...heldBy(pid) }));
    const began = performance.now();
    await deliver(posts);
    const copies = posts * members;
    const figures: Figures = { copiesPerSecond: (copies * 1_000) / (performance.now() - began) };
    await pause(1_000);
    for (const { name, pid, cpuMs, writes } of before) {
      const now = heldBy(pid);
      figures[`${name}Us`] = ((now.cpuMs - cpuMs) * 1_000) / copies;
      figures[`${name}Writes`] = (now.writes - writes) / copies;
    }
    for (let n = 0; n < SINGLE_POSTS; n++) await deliver(1).then(() => pause(80));
    return { ...figures, latencyMs: median([...latencies.values()].slice(-SINGLE_POSTS * members)) };
  };
  return { run, close };
}

async function compare(
  members: number,
  runs: number,
  { quick, isSlowDisk, say }: Asked,
): Promise<Record<string, unknown>> {
  const contenders = new Map<string, Contender>();
  const posts = (quick ? 4_000 / members : Number(POSTS[members])) / (isSlowDisk ? 4 : 1);
  const turns: Record<string, Figures>[] = [];
  try {
    for (const [name, open] of Object.entries(SYSTEMS)) contenders.set(name, await contender(open, members));
    while (turns.length < (quick ? 1 : runs)) {
      say(`${members} members, run ${turns.length + 1}`);
      const turn: Record<string, Figures> = {};
      for (const [name, { run }] of contenders) turn[name] = await run(posts);
      turns.push(turn);
    }
  } finally {
    await Promise.all([...contenders.values()].map(({ close }) => close()));
  }
  const ratiosOfRuns = (figure: string, to: Name): number[] =>
    turns.map((turn) => Number(turn.plane3?.[figure]) / Number(turn[to]?.[figure]));
  const ratio = (figure: string, to: Name): number => rounded(median(ratiosOfRuns(figure, to)));
  const ratios = (to: Name): Figures => ({
    throughputRatio: ratio('copiesPerSecond', to),
    latencyRatio: ratio('latencyMs', to),
    clientTimeRatio: ratio('clientsUs', to),
  });
  const medians = (of: string): Figures =>
    Object.fromEntries(
      Object.keys(turns[0]?.[of] ?? {}).map((figure) => [
        figure,
        rounded(median(turns.map((turn) => Number(turn[of]?.[figure]))), 1),
      ]),
    );
  return {
    ...ratios('plain'),
    throughputRatiosOfRuns: ratiosOfRuns('copiesPerSecond', 'plain').map((each) => rounded(each)),
    toModel: { ...ratios('model'), daemonTimeRatio: ratio('daemonUs', 'model') },
    ...Object.fromEntries(Object.keys(SYSTEMS).map((name) => [name, medians(name)])),
  };
}

export const bench: Bench = {
  parts: ['10', '100'],
  async run(asked) {
    const isWanted = (part: string): boolean => asked.parts.length === 0 || asked.parts.includes(part);
    return {
      ...(isWanted('10') ? await compare(10, asked.isSlowDisk ? 3 : 5, asked) : {}),
      ...(isWanted('100') ? { hundredMembers: await compare(100, 3, asked) } : {}),
    };
  },
};
