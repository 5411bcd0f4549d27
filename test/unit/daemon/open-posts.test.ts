/** The daemon's list of open posts agrees with the store, and stays within its memory. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { memberKey, memberOf } from '../../../src/domain/names.ts';
import { systemPause } from '../../../src/services/local/processes/clock.ts';
import { OpenPosts } from '../../../src/services/pending/open-posts.ts';
import { PendingCache } from '../../../src/services/pending/pending-cache.ts';

const [ANN, BOB, CY] = ['ann', 'bob', 'cy'].map((name) => `local.${name}.${'u'.repeat(26)}`);

function storeOf(mostBytes?: number, waitMs?: number) {
  const store = { stored: [], direct: new Set([ANN, BOB]), lastSeq: 0, read: 0, pageSize: 3 };
  const page = (place, { member, after }) => {
    const rest = store.stored.filter(
      (each) => each.place === place && each.seq > after && (!member || each.key === memberKey(member)),
    );
    const entries = rest.slice(0, store.pageSize);
    store.read += entries.length;
    const held = entries.map((each) => ({ key: each.key, held: each }));
    const posts = entries.map((each) => ({ ...each, key: each.seq, member: memberOf(each.key), note: {} }));
    return {
      kind: 'read',
      entries,
      held,
      posts,
      upTo: entries.at(-1)?.seq ?? after,
      more: rest.length > entries.length,
    };
  };
  const countsIn = (place) => {
    const groups = Map.groupBy(
      store.stored.filter((each) => each.place === place),
      ({ key }) => key,
    );
    return new Map([...groups].map(([key, { length }]) => [key, length]));
  };
  const pending = async (range) => {
    if (range.member) await store.beforeSearch?.();
    return page('pending', range);
  };
  const counts = async () => ({
    kind: 'read',
    counts: countsIn('pending'),
    parked: countsIn('parked'),
    lastSeq: store.lastSeq,
  });
  const ports = {
    entries: { counts, page: pending, pageOfAll: pending },
    parked: { page: async (range) => page('parked', range) },
    index: { acl: (member) => ({ direct: store.direct.has(memberKey(member)) }) },
    pause: (ms) => systemPause(waitMs ?? ms),
  };
  const open = new OpenPosts({ ...ports, pending: new PendingCache(ports, mostBytes) });
  const add = (key: string, place = 'pending', channel = 'team.a') => {
    const seq = ++store.lastSeq;
    const post = Buffer.from(JSON.stringify({ id: `${seq}`, from: { id: 'local.dan' }, channel }));
    store.stored.push({ key, place, seq, entry: { seq, channel }, post });
  };
  const listed = async () => {
    const { kind = 'unknown', shelves } = await open.inventory('dropped');
    return shelves?.flatMap(({ summaries }) => summaries.map(({ at }) => at)).sort((a, b) => a - b) ?? kind;
  };
  return { store, add, listed };
}

it('whatever is stored, removed or granted, it has the posts of the agents that take direct ones', async () => {
  const step = fc.tuple(
    fc.constantFrom('pending', 'pending', 'parked', 'remove', 'grant', 'list'),
    fc.constantFrom(ANN, BOB, CY),
    fc.nat(15),
  );
  const holds = fc.asyncProperty(fc.array(step, { maxLength: 100, size: 'max' }), async (steps) => {
    const { store, add, listed } = storeOf();
    const { stored, direct } = store;
    for (const [name, key, position] of steps) {
      if (name === 'pending' || name === 'parked') add(key, name);
      if (name === 'remove') stored.splice(position, 1);
      if (name === 'grant' && !direct.delete(key)) direct.add(key);
      if (name === 'list')
        expect(await listed()).toEqual(stored.filter((each) => direct.has(each.key)).map(({ seq }) => seq));
    }
  });
  await fc.assert(holds, { seed: 7, numRuns: 100 });
});

it('the long backlog of another agent is not read', async () => {
  const { store, add, listed } = storeOf();
  for (let n = 0; n < 1_500; n++) add(CY);
  add(ANN);
  expect([await listed(), store.read]).toEqual([[1_501], 1]);
});

it('posts beyond its bytes are refused, without another read, until some have gone', async () => {
  const { store, add, listed } = storeOf(30_000);
  for (let n = 0; n < 3; n++) add(ANN, 'pending', 'c'.repeat(4_000));
  expect([await listed(), await listed(), store.read]).toEqual(['too-many', 'too-many', 3]);
  store.stored.shift();
  expect(await listed()).toEqual([2, 3]);
});

it('a post that leaves the end of a long backlog, as a reply does, is missed without a read of the middle', async () => {
  const { store, add, listed } = storeOf();
  store.pageSize = 250;
  for (let n = 0; n < 3_000; n++) add(ANN);
  await listed();
  store.read = 0;
  store.stored.pop();
  expect(await listed()).toHaveLength(2_999);
  expect(store.read).toBeLessThan(2_100);
  for (const position of [2_500, 1_500, 0]) store.stored.splice(position, 1);
  expect(await listed()).toEqual(store.stored.map(({ seq }) => seq));
});

it('a list ends although posts keep leaving, and each search for them outlasts its caller', async () => {
  const { store, add, listed } = storeOf(undefined, 1);
  for (let n = 0; n < 9; n++) add(ANN);
  await listed();
  const searches = [];
  store.beforeSearch = () => new Promise((resolve) => searches.push(resolve));
  store.stored.shift();
  expect(await listed()).toBe('unknown');
  store.stored.pop();
  add(BOB);
  const again = listed();
  searches[0]();
  expect(await again).toEqual([2, 3, 4, 5, 6, 7, 8, 9, 10]);
  store.beforeSearch = undefined;
  expect(await listed()).not.toContain(9);
});
