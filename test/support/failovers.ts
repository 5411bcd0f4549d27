/**
 * Measures failovers. The serving daemon is killed with SIGKILL while posts are sent, and a standby takes over. In the
 * end every post must have surfaced to a member that reads only its durable copies.
 */
import { mkdirSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { type Agent, connectAgent } from '../../src/client/client.ts';
import { credsText } from '../../src/services/credential.ts';
import { Daemon } from '../../src/torture/daemons.ts';
import { HistoryFile } from '../../src/torture/history-file.ts';
import { SPACE, TortureMesh } from '../../src/torture/mesh.ts';
import { Recorder } from '../../src/torture/recorder.ts';

const CHANNEL = 'ops';
const EVERY_MS = 50;
const POLL_MS = 20;
const ACK_WAIT_MS = 10_000;
const TIMEOUT_MS = 180_000;

export interface FailoverOptions {
  /** Must be an empty folder. */
  readonly folder: string;
  readonly times: number;
  readonly leaseTtlMs: number;
  readonly say?: (line: string) => void;
}

export interface Failovers {
  /** For each failover, the milliseconds from the SIGKILL until the lease row says that another daemon serves. */
  readonly takeoverMs: readonly number[];
  readonly posts: number;
  readonly surfaced: number;
  /** Ids of posts that never surfaced. */
  readonly lost: readonly string[];
  /** Posts that surfaced more than once. */
  readonly repeats: number;
}

export async function failovers({ folder, times, leaseTtlMs, say }: FailoverOptions): Promise<Failovers> {
  mkdirSync(folder, { recursive: true });
  const mesh = await TortureMesh.make({ folder, servers: 1, durability: 'strict', leaseTtlMs, ackWaitMs: ACK_WAIT_MS });
  const file = new HistoryFile(folder, 'failover');
  const recorder = new Recorder({ connection: await mesh.connect('everything'), space: SPACE, file });
  const daemons: Daemon[] = [];
  const agents: Agent[] = [];
  try {
    await recorder.start();
    const numbers = {
      leaseTtlMs,
      leaseRenewMs: Math.round(leaseTtlMs / 3),
      leaseFenceMs: Math.round((leaseTtlMs * 5) / 6),
      standbyProbeMs: Math.min(1_000, Math.round(leaseTtlMs / 10)),
    };
    for (const name of ['daemon.1', 'daemon.2']) {
      daemons.push(await Daemon.make(name, { mesh, folder, file, numbers, preload: [] }));
    }
    await until(() => recorder.isServed, 'a daemon serves');
    const [alice, bob] = [await connected(mesh, 'alice'), await connected(mesh, 'bob')];
    agents.push(alice, bob);
    await until(async () => (await bob.join(CHANNEL)).state === 'durable', 'bob is a durable member');
    const seen = new Map<string, number>();
    const reading = read(bob, seen);
    const posted: string[] = [];
    const ending = new AbortController();
    const posting = postOn(alice, posted, ending.signal);
    const takeoverMs: number[] = [];
    for (let n = 0; n < times; n++) {
      await until(() => daemons.every((daemon) => daemon.isRunning) && recorder.isServed, 'both daemons run');
      // Kill at a different point of the lease's life each time.
      await pause((leaseTtlMs / 3) * ((n * 0.618) % 1) + 500);
      const before = recorder.holder;
      const serving = daemons.find(({ incarnation }) => incarnation === before);
      if (serving === undefined) throw new Error(`nobody knows the daemon ${before}`);
      const killed = Date.now();
      await serving.end('SIGKILL');
      await until(() => recorder.isServed && recorder.holder !== before, 'the standby serves');
      takeoverMs.push(Date.now() - killed);
      say?.(`failover ${n + 1}: ${takeoverMs.at(-1)} ms`);
      const said = serving.log().length;
      await serving.start();
      await until(() => serving.log().slice(said).includes('standing by'), 'the killed one stands by');
    }
    ending.abort();
    await posting;
    await until(() => posted.every((id) => seen.has(id)), 'every post has surfaced').catch(() => {});
    const surfaced = [...seen.values()].reduce((sum, count) => sum + count, 0);
    await bob.close();
    await reading;
    return {
      takeoverMs,
      posts: posted.length,
      surfaced,
      lost: posted.filter((id) => !seen.has(id)),
      repeats: surfaced - seen.size,
    };
  } finally {
    await Promise.all(agents.map((agent) => agent.close()));
    await Promise.all(daemons.map((daemon) => daemon.dispose()));
    await mesh.dispose();
    file.close();
  }
}

async function connected(mesh: TortureMesh, name: string): Promise<Agent> {
  const { credential } = await mesh.addAgent(name, { read: ['>'], post: ['>'] });
  // Prefer durable copies over live posts, so that only what the daemons delivered counts.
  return connectAgent({ url: mesh.brokers.url(), creds: credsText(credential), preferDurableMs: TIMEOUT_MS });
}

async function postOn(agent: Agent, posted: string[], signal: AbortSignal): Promise<void> {
  for (let n = 0; !signal.aborted; n++) {
    const { id } = await agent.post({ channel: CHANNEL, id: `p${n}`, text: `post ${n}` });
    posted.push(id);
    await pause(EVERY_MS);
  }
}

async function read(agent: Agent, seen: Map<string, number>): Promise<void> {
  for await (const post of agent.read({ follow: true })) {
    if (post.source === 'durable') seen.set(post.message.id, (seen.get(post.message.id) ?? 0) + 1);
    await post.confirm();
  }
}

async function until(is: () => boolean | Promise<boolean>, what: string): Promise<void> {
  const deadline = Date.now() + TIMEOUT_MS;
  while (!(await is())) {
    if (Date.now() > deadline) throw new Error(`after ${TIMEOUT_MS} ms it is not so that ${what}`);
    await pause(POLL_MS);
  }
}
