/** What an agent sends without waiting for the broker's answer. The tests hold its messages back, so that none is answered. */
import { expect, it, onTestFinished } from 'vitest';
import { connectAgent } from '../../../src/client/client.ts';
import { keptCreds } from '../../../src/embedding/own-agent.ts';
import { untilHandedOff } from '../../support/agents.ts';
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
  let release;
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
  let release;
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
