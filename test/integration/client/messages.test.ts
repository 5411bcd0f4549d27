/** What a reader sends while it is idle, and for one post. A fleet sends that a thousand times. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { Inbox } from '../../../src/client/reading/inbox.ts';
import { RouteWatch } from '../../../src/client/reading/route-watch.ts';
import { HandOff } from '../../../src/services/reader/hand-off/hand-off.ts';
import { ReaderDemand } from '../../../src/services/reader/members/reader-demand.ts';
import { fixtureOfEachTest, joinDurably } from '../../support/agents.ts';
import { countedWayTo } from '../../support/sent-messages.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const channel = 'team.general';

/** Bob reads with the default intervals. Counting begins when his pull waits and he has reported. */
async function waitingReader() {
  await fixture.serve();
  const way = await countedWayTo(fixture.mesh.url);
  onTestFinished(way.close);
  const alice = await fixture.connect(await fixture.add('alice'));
  const watch = { urgentMs: 1_000, calmMs: 10_000 };
  const bob = await fixture.connect(await fixture.add('bob'), { url: way.url, watch, timeoutMs: 60_000 });
  await joinDurably(bob, channel);
  const next = bob.read({ follow: true }).next();
  const untilSent = (kind: string, count: number) => until(() => (way.sent()[kind] ?? 0) >= count, way.sent, 60_000);
  await untilSent('pull', 2);
  await untilSent('reportReader', 1);
  way.reset();
  return { alice, bob, way, next, untilSent };
}

it('an idle reader sends one report a beat, which also announces its read and shows a changed class', async () => {
  const { bob, way, untilSent } = await waitingReader();
  const began = performance.now();
  const announced = vi.spyOn(ReaderDemand.prototype, 'announce');
  onTestFinished(() => announced.mockRestore());
  await untilSent('reportReader', 2);
  await until(() => announced.mock.calls.length >= 2, 'the read is not announced');
  const { ping = 0, pull = 0, ...others } = way.sent();
  expect(others).toEqual({ reportReader: 2 });
  const minutes = (performance.now() - began) / 60_000;
  expect((ping + pull + 2) / minutes).toBeLessThanOrEqual(20);

  await fixture.setClass(channel, 'live');
  await until(
    () => bob.standings()[0]?.state === 'live',
    () => bob.standings(),
    60_000,
  );
});

it('a reader whose copy is late at the daemon asks once whether it will come, and keeps its pull', async () => {
  const { alice, bob, way, next, untilSent } = await waitingReader();
  const late = vi.spyOn(HandOff.prototype, 'authorize').mockImplementation(async function (this: HandOff) {
    late.mockRestore();
    await untilSent('channelRoute', 1);
    // The answer about the route arrives before this one.
    await bob.pendingCount();
    return this.authorize();
  });
  await alice.post({ channel, text: 'late' });
  const { value: post } = await next;
  expect(await post?.confirm()).toEqual({ kind: 'confirmed' });
  const { reportReader, ping, pendingCount, ...forPost } = way.sent();
  expect(forPost).toEqual({ channelRoute: 1, pull: 1, ack: 1 });
});

it('a reader whose copy is late at the broker does not ask, and sends three messages for the post', async () => {
  const { alice, bob, way, next, untilSent } = await waitingReader();
  // The wait for the copy begins only when the broker has said that it has one, however slow the daemon is.
  const waiting = vi.spyOn(RouteWatch.prototype, 'queued').mockImplementation(async function (this: RouteWatch) {
    waiting.mockRestore();
    await untilSent('pull', 1);
    this.queued();
  });
  const looked = vi.spyOn(Inbox.prototype, 'comingCopy', 'get');
  onTestFinished(() => looked.mockRestore());
  const release = way.hold();
  await alice.post({ channel, text: 'late' });
  await until(() => looked.mock.calls.length > 0, 'the copy does not count as late');
  release();
  const { value: post } = await next;
  expect(await post?.confirm()).toEqual({ kind: 'confirmed' });
  // A request about the route would be counted before this one.
  await bob.pendingCount();
  const { reportReader, ping, pendingCount, ...forPost } = way.sent();
  // The third message is the pull that has waited.
  expect(forPost).toEqual({ pull: 1, ack: 1 });
});
