/** When a late copy makes a client ask the daemon, and send its pull anew. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { LiveQueue } from '../../../src/client/reading/live-queue.ts';
import { RouteWatch } from '../../../src/client/reading/route-watch.ts';
import { post, receiverOf, uncopied } from '../../support/receiver.ts';
import { until } from '../../support/until.ts';

it('while the daemon is delivering, only the first late copy after a reconnect is overdue', async () => {
  const queue = new LiveQueue({ limit: 10, dropped: () => {} });
  const daemon = { request: async () => ({ kind: 'answered', data: { route: 'copies', delivering: true } }) };
  const overdue = vi.fn();
  const link = { isUp: () => true };
  const routes = new RouteWatch({
    link,
    daemon,
    member: {},
    queue,
    overdue,
    routed: () => {},
    comingCopy: () => {},
  } as never);
  onTestFinished(routes.start().stop);
  const isOverdue = async (id: string) => {
    overdue.mockClear();
    queue.add(id, { message: post(id), seq: null, copy: 'expected' }, 0);
    routes.queued();
    await until(() => queue.isEmpty, 'the route is not asked for');
    return overdue.mock.calls.length > 0;
  };
  expect(await isOverdue('a')).toBe(false);
  routes.reconnected();
  expect([await isOverdue('b'), await isOverdue('c')]).toEqual([true, false]);
});

it('a post that waits behind the copy of another post is asked about as soon as that has come', async () => {
  const queue = new LiveQueue({ limit: 10, dropped: () => {} });
  const request = vi.fn(async () => ({ kind: 'silent' }));
  const otherCopy = Promise.withResolvers();
  const comingCopy = vi.fn(() => otherCopy.promise);
  const link = { isUp: () => true };
  const routes = new RouteWatch({
    link,
    daemon: { request },
    member: {},
    queue,
    comingCopy,
    routed: () => {},
  } as never);
  onTestFinished(routes.start().stop);
  queue.add('a', { message: post('a'), seq: null, copy: 'expected' }, 0);
  routes.queued();
  await until(() => comingCopy.mock.calls.length > 0, 'no round begins');
  expect(request).not.toHaveBeenCalled();
  otherCopy.resolve();
  await nextTurn();
  expect(queue.take('none')).toMatchObject({ key: 'a' });
});

it('a live post from before a reconnect surfaces only if the agent may still read its channel', async () => {
  const { receiver, live, takeAll } = receiverOf();
  const asked = [];
  const request = async (_, { channel }) => ({
    kind: 'answered',
    data: { route: channel === 'kept' ? 'live' : 'denied' },
  });
  const watch = new RouteWatch({
    link: { isUp: () => true },
    daemon: { request },
    member: { uid: 'u' },
    queue: live,
    routed: () => asked.push(true),
    comingCopy: () => undefined,
  });
  onTestFinished(watch.start().stop);
  for (const channel of ['narrowed', 'kept']) receiver.offerUncopied(uncopied(post(channel, { channel })));
  watch.queued();
  watch.reconnected();
  expect(takeAll()).toEqual([]);
  await vi.waitUntil(() => asked.length >= 2, { timeout: 60_000 });
  expect(takeAll().map(({ channel }) => channel)).toEqual(['kept']);
});
