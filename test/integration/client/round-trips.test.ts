/** How many round trips an agent needs. Its messages are counted, and some are held back, so that they get no answer. */
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { keptCreds } from '../../../src/embedding/own-agent.ts';
import { readAll, untilHandedOff } from '../../support/agents.ts';
import { upTo } from '../../support/flood.ts';
import { offices } from '../../support/office.ts';
import { countedWayTo } from '../../support/sent-messages.ts';
import { until } from '../../support/until.ts';

const { office, mesh } = offices();

/** A clerk whose messages are counted. The posts are pending for it, and their texts are their positions from 0. */
async function clerkWith(posts: object[]) {
  const { boss, clerk: near, to } = await office();
  const channel = `team.${to}`;
  await near.join(channel);
  await near.close();
  const way = await countedWayTo(mesh().url);
  const connect = async (url: string) => {
    const agent = await connectAgent({ url, creds: keptCreds(mesh(), `local.${to}`), timeoutMs: 60_000 });
    onTestFinished(() => agent.close());
    return agent;
  };
  onTestFinished(way.close);
  const [clerk, other] = [await connect(way.url), await connect(mesh().url)];
  await Promise.all(posts.map((post, at) => boss.post({ channel, text: `${at}`, ...post })));
  await untilHandedOff(other, posts.length);
  const hold = () => {
    way.reset();
    const release = way.hold();
    onTestFinished(release);
    return release;
  };
  const pending = async () => (await other.peek()).items.map(({ msg, delivered }) => [positionOf(msg), delivered]);
  return { clerk, other, boss, way, hold, pending };
}

const plain = (count: number) => upTo(count).map(() => ({}));
const positionOf = (message): number => Number(message.parts[0].text);

it('a worker pulls its next job beside a confirmation, and runs it only once that is answered', async () => {
  const { clerk, way, hold } = await clerkWith(plain(2));
  const events = [];
  let release: (() => void) | undefined;
  const handler = ({ message }) => {
    events.push(`run ${positionOf(message)}`);
    release ??= hold();
  };
  const working = clerk.work(handler, { limit: 2, onOutcome: ({ outcome }) => events.push(outcome) });
  await until(() => release !== undefined && way.sent().ack === 1 && way.sent().pull === 1, way.sent);
  release();
  await working;
  expect(events).toEqual(['run 0', 'confirmed', 'run 1', 'confirmed']);
});

it.each([
  ['at its limit', () => ({ limit: 1 })],
  ['in a drain', (drain) => ({ signal: drain.signal, drainMs: 60_000 })],
  ['if a post may be delivered only once', (_, stop) => ({ maxDeliveries: 1, signal: stop.signal })],
])('a worker pulls nothing beside a confirmation %s', async (_, optionsOf) => {
  const { clerk, pending } = await clerkWith(plain(2));
  const [drain, stop] = [new AbortController(), new AbortController()];
  await clerk.work(() => drain.abort(), { ...optionsOf(drain, stop), onOutcome: () => stop.abort() });
  expect(await pending()).toEqual([[1, false]]);
});

it('a job that was pulled beside a confirmation goes back if the worker stops before its run', async () => {
  const { clerk, other, way, hold } = await clerkWith(plain(3));
  const [stop, runs] = [new AbortController(), []];
  let release: (() => void) | undefined;
  const handler = ({ message }) => {
    runs.push(positionOf(message));
    release ??= hold();
  };
  const working = clerk.work(handler, { signal: stop.signal });
  await until(() => release !== undefined && way.sent().pull === 1, way.sent);
  stop.abort();
  release();
  await working;
  expect(runs).toEqual([0]);
  await other.work(handler, { limit: 2 });
  expect(runs).toEqual([0, 1, 2]);
});

it('a reader that has taken only a few posts pulls nothing beside a confirmation', async () => {
  const { clerk, pending } = await clerkWith(plain(2));
  for await (const post of clerk.read()) {
    await post.confirm();
    break;
  }
  expect(await pending()).toEqual([[1, false]]);
});

it.each([
  ['take()', async (agent) => (await agent.take()).posts],
  ['a take() that may wait', async (agent) => (await agent.take({ limit: 10, waitMs: 60_000 })).posts],
  ['the open read of MCP’s inbox', (agent) => agent.openRead().take()],
])('%s that finds a post does not have the broker look into the stream', async (_, take) => {
  const { clerk, way } = await clerkWith(plain(1));
  way.reset();
  expect(await take(clerk)).toHaveLength(1);
  expect(way.sent()).not.toHaveProperty('look');
  // One pull brings the post. Up to two find nothing: one before the daemon says that no copy is coming, and one after.
  expect(way.sent().pull).toBeLessThanOrEqual(3);
});

it('a take() that finds nothing, and a read() that ends, have the broker look into the stream', async () => {
  const { clerk, way } = await clerkWith(plain(1));
  way.reset();
  expect([(await readAll(clerk, { idleMs: 0 })).length, way.sent().look]).toEqual([1, 1]);
  way.reset();
  expect([(await clerk.take()).posts, way.sent().look]).toEqual([[], 1]);
});

const chatter = (count: number) => upTo(count).map(() => ({ mentions: ['somebody'] }));
const requestsOf = ({ pull = 0, ack = 0, peekPending = 0, confirmPosts = 0, channelMembers = 0 }) =>
  pull + ack + peekPending + confirmPosts + channelMembers;

/** Works with `onlyMine`, and lists the positions of the posts that were run, and all outcomes. */
async function workThrough(agent, options, handler = () => {}) {
  const [runs, outcomes] = [[], []];
  const run = ({ message }) => {
    runs.push(positionOf(message));
    return handler(outcomes);
  };
  await agent.work(run, { onlyMine: true, ...options, onOutcome: (outcome) => outcomes.push(outcome) });
  return { runs, outcomes };
}

it('100 posts without a run take at most 20 requests, and each has the outcome that a pulled one has', async () => {
  const { clerk, way, pending } = await clerkWith([...chatter(100), {}]);
  const { items } = await clerk.peek();
  way.reset();
  const { runs, outcomes } = await workThrough(clerk, { limit: 101 });
  expect(requestsOf(way.sent())).toBeLessThanOrEqual(20);
  const notRun = { outcome: 'confirmed', attempt: 1, reason: 'not run: it is for others' };
  expect(outcomes.slice(0, 100)).toEqual(
    items.map(({ seq, msg }) => ({ ...notRun, seq, channel: msg.channel, id: msg.id, from: msg.from.id })),
  );
  expect([runs, await pending()]).toEqual([[100], []]);
});

it('posts without a run count for the limit, and those behind it stay unread', async () => {
  const { clerk, pending } = await clerkWith(chatter(22));
  const { outcomes } = await workThrough(clerk, { limit: 20 });
  expect(outcomes).toHaveLength(20);
  expect(await pending()).toEqual([20, 21].map((position) => [position, false]));
});

it('among posts without a run, the others run once and in order', async () => {
  const { clerk, pending } = await clerkWith([9, 0, 1, 2, 3, 20, 5].flatMap((count) => [...chatter(count), {}]));
  const { items } = await clerk.peek();
  const { runs, outcomes } = await workThrough(clerk, { limit: items.length });
  expect([runs, await pending()]).toEqual([[9, 10, 12, 15, 19, 40, 46], []]);
  expect(outcomes.map(({ seq, attempt }) => [seq, attempt])).toEqual(items.map(({ seq }) => [seq, 1]));
});

it('a free slot confirms pages behind the job that another slot runs', async () => {
  const { clerk, way } = await clerkWith([{}, ...chatter(60)]);
  const untilAlone = async (outcomes) => void (await until(() => outcomes.length === 60));
  const { outcomes } = await workThrough(clerk, { limit: 61, concurrency: 2 }, untilAlone);
  expect(outcomes.map(({ outcome }) => outcome)).toEqual(upTo(61).map(() => 'confirmed'));
  expect(way.sent().ack).toBeLessThan(20);
});

it('no page takes a post that another reader holds, but pages take those behind it', async () => {
  const { clerk, other, way, pending } = await clerkWith(chatter(31));
  const batch = await other.take({ limit: 1 });
  await workThrough(clerk, { limit: 30 });
  expect(await pending()).toEqual([[0, true]]);
  expect(way.sent().ack).toBeLessThan(10);
  await batch.confirm();
});
