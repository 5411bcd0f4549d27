/**
 * What connected agents cost that are mostly idle, and get one post at a time. On one server, the same posts first go to
 * the model and to plain JetStream of `versus`. The part `cluster` has three nodes, one of which is killed in the end.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Asked, Bench } from './bench.ts';
import { median, rounded } from './figures.ts';
import { type Fleet, withFleet } from './fleet/fleet.ts';
import { Rounds } from './fleet/rounds.ts';
import { heldBy } from './processes.ts';
import { model, type Open, plain } from './versus/systems.ts';

interface Load {
  readonly agents: number;
  readonly posts: number;
  readonly isCluster: boolean;
}

const LOADS: Record<string, Load> = {
  small: { agents: 30, posts: 9, isCluster: false },
  large: { agents: 1_000, posts: 5, isCluster: false },
  cluster: { agents: 300, posts: 5, isCluster: true },
};
const QUICK_AGENTS = 150;
/** Each clock of an idle reader comes round in this time. */
const IDLE_MS = 30_000;
const STATUS_RUNS = 3;

type Figures = Record<string, number>;

/** Multiplies each figure, and adds their sum as `all`. */
function scaled(figures: Figures, factor: number): Figures {
  const all = Object.values(figures).reduce((sum, figure) => sum + figure, 0);
  return Object.fromEntries(Object.entries({ all, ...figures }).map(([name, of]) => [name, rounded(of * factor, 1)]));
}

/** Returns a function that tells the processor time since this call, in milliseconds. */
function cpuFromNow(pids: Fleet['pids']): () => Figures {
  const usedBy = (group: readonly number[]): number => group.reduce((sum, pid) => sum + heldBy(pid).cpuMs, 0);
  const groups = Object.entries(pids).map(([name, group]) => ({ name, group, before: usedBy(group) }));
  return () => Object.fromEntries(groups.map(({ name, group, before }) => [name, usedBy(group) - before]));
}

async function baseline(open: Open, { agents, posts }: Load): Promise<{ postMs: number; postCpuMs: Figures }> {
  const rounds = new Rounds(agents);
  const { post, pids, close } = await open(agents, () => {}, rounds.confirmed);
  try {
    await rounds.oneMs(post);
    const cpu = cpuFromNow(Object.fromEntries(Object.entries(pids).map(([name, pid]) => [name, [pid]])));
    const postMs = await rounds.medianMs(post, posts);
    return { postMs, postCpuMs: scaled(cpu(), 1 / posts) };
  } finally {
    await close();
  }
}

async function posting(fleet: Fleet, rounds: Rounds, { agents, posts }: Load) {
  await rounds.oneMs(fleet.post);
  fleet.takeSent();
  const cpu = cpuFromNow(fleet.pids);
  const postMs = await rounds.medianMs(fleet.post, posts);
  const { pull = 0, ack = 0, channelRoute = 0 } = fleet.takeSent();
  return {
    postMs,
    copiesPerSecond: Math.round((agents * 1_000) / postMs),
    postCpuMs: scaled(cpu(), 1 / posts),
    messagesPerPost: scaled({ pull, ack, channelRoute }, 1 / posts),
  };
}

async function idling(fleet: Fleet, ms: number) {
  fleet.takeSent();
  const cpu = cpuFromNow(fleet.pids);
  await pause(ms);
  return { idleMessagesPerMinute: scaled(fleet.takeSent(), 60_000 / ms), idlePercentOfCore: scaled(cpu(), 100 / ms) };
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return Math.round(performance.now() - began);
}

function ofPlane3(load: Load, { checkout, quick, say }: Asked) {
  const rounds = new Rounds(load.agents);
  say(`${load.agents} agents connect`);
  return withFleet({ ...load, checkout, confirmed: rounds.confirmed }, async (fleet) => {
    say('one post at a time');
    const posted = await posting(fleet, rounds, load);
    say('idle');
    const idle = await idling(fleet, quick ? IDLE_MS / 3 : IDLE_MS);
    say('cotal status');
    const statusTimes: number[] = [];
    while (statusTimes.length < STATUS_RUNS) statusTimes.push(await timed(fleet.status));
    say(load.isCluster ? 'a node is killed' : 'the mesh restarts');
    const interruptionMs = await timed(fleet.interrupt);
    const firstPostMs = await rounds.oneMs(fleet.post);
    return { ...posted, ...idle, statusMs: median(statusTimes), interruptionMs, firstPostMs };
  });
}

async function measure(load: Load, asked: Asked): Promise<object> {
  const { agents } = load;
  if (load.isCluster) return { agents, plane3: await ofPlane3(load, asked) };
  asked.say(`${agents} agents on plain JetStream and on the model`);
  const others = { plain: await baseline(plain, load), model: await baseline(model, load) };
  const plane3 = await ofPlane3(load, asked);
  return {
    agents,
    postRatioToModel: rounded(plane3.postMs / others.model.postMs),
    postRatioToPlain: rounded(plane3.postMs / others.plain.postMs),
    plane3,
    ...others,
  };
}

export const bench: Bench = {
  parts: Object.keys(LOADS),
  takesCheckout: true,
  async run(asked) {
    const figures: Record<string, object> = {};
    for (const [part, load] of Object.entries(LOADS)) {
      if (asked.parts.length > 0 && !asked.parts.includes(part)) continue;
      const agents = asked.quick ? Math.min(load.agents, QUICK_AGENTS) : load.agents;
      figures[part] = await measure({ ...load, agents }, asked);
    }
    return figures;
  },
};
