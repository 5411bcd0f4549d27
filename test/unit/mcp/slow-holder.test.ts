import { expect, it, onTestFinished, vi } from 'vitest';
import { ConfirmExplicit } from '../../../src/connectors/mcp/confirm-explicit.ts';

it('held posts are kept if connecting takes as long as a take may, as it does while the daemon hangs', async () => {
  const timeouts = [];
  const spy = vi.spyOn(AbortSignal, 'timeout').mockImplementation(() => {
    timeouts.push(new AbortController());
    return timeouts.at(-1).signal;
  });
  onTestFinished(() => spy.mockRestore());
  const agent = { openRead: () => ({ take: async () => [] }) };
  const connectSlowly = (work) => {
    for (const timeout of timeouts) timeout.abort();
    return work(agent);
  };
  const keeper = new ConfirmExplicit(connectSlowly, () => ({ receipt: 'held' }));
  keeper.keepAhead(agent, [{}]);
  expect(await keeper.take(agent, { waitMs: 0, signal: new AbortController().signal })).toEqual([]);
  expect(keeper.held).toEqual(['held']);
  await keeper.close();
});
