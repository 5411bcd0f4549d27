/** The reports by which the daemon knows what an MCP server holds. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { HoldReports } from '../../../src/connectors/mcp/hold-reports.ts';
import { REPORT_MS } from '../../../src/domain/wire/reports.ts';

it('a server repeats its report before that ends, also after a failure, and falls silent once it holds nothing', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => vi.useRealTimers());
  const holds = [{ print: 'post', since: 0 }];
  const askDaemon = vi.fn().mockRejectedValueOnce(new Error('no daemon'));
  const reports = new HoldReports(
    (work) => work({ askDaemon }),
    () => ({ holds, reads: false }),
  );
  const reportedIn = async (ms: number) => {
    askDaemon.mockClear();
    await vi.advanceTimersByTimeAsync(ms);
    return askDaemon.mock.calls.map(([, { posts }]) => posts.map(({ print }) => print));
  };
  await reports.report();
  for (const _ of [1, 2, 3]) expect(await reportedIn(REPORT_MS.busy.lasts - 1)).toContainEqual(['post']);
  holds.pop();
  expect(await reportedIn(10 * REPORT_MS.busy.lasts)).toEqual([[]]);
});
