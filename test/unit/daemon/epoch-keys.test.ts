/** The keys and positions that a daemon gives out, when they come back before and after a restore. */
import { describe, expect, it } from 'vitest';
import { operations } from '../../../src/services/requests/requests.ts';

/** Puts each handler behind the keys that the table has for its operation. */
const withEpochKeys = (handlers, epoch: number) =>
  Object.fromEntries(
    Object.entries(handlers).map(([op, handler]) => [
      op,
      (asked) => operations[op].keys(epoch, asked.args, (args) => handler({ args })),
    ]),
  );

const FIRST = 0;
const [LOW, HIGH] = [2 ** 45 + 1, 2 ** 51 + 1];

/** A daemon whose INBOX has the entries 1 to 3 in every epoch, and whose pages have two of them. */
function daemonIn(epoch: number) {
  const entries = new Set([1, 2, 3]);
  /** The sequences that the handlers were given. */
  const named: number[] = [];
  const page = async ({ args: { after = 0 } }) => {
    const keys = [...entries].filter((key) => key > after).slice(0, 2);
    return { items: keys.map((key) => ({ key, seq: 10 + key })), after: keys.at(-1), more: after === 0 };
  };
  const stateOf = ({ key }) => {
    named.push(key);
    return entries.has(key) ? 'pending' : 'absent';
  };
  const handlers = withEpochKeys(
    {
      peekPending: page,
      peekAddressed: page,
      listParked: page,
      findJobs: page,
      skipPosts: async (asked) => {
        const { items, after } = await page(asked);
        for (const { key } of items) entries.delete(key);
        return { skipped: items.length, after };
      },
      checkPosts: async ({ args }) => ({ states: args.posts.map(stateOf) }),
      confirmPosts: async ({ args }) => {
        for (const post of args.posts) if (stateOf(post) === 'pending') entries.delete(post.key);
        return { confirmed: true, unread: args.unread };
      },
      unparkPost: async ({ args }) => ({ found: stateOf(args) === 'pending' && entries.delete(args.key) }),
      silentChildren: async ({ args }) => ({ agents: [`child of ${args.key}`] }),
      pendingCount: async () => ({ pending: entries.size }),
    },
    epoch,
  );
  return { ask: (op: string, args = {}) => handlers[op]({ args }), entries, named };
}

const PAGES = [
  ['peekPending', {}],
  ['peekAddressed', {}],
  ['listParked', {}],
  ['findJobs', { pending: true }],
];
const seqsOf = ({ items }) => items.map(({ seq }) => seq);
const otherEpoch = { code: 'rail.other-epoch' };

describe.each([FIRST, HIGH])('within the epoch %i', (epoch) => {
  it.each(PAGES)('%s goes on from the position of its last page', async (op, args) => {
    const { ask } = daemonIn(epoch);
    const first = await ask(op, { ...args, after: 0 });
    expect([seqsOf(first), first.more]).toEqual([[11, 12], true]);
    expect(seqsOf(await ask(op, { ...args, after: first.after }))).toEqual([13]);
  });

  it('the key of a page checks, confirms and unparks its own post', async () => {
    const { ask, entries } = daemonIn(epoch);
    const [first, second] = (await ask('peekPending')).items;
    expect(await ask('confirmPosts', { posts: [first], unread: true })).toEqual({ confirmed: true, unread: true });
    expect(await ask('checkPosts', { posts: [first, second] })).toEqual({ states: ['absent', 'pending'] });
    expect(await ask('silentChildren', second)).toEqual({ agents: ['child of 2'] });
    expect(await ask('unparkPost', second)).toEqual({ found: true });
    expect([[...entries], await ask('pendingCount')]).toEqual([[3], { pending: 1 }]);
  });

  it.each([{}, { after: 0 }])('a skip that begins with %j goes on to the end', async (start) => {
    const { ask, entries } = daemonIn(epoch);
    const { after } = await ask('skipPosts', start);
    expect([await ask('skipPosts', { after }), entries.size]).toMatchObject([{ skipped: 1 }, 0]);
  });

  it('a search for jobs in the history keeps its public sequences', async () => {
    expect(await daemonIn(epoch).ask('findJobs', { after: 2 })).toMatchObject({ items: [{ seq: 13 }], after: 3 });
  });

  it('an item without a key gets none', async () => {
    const { peekPending } = withEpochKeys({ peekPending: async () => ({ items: [{ seq: 11 }], after: 1 }) }, epoch);
    expect((await peekPending({ args: {} })).items).toStrictEqual([{ seq: 11 }]);
  });
});

describe.each([
  [FIRST, HIGH],
  [LOW, HIGH],
  [HIGH, LOW],
])('after a restore from the epoch %i to %i', (before, after) => {
  const oldPage = () => daemonIn(before).ask('peekPending');

  it.each(PAGES)('%s begins again at an old position', async (op, args) => {
    const old = await daemonIn(before).ask(op, args);
    expect(seqsOf(await daemonIn(after).ask(op, { ...args, after: old.after }))).toEqual([11, 12]);
  });

  it('an old key names no post', async () => {
    const [old] = (await oldPage()).items;
    const { ask, named } = daemonIn(after);
    expect(await ask('confirmPosts', { posts: [old] })).toMatchObject({ confirmed: true });
    expect(await ask('unparkPost', old)).toEqual({ found: false });
    expect(await ask('silentChildren', old)).toEqual({ agents: [] });
    expect(named).toEqual([]);
  });

  it('old keys among new ones take no state of those, and do not keep them from being confirmed', async () => {
    const [old] = (await oldPage()).items;
    const { ask, entries } = daemonIn(after);
    const [first, second] = (await ask('peekPending')).items;
    await ask('confirmPosts', { posts: [old, second] });
    expect([...entries]).toEqual([1, 3]);
    const { states } = await ask('checkPosts', { posts: [old, second, old, first] });
    expect(states).toEqual(['other-epoch', 'absent', 'other-epoch', 'pending']);
  });

  it('a skip that was under way and a worker’s confirmation of unread posts are refused, and remove nothing', async () => {
    const old = await oldPage();
    const { ask, entries } = daemonIn(after);
    const posts = [old.items[0], (await ask('peekPending')).items[1]];
    await expect(ask('skipPosts', { after: old.after })).rejects.toMatchObject(otherEpoch);
    await expect(ask('confirmPosts', { posts, unread: true })).rejects.toMatchObject(otherEpoch);
    expect(entries.size).toBe(3);
  });
});
