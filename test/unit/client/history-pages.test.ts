import { expect, it, vi } from 'vitest';
import { readHistoryPage } from '../../../src/client/history.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';

const items = [{ seq: 8, storedAt: 1, msg: { id: 'a' } }];
const read = (query, answer, askTrimmed) =>
  readHistoryPage(
    { ask: async () => ({ items: [], complete: true, more: false, ...answer }), askTrimmed },
    { channel: 'team.a', query, limit: 10 },
  );

it('posts that were read are returned if the daemon then does not say whether older ones are gone', async () => {
  const silence = new Plane3Error('rail.silent', { op: 'historyTrimmed', rail: 'ctl.delivery', reason: 'timeout' });
  expect(await read({ after: 1 }, { items }, () => Promise.reject(silence))).toMatchObject({
    items,
    olderMayBeGone: true,
  });
  const aborted = AbortSignal.abort().reason;
  await expect(read({ after: 1 }, { items }, () => Promise.reject(aborted))).rejects.toBe(aborted);
});

it.each([
  [{ after: 7 }, {}, 0],
  [{ after: 7, search: 'x' }, {}, 0],
  [{ after: 7, search: 'x' }, { readTo: 9 }, 1],
  [{ after: 7, before: 20 }, {}, 1],
  [{ after: 7, until: 5 }, {}, 1],
  [{ after: 7 }, { items }, 1],
  [{ search: 'x' }, {}, 1],
])('a read of %j that gets %j asks %i times whether older posts are gone', async (query, answer, count) => {
  const askTrimmed = vi.fn(async () => ({ olderMayBeGone: false }));
  await read(query, answer, askTrimmed);
  expect(askTrimmed).toHaveBeenCalledTimes(count);
});
