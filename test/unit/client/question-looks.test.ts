/** How often a waiting question looks at the stores, by a clock that the test moves. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { Question } from '../../../src/client/asking/question.ts';
import { Epochs } from '../../../src/client/epochs.ts';

const child = { parent: { channel: 'to.ann', seq: 1, id: 'job' } };

it.each([
  ['a child', 500, 8, child, {}],
  ['a child', 501, 3, child, {}],
  ['a child with onProgress', 501, 8, child, { onProgress: () => {} }],
  ['a plain question', 501, 8, {}, {}],
])('%s among %i open questions looks %i times in 24 s', async (_, open, looks, message, options) => {
  vi.useFakeTimers();
  onTestFinished(() => vi.useRealTimers());
  const state = vi.fn(async () => ({ state: 'pending' }));
  const noPosts = async () => ({ items: [], after: 2, isCut: false });
  const add = (_channel, _id, listener) => {
    listener.bound();
    return () => {};
  };
  const asker = {
    principal: 'local.ann',
    daemon: { epochs: new Epochs(() => ({})) },
    listeners: { add, openCount: () => open },
    direct: { send: async () => ({ seq: 2 }) },
    lookups: { state, history: noPosts, pending: noPosts },
  };
  const address = { name: 'bob', channel: 'to.bob' };
  const call = { id: 'q', channel: 'to.ann', address, message, options, waitMs: 60_000, ticket: { end: () => {} } };
  const ended = new Question(asker, call).run();
  await vi.advanceTimersByTimeAsync(24_000);
  expect(state).toHaveBeenCalledTimes(looks);

  state.mockResolvedValue({ state: 'gone', why: 'cancelled' });
  await vi.advanceTimersByTimeAsync(8_000);
  expect((await ended).value).toBe('Cancelled');
});
