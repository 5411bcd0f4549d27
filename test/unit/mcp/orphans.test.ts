/** Child jobs of which the daemon cannot say whether they are wanted. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { OrphanFilter } from '../../../src/client/reading/orphans.ts';
import { ConfirmExplicit } from '../../../src/connectors/mcp/confirm-explicit.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';

const parent = { channel: 'to.planner', seq: 1, id: 'trip', above: ['local.planner'], request: 'trip' };
const child = () => ({
  durable: true,
  message: { channel: 'to.expert', from: { id: 'local.planner' }, direct: { uid: 'u' }, parent },
  isPending: vi.fn(async () => true),
  retryLater: vi.fn(),
});

it('a model keeps the child that it works on until the daemon knows that it is an orphan', async () => {
  const post = child();
  const agent = { openRead: () => ({ take: async () => [post] }) };
  const keeper = new ConfirmExplicit(
    (work) => work(agent),
    () => ({ receipt: 'r' }),
  );
  await keeper.take(agent, { waitMs: 0, signal: new AbortController().signal });
  post.isPending.mockRejectedValue(new Plane3Error('child.unknown', {}));
  await keeper.withdrawEnded(agent);
  expect(keeper.held).toEqual(['r']);
  post.isPending.mockResolvedValue(false);
  await keeper.withdrawEnded(agent);
  expect(keeper.held).toEqual([]);
});

it('a daemon that hangs costs a reader one timeout, and not one for each child', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => vi.useRealTimers());
  const [filter, post] = [new OrphanFilter(), child()];
  post.isPending.mockResolvedValue(false).mockImplementationOnce(async () => {
    vi.advanceTimersByTime(10_000);
    throw new Plane3Error('rail.silent', {});
  });
  expect([await filter.skips(post), await filter.skips(post)]).toEqual([false, false]);
  expect(post.isPending).toHaveBeenCalledOnce();
  vi.advanceTimersByTime(1_000);
  expect(await filter.skips(post)).toBe(true);
});
