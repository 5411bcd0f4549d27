/** The lists in which the daemon finds the posts of members with long backlogs. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { systemClock, systemPause } from '../../../src/services/local/processes/clock.ts';
import { ListCache } from '../../../src/services/pending/list-cache.ts';
import { HINT_BYTES } from '../../../src/services/pending/post-list.ts';
import { PostLists } from '../../../src/services/pending/post-lists.ts';
import { pageOf, readAt } from '../../../src/services/pending/read-at.ts';

/** Every member has so many direct jobs. */
function backlogs(count: number, mostListed = 1_000_000) {
  const read = { posts: 0 };
  const readPage = async (_, { after, limit }) => {
    const seqs = Array.from({ length: Math.min(limit, count - after) }, (_, n) => after + n + 1);
    const upTo = after + seqs.length;
    read.posts += seqs.length;
    return { items: seqs.map((seq) => ({ at: seq, seq, bytes: 1, id: `job${seq}` })), upTo, more: upTo < count };
  };
  const lists = new PostLists(
    { readPage, clock: systemClock, pause: systemPause, owed: { of: () => count } },
    new ListCache(mostListed * HINT_BYTES),
  );
  const findLast = async (actor: string) => {
    const complete = await lists.complete({ member: { owner: 'local', actor, uid: 'u' }, state: 'pending' });
    return complete.list?.hints({ ids: [`job${count}`] }).at(-1).seq ?? complete;
  };
  return { lists, findLast, read };
}

it('ten long backlogs are listed without further requests, and no post is read twice', async () => {
  const { lists, findLast, read } = backlogs(15_000);
  const findAll = () => Promise.all([...'abcdefghij'].map(findLast));
  expect(await findAll()).toEqual(Array(10).fill('unknown'));
  await lists.listed();
  for (const _ of [1, 2]) expect(await findAll()).toEqual(Array(10).fill(15_000));
  expect(read.posts).toBe(150_000);
});

it('backlogs that are asked for in turns are all listed, although they do not fit into memory together', async () => {
  const { lists, findLast } = backlogs(5_000, 12_000);
  const open = new Set('abcde');
  for (let turns = 0; turns < 5; turns++) {
    await Promise.all([...open].map(async (actor) => (await findLast(actor)) === 5_000 && open.delete(actor)));
    await lists.listed();
  }
  expect([...open]).toEqual([]);
  expect(await Promise.all([...'abcde'].map(findLast))).toContain('unknown');
});

it('reading by sequences finds all that exist, and reads at most three messages for each', async () => {
  const seqs = fc.uniqueArray(fc.integer({ min: 1, max: 120 }), { maxLength: 100, size: 'max' });
  await fc.assert(
    fc.asyncProperty(seqs, seqs, async (stored, wanted) => {
      const messages = stored.toSorted((a, b) => a - b).map((seq) => ({ seq }));
      const found = [];
      let read = 0;
      const readPage = async ({ after, limit }) => {
        const page = messages.filter(({ seq }) => seq > after).slice(0, limit);
        read += page.length;
        return pageOf(page);
      };
      await readAt(wanted, readPage, (message) => found.push(message));
      expect(found).toEqual(messages.filter(({ seq }) => wanted.includes(seq)));
      expect(read).toBeLessThanOrEqual(3 * wanted.length);
    }),
  );
});
