/**
 * Runs one fault run with real servers, daemons, agents, workers and askers as processes. It plays the steps of a script,
 * then waits without faults until every pending post has surfaced, and judges the recorded histories.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../domain/errors/catalogue.ts';
import type { StoredMessage } from '../domain/wire/stored.ts';
import { buckets } from '../domain/wire/subjects.ts';
import type { Durability } from '../services/local/broker/broker-config.ts';
import { writeRow } from '../services/nats/rows/rows.ts';
import { TortureAgent } from './agents.ts';
import { type Backlog, isEmpty } from './backlog.ts';
import { resumptions } from './checker/stalled.ts';
import { judge, type Verdict } from './checker/verdict.ts';
import { Crew } from './crew.ts';
import { Daemon } from './daemons.ts';
import { Faults } from './faults.ts';
import type { HistoryRecord } from './history.ts';
import { HistoryFile, readHistories } from './history-file.ts';
import { SPACE, TortureMesh, untilTaken } from './mesh.ts';
import { Random } from './random.ts';
import { Recorder } from './recorder.ts';
import { agentName, isFault, LIVE_CHANNEL, needsDisk, type Script, type Step } from './schedule.ts';
import { UserActions } from './user-actions.ts';

export const LEASE_TTL_MS = 6_000;
/** The daemons of a run use short timeouts and small windows, so that much happens in a minute. */
const NUMBERS = {
  leaseTtlMs: LEASE_TTL_MS,
  leaseRenewMs: 2_000,
  leaseFenceMs: 5_000,
  standbyProbeMs: 300,
  brokerGoneMs: 6_000,
  brokerGoneBackstopMs: 20_000,
  pingIntervalMs: 1_000,
  dialTimeoutMs: 2_000,
  effectTimeoutMs: 2_000,
  surveyMs: 5_000,
  laneRestMs: 1_000,
  windowSize: 8,
  batchSize: 40,
  // Less than any purge's batch, so that every backlog counts as deep.
  removalBatch: 3,
  backOffMs: 100,
  backOffLimitMs: 1_000,
  giveUpSpacingMs: 500,
} as const;
const ACK_WAIT_MS = 4_000;
const AGENT_TIMEOUT_MS = 3_000;
const DAEMONS = ['daemon.1', 'daemon.2'] as const;
const DISK_MIB = 256;
const POLL_MS = 250;
/** How long it may take until a daemon serves at the beginning, on a busy machine. */
const START_MS = 120_000;
/**
 * How soon work has to resume after the last fault. A client takes up to 25 s to notice a dead line, a worker then leaves a
 * job to its holder for 15 s, and each request that was lost on the way takes its timeout.
 */
const RESUME_MS = 60_000;
const RESUME_POLL_MS = 1_000;

export interface RunOptions {
  readonly script: Script;
  /** An empty folder for all files of the run. */
  readonly folder: string;
  /** Modules to load into every daemon and agent. */
  readonly planted?: readonly string[];
  /** Default `strict`. A relaxed broker may lose acknowledged messages when its power is cut. */
  readonly durability?: Durability;
  /** Longest wait at the end until everything has surfaced, in milliseconds. */
  readonly drainMs: number;
  readonly say?: (line: string) => void;
  readonly signal?: AbortSignal;
}

export interface RunResult {
  readonly verdict: Verdict;
  readonly history: readonly HistoryRecord[];
  /** Version of nats-server. */
  readonly server: string;
}

/** @throws if the run could not be set up, or one of its steps could not be made or undone */
export async function run(options: RunOptions): Promise<RunResult> {
  const { script, folder, durability = 'strict' } = options;
  const histories = join(folder, 'histories');
  mkdirSync(histories, { recursive: true });
  const mesh = await TortureMesh.make({
    folder,
    servers: script.servers,
    durability,
    leaseTtlMs: LEASE_TTL_MS,
    ackWaitMs: ACK_WAIT_MS,
    ...(script.steps.some(needsDisk) ? { diskMiB: DISK_MIB } : {}),
  });
  const file = new HistoryFile(histories, 'director');
  const faultRun = new FaultRun({ options, mesh, file, histories });
  try {
    file.write({
      kind: 'run',
      at: Date.now(),
      seed: script.seed,
      space: SPACE,
      replicas: mesh.replicas,
      server: mesh.version,
      effectMs: NUMBERS.effectTimeoutMs,
      leaseTtlMs: LEASE_TTL_MS,
      brokerGoneMs: NUMBERS.brokerGoneMs,
    });
    await faultRun.set();
    // Otherwise a power cut could lose the streams that were just created.
    if (durability === 'relaxed') for (const { disk } of mesh.brokers.servers) disk?.sync();
    await faultRun.play();
    await faultRun.calm();
  } finally {
    await faultRun.clear();
    await mesh.dispose();
    file.close();
  }
  const history = readHistories(histories);
  return { verdict: judge(history), history, server: mesh.version };
}

class FaultRun {
  readonly #options: RunOptions;
  readonly #mesh: TortureMesh;
  readonly #file: HistoryFile;
  readonly #histories: string;
  readonly #agents = new Map<string, TortureAgent>();
  readonly #daemons: Daemon[] = [];
  readonly #crew: Crew;
  #recorder: Recorder | undefined;
  #faults: Faults | undefined;
  #userActions: UserActions | undefined;
  /** The first step that could not be made or undone. */
  #failure: Error | undefined;

  constructor(of: { options: RunOptions; mesh: TortureMesh; file: HistoryFile; histories: string }) {
    this.#options = of.options;
    this.#mesh = of.mesh;
    this.#file = of.file;
    this.#histories = of.histories;
    const { folder, planted = [] } = of.options;
    this.#crew = new Crew({ mesh: of.mesh, folder, file: of.file, preload: planted });
  }

  /** Starts everybody, and waits until a daemon serves, all agents are connected, and all workers are busy. */
  async set(): Promise<void> {
    const { script, folder, planted = [] } = this.#options;
    const mesh = this.#mesh;
    const file = this.#file;
    const connection = await mesh.connect('everything');
    const recorder = new Recorder({ connection, space: SPACE, file: new HistoryFile(this.#histories, 'broker') });
    this.#recorder = recorder;
    await recorder.start();
    const live = { connection, bucket: buckets(SPACE).channels, key: LIVE_CHANNEL, value: { deliveryClass: 'live' } };
    await untilTaken('the row of the live channel', async () => {
      const written = await writeRow(live);
      if (written.kind !== 'stored') throw new Error(JSON.stringify(written));
    });
    for (const name of DAEMONS) {
      this.#daemons.push(await Daemon.make(name, { mesh, folder, file, numbers: NUMBERS, preload: planted }));
    }
    const random = new Random(script.seed);
    for (let n = 0; n < script.agents; n++) {
      const of = { name: agentName(n), limit: random.pick([1, 3, 8, 1_000]), read: ['>'], post: ['>'] };
      const options = {
        mesh,
        folder,
        histories: this.#histories,
        file,
        timeoutMs: AGENT_TIMEOUT_MS,
        preload: planted,
      };
      this.#agents.set(of.name, await TortureAgent.make(options, of));
    }
    const daemons = this.#daemons;
    const agents = this.#agents;
    const failed = (step: Step, error: unknown): void => {
      this.#failure ??= new Error(`${describe(step)}: ${messageOf(error)}`, { cause: error });
    };
    this.#userActions = new UserActions({ mesh, file, agents, failed });
    this.#faults = new Faults({
      file,
      brokers: mesh.brokers,
      daemons,
      agents,
      crew: this.#crew,
      holder: () => recorder.holder,
      failed,
    });
    await this.#until(() => recorder.isServed, 'no daemon serves');
    // An order that an agent gets before it is connected would be lost if it is killed next.
    await this.#until(() => [...agents.values()].every(({ wasThere }) => wasThere), 'not every agent is connected');
    if (script.crew) await this.#crew.start();
    await this.#until(() => this.#hasResumed(0), 'not every worker and asker is busy');
  }

  async play(): Promise<void> {
    const { script, say } = this.#options;
    let began = Date.now();
    for (const step of script.steps) {
      await this.#pause(Math.max(0, began + step.at - Date.now()));
      if (this.#failure !== undefined) return;
      say?.(`${Math.round(step.at / 1000)} s: ${describe(step)}`);
      if (isFault(step)) this.#faults?.begin(step);
      else if (step.do === 'calm') {
        // What stands still would fail every later stretch too.
        if (!(await this.#stretch())) return;
        began = Date.now() - step.at;
      } else this.#userActions?.do(step);
    }
    await this.#stretch();
  }

  /** Waits for the end of all faults, and then for work to resume. False if it has not in time. */
  async #stretch(): Promise<boolean> {
    await this.#faults?.over();
    const since = Date.now();
    this.#file.write({ kind: 'stretch', at: since, boundMs: RESUME_MS });
    while (!this.#hasResumed(since)) {
      if (this.#failure !== undefined || Date.now() > since + RESUME_MS) return false;
      await this.#pause(RESUME_POLL_MS);
    }
    return true;
  }

  #hasResumed(since: number): boolean {
    return resumptions(this.#crew.history, since).every(({ at }) => Number.isFinite(at));
  }

  /** Ends all faults and actions, then waits until everything pending has surfaced. */
  async calm(): Promise<void> {
    const file = this.#file;
    this.#options.say?.('calm: what is owed surfaces now');
    await this.#faults?.over();
    await this.#userActions?.done();
    if (this.#failure !== undefined) throw this.#failure;
    file.write({ kind: 'calm', at: Date.now() });
    this.#crew.stopAsking();
    for (const daemon of this.#daemons) await daemon.start();
    for (const agent of this.#agents.values()) agent.start();
    const recorder = this.#recorder;
    if (recorder === undefined) throw new Error('the run has not begun');
    const { left, posts } = await this.#drain(recorder);
    await recorder.catchUp();
    const leftovers = left !== undefined && left.copies > 0 ? await recorder.leftovers() : undefined;
    await Promise.all([...this.#agents.values()].map((agent) => agent.end()));
    recorder.recordPosts(posts);
    const { entries = 0, copies = 0, owed = ['the broker did not say'], posts: uncopied = 1 } = left ?? {};
    file.write({ kind: 'drained', at: Date.now(), entries: entries + uncopied, copies, owed: leftovers ?? owed });
  }

  /** Waits until nothing is pending of the posts that it returns, or the time is up. */
  async #drain(recorder: Recorder): Promise<{ left: Backlog | undefined; posts: StoredMessage[] }> {
    const deadline = Date.now() + this.#options.drainMs;
    for (;;) {
      await this.#pause(POLL_MS);
      const left = await recorder.backlog();
      const isLate = Date.now() >= deadline;
      if (!isEmpty(left) && !isLate) continue;
      // During a leader election requests are not answered, so repeat this.
      const posts = await untilTaken('the posts', () => recorder.readPosts());
      // A new leader commits posts that their senders gave up on long ago.
      if (isLate || (posts.at(-1)?.seq ?? 0) <= (left?.lastSeq ?? 0)) return { left, posts };
    }
  }

  async #until(is: () => boolean, what: string): Promise<void> {
    const deadline = Date.now() + START_MS;
    while (!is()) {
      if (Date.now() > deadline) throw new Error(`${what} after ${START_MS} ms`);
      await this.#pause(POLL_MS);
    }
  }

  /** Rejects if the run was asked to stop. */
  #pause(ms: number): Promise<void> {
    const { signal } = this.#options;
    return pause(ms, undefined, signal === undefined ? {} : { signal });
  }

  async clear(): Promise<void> {
    await this.#crew.dispose();
    await Promise.all([...this.#agents.values()].map((agent) => agent.dispose()));
    await Promise.all(this.#daemons.map((daemon) => daemon.dispose()));
  }
}

function describe({ at: _at, ...step }: Step): string {
  const { do: verb, ...rest } = step;
  return `${verb} ${Object.values(rest).flat().join(' ')}`;
}
