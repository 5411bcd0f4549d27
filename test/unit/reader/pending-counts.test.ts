/** A member's count of pending posts, while pages of INBOX are out of date. */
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
