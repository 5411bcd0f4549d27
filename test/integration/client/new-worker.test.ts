/** A worker that starts after an outage has not seen it, and has to learn of it from the daemon. */
import { jetstreamManager } from '@nats-io/jetstream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { deliveryConsumer, streams } from '../../../src/domain/wire/subjects.ts';
import { ReaderReports } from '../../../src/services/presence/reader-reports.ts';
import { connectAsAccount, fixtureOfEachTest, joinDurably } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const channel = 'team.jobs';

/** A reader holds a job, and the broker delivers it again to a new worker. */
async function newWorker({ servedMs, cause, senderAheadMs = 0 }) {
  await fixture.serve();
  const served = vi.spyOn(ReaderReports.prototype, 'listenedMs', 'get').mockReturnValue(servedMs);
  onTestFinished(() => served.mockRestore());
  const alice = await fixture.connect(await fixture.add('alice'));
  const bob = await fixture.add('bob');
  const holder = await fixture.connect(bob);
  await joinDurably(holder, channel);
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + senderAheadMs);
  await alice.post({ channel, text: 'job' }).finally(() => clock.mockRestore());
  const held = await holder.take({ waitMs: 60_000 });
  if (cause === 'return') await held.giveBack();

  // A short wait for confirmations stands for an outage that has outlasted the usual minute.
  const ackWaitMs = cause === 'expiry' ? 100 : 3_600_000;
  const { consumers } = await jetstreamManager(await connectAsAccount(fixture.mesh));
  await consumers.update(streams('main').dlv, deliveryConsumer(holder.member), { ack_wait: ackWaitMs * 1e6 });

  const facts = new Set();
  const worker = await fixture.connect(bob, { inspect: ({ event }) => facts.add(event?.output?.type) });
  const handler = vi.fn();
  const ended = worker.work(handler, { limit: 1, maxDeliveries: 1_000 });
  await until(() => facts.has('post.contested') || facts.has('post.due'), 'the job is not checked');
  return { held, handler, ended, isContested: facts.has('post.contested') };
}

it('just after an outage, a job whose wait for a confirmation has run out is first left to its holder', async () => {
  const { held, handler, ended } = await newWorker({ servedMs: 0, cause: 'expiry' });
  await held.confirm();
  await ended;
  expect(handler).not.toHaveBeenCalled();
});

it('just after an outage, a job that its sender has dated in the future is left to its holder too', async () => {
  const { held, isContested, ended } = await newWorker({ servedMs: 0, cause: 'expiry', senderAheadMs: 300_000 });
  await held.confirm();
  await ended;
  expect(isContested).toBe(true);
});

it.each([
  ['the daemon has served for long', { servedMs: 60_000, cause: 'expiry' }],
  ['it is too young for that wait to have run out', { servedMs: 0, cause: 'return' }],
])('a job that comes again runs at once if %s', async (_, setting) => {
  const { isContested, ended } = await newWorker(setting);
  expect(isContested).toBe(false);
  await ended;
});
