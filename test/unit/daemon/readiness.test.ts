/** When a daemon says that it is ready: on its lease row, by which everybody outside goes, and to its own system. */
import { expect, it } from 'vitest';
import { numbers } from '../../../src/domain/daemon/numbers.ts';
import { startAlone } from '../../support/world/alone.ts';

it('a daemon reports ready only once it has subscribed to the members’ confirmations', async () => {
  const { ready, bind, wait } = await startAlone();
  await wait(numbers.leaseRenewMs);
  expect(await ready()).toEqual([false, false]);
  await bind();
  expect(await ready()).toEqual([true, true]);
});

it('a daemon that loses its subscription to confirmations logs that and is not ready until it is back', async () => {
  const { ready, bind, lose, told } = await startAlone();
  await bind();
  await lose();
  expect(await ready()).toEqual([false, false]);
  expect(told('confirmations.lost')).toBe(1);
  expect(told('daemon.quiesced')).toBe(1);
  await bind();
  expect(await ready()).toEqual([true, true]);
});

it('a daemon that loses its subscription to requests logs that and is not ready until it is back', async () => {
  const { ready, bind, loseRequests, told } = await startAlone();
  await bind();
  await loseRequests();
  expect([await ready(), told('rails.lost'), told('daemon.quiesced')]).toEqual([[false, false], 1, 1]);
  await bind();
  expect(await ready()).toEqual([true, true]);
});

it('a daemon denied its subscription to requests logs that and retries without a restart', async () => {
  const { daemon, faults, ready, bind, wait, told } = await startAlone({ denied: 'rails.serve' });
  await bind();
  await wait(250);
  expect([await ready(), told('rails.lost'), told('daemon.quiesced')]).toEqual([[false, false], 2, 0]);
  expect(daemon.actor.system.get('daemon').getSnapshot().context.why).toBe('denied');
  faults.clear();
  await wait(500);
  expect(await ready()).toEqual([true, true]);
});

it.each([
  ['watch its key-value buckets', 'rowWatch.follow'],
  ['open its consumer of posts', 'posts.open'],
])('a daemon that may not %s logs why, and becomes ready once it may', async (_what, denied) => {
  const { daemon, faults, ready, bind, wait, told } = await startAlone({ denied });
  await bind();
  for (let i = 0; i < 3; i++) await wait(500);
  expect(told('stores.unopened')).toBeGreaterThan(0);
  expect(daemon.actor.system.get('daemon').getSnapshot().context.why).toBe('denied');
  expect(await ready()).toEqual([false, false]);
  faults.clear();
  await wait(2_000);
  await bind();
  expect(await ready()).toEqual([true, true]);
  expect(daemon.actor.system.get('daemon').getSnapshot().context.why).toBeNull();
});

it.each([
  ['watch its key-value buckets', 'rowWatch.follow'],
  ['open its consumer of posts', 'posts.open'],
])('a daemon that is repeatedly denied permission to %s logs that only once', async (_what, denied) => {
  const { wait, told } = await startAlone({ denied });
  for (let i = 0; i < 5; i++) await wait(1_000);
  expect(told('stores.unopened')).toBe(1);
});

it('a daemon that cannot reopen its consumer reports the number of waiting posts as unknown, not zero', async () => {
  const { daemon, faults, bind, wait } = await startAlone();
  await bind();
  expect(daemon.serving?.fanout.uncopied).toBe(0);
  faults.deny('posts.open');
  const { fanout } = daemon.actor.system.get('daemon').getSnapshot().children;
  fanout.send({ type: 'posts.lost', why: 'the consumer is gone' });
  await wait(1_000);
  expect(daemon.serving?.fanout.uncopied).toBeUndefined();
});

it('a daemon refused its subscription to confirmations logs each refusal and retries without a restart', async () => {
  const { ready, bind, wait, told } = await startAlone({ refusals: 2 });
  await bind();
  await wait(1_000);
  await bind();
  await wait(1_000);
  expect([told('confirmations.lost'), told('daemon.quiesced'), await ready()]).toEqual([2, 0, [false, false]]);
  await bind();
  expect(await ready()).toEqual([true, true]);
});
