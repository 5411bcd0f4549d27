/**
 * The steps of a fault run and their times, generated from a seed or read from a script. The same seed gives the same
 * steps, but real processes react differently in each run.
 */
import { z } from 'zod';
import { CREW } from './crew-plan.ts';
import { Random } from './random.ts';
import { idOf } from './shapes.ts';

export const DURABLE_CHANNELS = ['ops', 'ops.night', 'dev'] as const;
export const LIVE_CHANNEL = 'lobby';
/** The id that senders use more than once. */
export const REPEATED_ID = 'again';

const at = z.int().min(0);
const agent = z.string().regex(/^[a-z]+\d*$/);
const forMs = z.int().min(0);
const target = z.string();

export const stepSchema = z.discriminatedUnion('do', [
  z.object({ at, do: z.literal('post'), agent, channel: z.string(), id: z.string(), mentions: z.array(z.string()) }),
  z.object({ at, do: z.literal('join'), agent, channel: z.string() }),
  z.object({ at, do: z.literal('leave'), agent, channel: z.string() }),
  z.object({ at, do: z.literal('grant'), agent, read: z.array(z.string()) }),
  z.object({ at, do: z.literal('retire'), agent }),
  /** The agent surfaces posts without confirming them. */
  z.object({ at, do: z.literal('careless'), agent, forMs }),
  /** The agent's handler takes `postMs` for each post. */
  z.object({ at, do: z.literal('busy'), agent, forMs, postMs: z.int().min(0) }),
  /** The agent's handler throws: out of its loop at a post's first attempt, and later it puts the post off. */
  z.object({ at, do: z.literal('throwing'), agent, forMs }),
  /** The agent finishes its post and closes cleanly; a new process takes its place. */
  z.object({ at, do: z.literal('reopen'), agent }),
  /** A calm stretch: the later steps wait until all faults are over and work has resumed. */
  z.object({ at, do: z.literal('calm') }),
  z.object({ at, do: z.literal('kill'), target, forMs }),
  z.object({ at, do: z.literal('stop'), target, forMs }),
  z.object({ at, do: z.literal('restart'), target }),
  z.object({ at, do: z.literal('freeze'), target, forMs }),
  z.object({ at, do: z.literal('cut'), target }),
  z.object({ at, do: z.literal('slow'), target, forMs, delayMs: z.int() }),
  /**
   * Bytes are held back, one way or both. In the end they are released, or dropped with the connection, or the connection
   * is stranded: it stays open and is never read again, while new ones work.
   */
  z.object({
    at,
    do: z.literal('half-open'),
    target,
    forMs,
    ways: z.array(z.enum(['toBroker', 'toClient'])),
    end: z.enum(['release', 'drop', 'strand']),
  }),
  /** The daemon runs with a credential that expires after `lifeS` seconds, and gets a new one after `forMs`. */
  z.object({ at, do: z.literal('expire'), target, forMs, lifeS: z.int().min(1) }),
  /** The daemon runs with a credential that lacks one right. */
  z.object({
    at,
    do: z.literal('deny'),
    target,
    forMs,
    right: z.enum(['entries', 'copies', 'removal', 'memberships']),
  }),
  z.object({ at, do: z.literal('fill'), target, forMs }),
  /** A server and its disk lose power; what was not synced is lost. */
  z.object({ at, do: z.literal('power-cut'), target, forMs }),
  /** The daemon's clock is off by this much, and later jumps by the same amount again. */
  z.object({ at, do: z.literal('skew'), target, forMs, byMs: z.int() }),
  /** A server is cut off from the rest of the cluster. */
  z.object({ at, do: z.literal('partition'), target, forMs }),
]);
export type Step = z.infer<typeof stepSchema>;
export type StepOf<D extends Step['do']> = Extract<Step, { do: D }>;
export type UserActionStep = StepOf<(typeof USER_ACTIONS)[number]>;
export type FaultStep = Exclude<Step, UserActionStep | StepOf<'calm'>>;

const USER_ACTIONS = ['post', 'join', 'leave', 'grant', 'retire', 'careless', 'busy', 'throwing', 'reopen'] as const;
export const needsDisk = (step: Step): boolean => step.do === 'fill' || step.do === 'power-cut';
export const isFault = (step: Step): step is FaultStep =>
  step.do !== 'calm' && !(USER_ACTIONS as readonly string[]).includes(step.do);

export interface ScheduleOptions {
  readonly seed: number;
  readonly durationMs: number;
  readonly agents: number;
  /** Number of servers: 1, or a cluster. */
  readonly servers: number;
  /** Life of a lease. The length of faults depends on it. */
  readonly leaseTtlMs: number;
}

const PATTERNS = [['>'], ['>'], ['ops', 'lobby'], ['ops', 'ops.night'], ['dev', 'lobby'], []] as const;
const STEP_GAP_MS = 150;
const FAULT_GAP_MS = 4_000;
const HANDLER_GAP_MS = 3_000;
const CALM_GAP_MS = 45_000;

export const agentName = (n: number): string => `agent${n}`;

/** Generates the steps of a seed, ordered by time. Agents first join some channels. */
export function scheduleOf(options: ScheduleOptions): Step[] {
  const random = new Random(options.seed);
  const { durationMs, agents } = options;
  const names = Array.from({ length: agents }, (_, n) => agentName(n));
  const steps: Step[] = names.flatMap((name) =>
    DURABLE_CHANNELS.filter(() => random.chance(0.7)).map(
      (channel): Step => ({ at: 0, do: 'join', agent: name, channel }),
    ),
  );
  const living = new Set(names);
  for (let at = 1_000, n = 0; at < durationMs; at += random.below(2 * STEP_GAP_MS)) {
    steps.push(userAction(random, at, [...living], n++));
    const last = steps.at(-1);
    if (last?.do === 'retire') living.delete(last.agent);
  }
  for (let at = 2_000; at < durationMs; at += 500 + random.below(2 * FAULT_GAP_MS)) {
    steps.push(fault(random, at, { ...options, names }));
  }
  for (let at = 1_000; at < durationMs; at += random.below(2 * HANDLER_GAP_MS)) {
    steps.push(...handling(random, at, random.pick(names)).filter((step) => step.at < durationMs));
  }
  for (let at = CALM_GAP_MS; at < durationMs; at += CALM_GAP_MS) steps.push({ at, do: 'calm' });
  return steps.sort((a, b) => a.at - b.at);
}

/** A time in which a handler throws or is slow, up to longer than the ack wait. It may end with a clean close. */
function handling(random: Random, at: number, agent: string): Step[] {
  const forMs = 2_000 + random.below(10_000);
  const step: Step = random.chance(0.3)
    ? { at, do: 'throwing', agent, forMs }
    : { at, do: 'busy', agent, forMs, postMs: random.pick([300, 1_000, 2_000, 5_000]) };
  return random.chance(0.4) ? [step, { at: at + forMs, do: 'reopen', agent }] : [step];
}

function userAction(random: Random, at: number, living: readonly string[], n: number): Step {
  const who = random.pick(living);
  const channel = random.pick(DURABLE_CHANNELS);
  const what = random.weighted([
    [30, 'post'],
    [7, 'join'],
    [5, 'leave'],
    [3, 'grant'],
    [2, 'careless'],
    [0.15, 'retire'],
  ] as const);
  switch (what) {
    case 'post': {
      const isLive = random.chance(0.15);
      const id = random.chance(0.1) ? '' : random.chance(0.05) ? REPEATED_ID : idOf(n);
      const mentions = isLive ? [random.pick(living)] : [];
      return { at, do: 'post', agent: who, channel: isLive ? LIVE_CHANNEL : channel, id, mentions };
    }
    case 'join':
    case 'leave':
      return { at, do: what, agent: who, channel };
    case 'grant':
      return { at, do: 'grant', agent: who, read: [...random.pick(PATTERNS)] };
    case 'careless':
      return { at, do: 'careless', agent: who, forMs: 500 + random.below(6_000) };
    case 'retire':
      return living.length > 3 ? { at, do: 'retire', agent: who } : { at, do: 'careless', agent: who, forMs: 1_000 };
  }
}

function fault(random: Random, at: number, of: ScheduleOptions & { names: readonly string[] }): Step {
  const { leaseTtlMs, servers, names } = of;
  const daemon = random.chance(0.75) ? 'serving' : 'standby';
  const anyAgent = random.pick(names);
  const forMs = Math.round(leaseTtlMs * (random.chance(0.3) ? 1 + random.next() : random.next()));
  const server = servers === 1 ? 'broker' : `broker.${1 + random.below(servers)}`;
  const either = random.chance(0.6) ? daemon : anyAgent;
  // Workers and askers are never killed: a new process would hide that the old one stood still.
  const anyone = random.chance(0.35) ? random.pick(CREW) : either;
  const short = 200 + random.below(2_000);
  const verbs: (readonly [number, () => Step])[] = [
    [6, () => ({ at, do: 'kill', target: either, forMs: short })],
    [3, () => ({ at, do: 'stop', target: daemon, forMs: short })],
    [6, () => ({ at, do: 'freeze', target: anyone, forMs })],
    [4, () => ({ at, do: 'cut', target: anyone })],
    [3, () => ({ at, do: 'slow', target: anyone, forMs, delayMs: 20 + random.below(400) })],
    [
      7,
      () => ({
        at,
        do: 'half-open',
        target: anyone,
        forMs,
        ways: random.pick([['toBroker'], ['toClient'], ['toBroker', 'toClient']] as const).slice(),
        end: random.pick(['release', 'drop', 'strand'] as const),
      }),
    ],
    [2, () => ({ at, do: 'expire', target: daemon, lifeS: 3, forMs: 6_000 })],
    [2, () => ({ at, do: 'deny', target: daemon, forMs: 4_000, right: random.pick(RIGHTS) })],
    [1, () => ({ at, do: 'fill', target: 'disk', forMs: 3_000 })],
    [
      2,
      () => ({ at, do: 'skew', target: daemon, forMs: 5_000, byMs: random.pick([-600_000, -5_000, 5_000, 600_000]) }),
    ],
    [2, () => ({ at, do: 'kill', target: server, forMs: short })],
    [2, () => ({ at, do: 'restart', target: server })],
    [3, () => ({ at, do: 'power-cut', target: server, forMs: short })],
    [1.5, () => ({ at, do: 'freeze', target: server, forMs: Math.min(forMs, leaseTtlMs) })],
    [servers === 1 ? 0 : 4, () => ({ at, do: 'partition', target: server, forMs })],
  ];
  return random.weighted(verbs)();
}

const RIGHTS = ['entries', 'copies', 'removal', 'memberships'] as const;

export const AGENTS = 6;

/** The script for a seed. */
export const scriptOf = (of: { seed: number; minutes: number; servers: number; leaseTtlMs: number }): Script => ({
  version: 1,
  found: '',
  seed: of.seed,
  agents: AGENTS,
  crew: true,
  servers: of.servers,
  steps: scheduleOf({ ...of, durationMs: of.minutes * 60_000, agents: AGENTS }),
});

/** A run as a script. Failing seeds are shrunk to one, and `--script` replays it. */
export const scriptSchema = z.object({
  version: z.literal(1),
  /** The finding that it reproduces. */
  found: z.string(),
  seed: z.int(),
  agents: z.int().min(1),
  /** Whether workers and askers run beside the agents. */
  crew: z.boolean().optional(),
  servers: z.int().min(1),
  steps: z.array(stepSchema),
});
export type Script = z.infer<typeof scriptSchema>;
