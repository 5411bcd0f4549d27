/**
 * An agent with default time limits on a slow line. Most transfers here outlast the time limits of a request, a pull and a
 * ping together. The tests wait side by side.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AgentConnection } from '../../../src/client/agent-connection.ts';
import { type Agent, connectAgent } from '../../../src/client/client.ts';
import { credsText } from '../../../src/services/credential.ts';
import { TimeLimit } from '../../../src/services/nats/connection/time-limit.ts';
import { WRITES, WriteWindow } from '../../../src/services/nats/connection/write-window.ts';
import { TcpProxy } from '../../../src/torture/proxy.ts';
import { joinDurably, readAll, untilHandedOff } from '../../support/agents.ts';
import { clog } from '../../support/clog.ts';
import { type InProcess, startInProcess } from '../../support/delivery/daemon.ts';
import { upTo } from '../../support/flood.ts';
import { type Mesh, startMesh } from '../../support/mesh.ts';
import { PoorLine } from '../../support/poor-line.ts';
import { until } from '../../support/until.ts';

const POOR = { bytesPerSecond: 32_000, delayMs: 300 };
/** Takes 19 s on the line. */
const LARGE = 'x'.repeat(600_000);

let mesh: Mesh;
let daemon: InProcess;
let near: Agent;
const opened: { close(): unknown }[] = [];

const credsOf = async (name: string) => credsText((await mesh.addAgent({ name, read: ['>'], post: ['>'] })).credential);

beforeAll(async () => {
  mesh = await startMesh();
  daemon = await startInProcess(mesh);
  near = await connectAgent({ url: mesh.url, creds: await credsOf('near'), timeoutMs: 60_000 });
});
afterAll(async () => {
  for (const each of [...opened, near]) await each.close();
  await daemon.stop();
  await mesh.dispose();
});

/** An agent behind a line of its own, for which these texts are pending on the channel of its name. */
async function remote(name: string, pending: string[] = []) {
  const creds = await credsOf(name);
  const before = await connectAgent({ url: mesh.url, creds, timeoutMs: 60_000 });
  await joinDurably(before, name);
  await Promise.all(pending.map((text) => near.post({ channel: name, text })));
  if (pending.length === 1) await untilHandedOff(before, 1);
  await before.close();
  const line = await PoorLine.to(mesh.url);
  const agent = await connectAgent({ url: line.url, creds });
  opened.push(Object.assign(line, POOR), agent);
  return { agent, line };
}

describe.concurrent('on a slow line, without a reconnect,', () => {
  it('a large post is stored, and a request behind it is answered', async () => {
    const { agent, line } = await remote('ann');
    const [posted, count] = await Promise.all([agent.post({ channel: 'ann', text: LARGE }), agent.pendingCount()]);
    expect([posted.delivery, count.pending, line.accepted]).toEqual(['durable', 0, 1]);
  });

  it('a burst of posts is stored', async () => {
    const { agent, line } = await remote('bob');
    const posted = await Promise.all(upTo(150).map((n) => agent.post({ channel: 'bob', text: n.padEnd(3_000) })));
    expect([new Set(posted.map(({ seq }) => seq)).size, line.accepted]).toEqual([150, 1]);
  });

  it('a large post is read at its first attempt', async () => {
    const { agent, line } = await remote('cid', [LARGE]);
    const read = await readAll(agent, { idleMs: 0 });
    expect([read.map(({ attempt }) => attempt), line.accepted]).toEqual([[1], 1]);
  });

  it('a large answer of the daemon arrives, and so does the acknowledgement of a post behind it', async () => {
    const { agent, line } = await remote('dan', [LARGE]);
    const history = agent.history('dan');
    await agent.deliveredCount();
    const [{ items }, posted] = await Promise.all([history, agent.post({ channel: 'other', text: 'small' })]);
    expect([items.length, posted.delivery, line.accepted]).toEqual([1, 'durable', 1]);
  });

  it('a member that gets a post both live and as a copy reads the copy', async () => {
    const { agent, line } = await remote('eve');
    await joinDurably(agent, 'eve');
    const reading = readAll(agent, { limit: 1, idleMs: 60_000 });
    await near.post({ channel: 'eve', text: LARGE.slice(300_000) });
    expect([(await reading).map(({ durable, attempt }) => [durable, attempt]), line.accepted]).toEqual([
      [[true, 1]],
      1,
    ]);
  });
});

describe.concurrent('what does not move still counts as lost:', () => {
  it.for(['toBroker', 'toClient'] as const)('a line that carries nothing %s is replaced', async (way) => {
    const proxy = await TcpProxy.to(mesh.url);
    const agent = await connectAgent({ url: proxy.url, creds: await credsOf(way.toLowerCase()) });
    opened.push(proxy, agent);
    proxy.hold(way);
    await expect(agent.post({ channel: 'other', text: 'lost' })).rejects.toMatchObject({ code: 'post.unanswered' });
    await until(() => proxy.accepted > 1, 'the client does not dial again', 60_000);
  });

  it('a dead line whose buffer is full is replaced, and posts are stored again', async () => {
    const proxy = await TcpProxy.to(mesh.url);
    const agent = await connectAgent({ url: proxy.url, creds: await credsOf('full') });
    opened.push(agent, proxy);
    clog(proxy);
    await Promise.allSettled(upTo(128).map((n) => agent.post({ channel: 'other', text: n.padEnd(1_000) })));
    await until(() => proxy.accepted > 1, 'the client does not dial again', 60_000);
    const post = () => agent.post({ channel: 'other', text: 'later' });
    expect(await until(post, 'the new line is not up')).toMatchObject({ delivery: 'durable' });
  });

  it('close() ends on such a line', async () => {
    const proxy = await TcpProxy.to(mesh.url);
    opened.push(proxy);
    const agent = await connectAgent({ url: proxy.url, creds: await credsOf('closing') });
    const [socket] = clog(proxy);
    await agent.close();
    expect(socket.destroyed).toBe(true);
  });

  it('an idle client notices a dead line', async () => {
    const proxy = await TcpProxy.to(mesh.url);
    opened.push(proxy, await connectAgent({ url: proxy.url, creds: await credsOf('idle') }));
    proxy.strand();
    await until(() => proxy.accepted > 1, 'the client does not dial again', 60_000);
  });
});

describe.concurrent('a slow broker', () => {
  async function linkOf(name: string) {
    const { credential } = await mesh.addAgent({ name, read: ['>'], post: ['>'] });
    const line = await PoorLine.to(mesh.url);
    const link = await AgentConnection.open({ url: line.url, name, credential, timeoutMs: 60_000 });
    opened.push(link, line);
    return { link, line };
  }

  it('is told from a line that has become long, which gets the largest first window', async () => {
    const { link, line } = await linkOf('moved');
    await link.flush();
    line.delayMs = 150;
    const { roundTrip } = link.broker;
    const size = await until(() => {
      new WriteWindow(roundTrip).answered(performance.now() - 1_000, true);
      return roundTrip.distanceMs >= 60 && new WriteWindow(roundTrip).size;
    }, 'the round trip is not measured again');
    expect(size).toBe(WRITES.most);
  });

  it('gets more time for a request while it answers earlier ones', async () => {
    const { link } = await linkOf('behind');
    let isOver = false;
    const began = performance.now();
    const advancedAt = () => {
      isOver = performance.now() > began + 3_500;
      return isOver ? began : performance.now();
    };
    await new Promise((late) => new TimeLimit(link.connection, { ms: 3_000, place: { advancedAt } }, late));
    expect(isOver).toBe(true);
  });
});
