/** The lists in which the daemon finds the posts of members with long backlogs. */
import { expect, it } from 'vitest';
import { PostRecord } from '../../../src/services/reader/record.ts';

const QUOTA = 100_000;
const post = new TextEncoder().encode(JSON.stringify({ id: 'q', from: { id: 'local.ann' } }));

/** Every member but `idle` is at the default quota, and a page takes 10 ms. */
function backlogs() {
  const read = { pages: 0 };
  const countOf = (name: string) => (name.includes('idle') ? 0 : QUOTA);
  const page = async ({ member, after, limit }) => {
    const length = Math.min(limit, countOf(member.actor) - after);
    const entries = Array.from({ length }, (_, n) => ({ seq: after + n + 1, entry: {}, post }));
    if (length > 0) read.pages++;
    return { kind: 'read', entries, more: after + length < countOf(member.actor) };
  };
  const record = new PostRecord({
    entries: { page },
    parked: { page: async () => ({ kind: 'read', posts: [], upTo: 0, more: false }) },
    owed: { of: countOf },
    clock: { now: () => ({ monotonicMs: read.pages * 10 }) },
  });
  const find = (actor: string) => record.find({ owner: 'local', actor, uid: 'u' }, () => false);
  /** Asks again while the answer is `unknown`, with requests of another member in between. */
  const listed = async (actor: string) => {
    for (let left = 10; left > 0 && (await find(actor)) === 'unknown'; left--) await find('idle');
    return find(actor);
  };
  return { find, listed };
}

it('the backlog of a member at its quota is listed to its end, and makes way for the next such list', async () => {
  const { find, listed } = backlogs();
  expect([await listed('bob'), await listed('cy')]).toEqual([[], []]);
  expect(await find('bob')).toBe('unknown');
});

it('backlogs that are asked for in turns are all listed, although they do not fit into memory together', async () => {
  const { find } = backlogs();
  const open = new Set(['a', 'b', 'c', 'd', 'e']);
  for (let turns = 0; turns < 25; turns++) {
    for (const actor of open) if ((await find(actor)) !== 'unknown') open.delete(actor);
  }
  expect([...open]).toEqual([]);
});
