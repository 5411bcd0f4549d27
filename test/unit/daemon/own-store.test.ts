import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { guardedStore } from '../../../src/services/daemon/own-store.ts';

beforeEach(() => vi.useFakeTimers());
afterEach(() => vi.useRealTimers());

const storeThatTakes = (ms: number) => {
  const answer = () => new Promise((resolve) => setTimeout(resolve, ms, 'text'));
  return guardedStore({ identity: () => ({ kind: 'injected', coordinate: 'vault' }), read: answer, write: answer });
};

it.each(['read', 'write'])(
  'a %s that a secret store does not answer fails after 30 s, and names the store',
  async (call) => {
    const failed = storeThatTakes(3_600_000)
      [call]('delivery', 'text')
      .catch((error) => error);
    await vi.advanceTimersByTimeAsync(30_000);
    expect(await Promise.race([failed, 'still waiting'])).toMatchObject({
      code: 'secrets.failed',
      message: expect.stringMatching(`vault.* could not ${call} delivery: it did not answer within 30 s`),
    });
  },
);

it('a slow answer of a secret store counts, and leaves no timer behind', async () => {
  const read = storeThatTakes(29_000).read('delivery');
  await vi.advanceTimersByTimeAsync(29_000);
  expect(await read).toBe('text');
  expect(vi.getTimerCount()).toBe(0);
});
