import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Tiers } from '../../../src/client/posting/tiers.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

it.each([
  ['reuses its lookup of whether the channel is durable for a post that follows at once', 'ops', () => {}, 'queued'],
  ['looks up again whether the channel is durable for a post to another channel', 'dev', () => {}, 'live'],
  [
    'looks up again whether the channel is durable in the next event loop iteration',
    'ops',
    () => new Promise(setImmediate),
    'live',
  ],
  [
    'looks up again whether the channel is durable after 50 ms of synchronous work',
    'ops',
    () => void vi.advanceTimersByTime(50),
    'live',
  ],
])('when posting, the client %s', async (_, channel, between, tier) => {
  const classOf = vi.fn().mockResolvedValueOnce('durable').mockResolvedValue('live');
  const tiers = new Tiers({ lease: async () => ({ kind: 'missing' }), classOf });
  tiers.offer(tiers.of('ops'));
  await between();
  expect(await tiers.of(channel).tier).toBe(tier);
});
