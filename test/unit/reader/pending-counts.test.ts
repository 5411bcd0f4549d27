/** A member's count of pending posts: what it reads, and whom it believes. */
import { expect, it, vi } from 'vitest';
import { owedTo } from '../../../src/services/requests/backlog/owed-answers.ts';
import { ann, handedOff } from '../../support/reader.ts';

it.each([
  ['lacks entries', 1],
  ['still has removed entries', 20],
])("the count is the leader's if a page comes from a replica that %s", async (_, left) => {
  const { requests } = (await handedOff(6)).serving;
  const { page } = requests.entries;
  vi.spyOn(requests.entries, 'page').mockImplementation(async (of) => ({ ...(await page(of)), left }));
  expect(await owedTo(requests, ann)).toMatchObject({ pending: 6 });
});

it('confirmed posts behind the first page are not read for a count, while no removal of them has begun', async () => {
  const { serving, hear } = await handedOff(9);
  for (const seq of [7, 8]) hear(seq);
  const at = vi.spyOn(serving.requests.entries, 'at');
  expect(await owedTo(serving.requests, ann)).toMatchObject({ pending: 7 });
  expect(at).not.toHaveBeenCalled();
});
