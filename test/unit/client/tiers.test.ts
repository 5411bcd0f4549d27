import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Tiers } from '../../../src/client/tiers.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

it.each([
  ['at once', 'ops', () => {}, 'queued'],
  ['to another channel', 'dev', () => {}, 'live'],
  ['after a turn of the event loop', 'ops', () => new Promise(setImmediate), 'live'],
  ['after 50 ms in the same turn', 'ops', () => void vi.advanceTimersByTime(50), 'live'],
])(
  'the client caches whether a channel is durable only within a burst of posts to it: next post %s',
  async (_, channel, between, tier) => {
    const classOf = vi.fn().mockResolvedValueOnce('durable').mockResolvedValue('live');
    const tiers = new Tiers({ lease: async () => ({ kind: 'missing' }), classOf });
    tiers.offer(tiers.of('ops'));
    await between();
    expect(await tiers.of(channel).tier).toBe(tier);
  },
);
