/** What a post costs in a large backlog, and with many listeners, on a real broker with the usual numbers. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { costOf } from '../../support/cost/meter.ts';
import { texts } from '../../support/delivery/agent.ts';
import { deliverySuite } from '../../support/delivery/suite.ts';
import { range } from '../../support/reader.ts';
import { until } from '../../support/until.ts';

const suite = deliverySuite();

async function team(size: number) {
  const members = await Promise.all(range(1, size).map((nth) => suite.agent(`m${nth}`)));
  await Promise.all(members.map((member) => member.join('work')));
  return { members, sender: await suite.agent('sender') };
}

const untilPending = (member, count: number) =>
  until(
    async () => (await member.asked('pendingCount', {})).pending === count,
    () => member.asked('pendingCount', {}),
    120_000,
  );

it('in a backlog of 33,800 entries, 50 confirmed copies take at most one write to INBOX, and none is pending or comes again', async () => {
  const POSTS = 2_600;
  const { members, sender } = await team(13);
  const [fast, slow] = members;
  for (let from = 1; from <= POSTS; from += 200)
    await Promise.all(range(from, from + 199).map((n) => sender.post('work', { id: `p${n}` })));
  await untilPending(fast, POSTS);
  const { inbox } = streams('main');
  const manager = await jetstreamManager(await suite.mesh.connect('delivery'), { checkAPI: false });
  const stored = async () => (await manager.streams.info(inbox)).state.messages;
  const api = vi.spyOn(GatedBroker.prototype, 'api');
  onTestFinished(() => api.mockRestore());

  const seen = new Map(members.map((member) => [member, []]));
  const read = async (member, count: number) => void seen.get(member).push(...texts(await member.read(count, 60_000)));
  for (let turn = 0; turn < 12; turn++) await Promise.all([read(fast, 60), read(slow, 30)]);
  const writes = api.mock.calls.filter(([subject]) => /^STREAM\.(PURGE|MSG\.DELETE)\.INBOX/.test(subject));
  expect(writes.length).toBeGreaterThan(0);
  expect(writes.length).toBeLessThanOrEqual((720 + 360) / 50);
  await untilPending(fast, POSTS - 720);
  expect((await fast.asked('pendingByChannel', {})).channels).toEqual([{ channel: 'work', pending: POSTS - 720 }]);

  await suite.restart();
  for (let turn = 0; turn < 5; turn++) await Promise.all([read(fast, 60), read(slow, 60)]);
  const first = (count: number) => range(1, count).map((n) => `p${n}`);
  expect([seen.get(fast), seen.get(slow)]).toEqual([first(1_020), first(660)]);
  await until(async () => (await stored()) === 13 * POSTS - 1_020 - 660, stored, 60_000);
}, 240_000);

it('the daemon reads a large post less than three times for 20 listeners that start at once, and tells each of its own', async () => {
  const [POSTS, BYTES] = [3, 300_000];
  const { members, sender } = await team(20);
  for (const n of range(1, POSTS)) await sender.post('work', { text: `${n}`.repeat(BYTES), mentions: [`m${n}`] });
  for (const member of members)
    await until(async () => (await member.asked('pendingCount', {})).handedOff === POSTS, suite.running.state);
  const waking = async (member) =>
    (await until(async () => (await member.asked('listWaking', {})).list, suite.running.state)).posts.length;
  const { bytes } = await costOf(async () =>
    expect(await Promise.all(members.map(waking))).toEqual(members.map((_, at) => (at < POSTS ? 1 : 0))),
  );
  expect(bytes).toBeLessThan(3 * POSTS * BYTES);
});
