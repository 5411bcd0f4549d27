/**
 * Measures the memory of a whole mesh, a foreground `cotal up` as in a container, while large posts are stored and all
 * members then fetch them at once. Its processes are told of a limit that nothing enforces, so a peak above it shows.
 */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Agent, connectAgent } from 'plane3/client';
import { addAgent, openWorkstation } from 'plane3/manager';
import { freeNodePorts } from '../../src/torture/brokers.ts';
import { until } from '../../test/support/until.ts';
import { Workstation } from '../../test/support/workstation.ts';
import { mib, timed } from '../figures.ts';
import { type Ends, withEnds } from '../neighbour/team.ts';
import { heldBy } from '../processes.ts';

const CHANNEL = 'large';
const POSTS = 20;
const POST_BYTES = 500_000;
const SAMPLE_MS = 20;
const WAIT_MS = 300_000;

async function startLimited(ends: Ends, limitMiB: number, checkout: string) {
  const NODE_OPTIONS = `--import=data:text/javascript,process.constrainedMemory=()=>${limitMiB * 2 ** 20}`;
  const station = new Workstation({ NODE_OPTIONS }, { manager: true, cotal: join(checkout, 'bin/cotal') });
  ends.push(() => station.dispose());
  const [port] = await freeNodePorts(1);
  const up = station.start(['up', '--port', port]);
  const url = `nats://127.0.0.1:${port}`;
  await until(() => up.stdout().includes(url), up.stderr, WAIT_MS);
  const keys = await openWorkstation({ root: station.root, space: 'main', url });
  ends.push(() => keys.close());
  const add = async (name: string): Promise<Agent> => {
    const { credsPath } = await addAgent(keys, { name, read: [CHANNEL], post: [CHANNEL] });
    const agent = await connectAgent({ url, creds: readFileSync(credsPath, 'utf8') });
    ends.push(() => agent.close());
    return agent;
  };
  const pids = {
    broker: station.recorded('broker'),
    daemon: station.recorded('delivery'),
    manager: station.recorded('manager'),
    up: up.pid,
  };
  return { add, pids };
}

async function fetchAll(member: Agent): Promise<void> {
  let fetched = 0;
  for await (const post of member.read({ follow: true })) {
    await post.confirm();
    if (++fetched === POSTS) return;
  }
}

/** @param limitMiB 0 for none. */
export const largePosts = (members: number, limitMiB: number, checkout: string) =>
  withEnds(async (ends) => {
    const { add, pids } = await startLimited(ends, limitMiB, checkout);
    const agents: Agent[] = [];
    while (agents.length < members) agents.push(await add(`member${agents.length}`));
    await Promise.all(agents.map((agent) => agent.join(CHANNEL)));
    const sender = await add('sender');

    const total = () => mib(Object.values(pids).reduce((sum, pid) => sum + heldBy(pid).anonymous, 0));
    const samples = [total()];
    const sampling = setInterval(() => samples.push(total()), SAMPLE_MS);
    ends.push(async () => clearInterval(sampling));
    for (let n = 0; n < POSTS; n++)
      await sender.post({ channel: CHANNEL, text: randomBytes(POST_BYTES / 2).toString('hex') });
    for (const agent of agents)
      await until(async () => (await agent.pendingCount()).pending === POSTS, 'the posts are not pending', WAIT_MS);
    const fetchMs = Math.round(await timed(() => Promise.all(agents.map(fetchAll))));
    return {
      members,
      limitMiB,
      idleMiB: samples[0],
      peakMiB: Math.max(...samples),
      brokerPeakRssMiB: mib(heldBy(pids.broker).peakRss),
      daemonPeakRssMiB: mib(heldBy(pids.daemon).peakRss),
      brokerCpuMs: heldBy(pids.broker).cpuMs,
      fetchMs,
    };
  });
