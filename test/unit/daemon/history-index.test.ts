/** A search of the history finds what a full read would, and after the first one reads only that. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { HistoryIndex } from '../../../src/services/requests/history/history-index.ts';
import { readThreads } from '../../../src/services/requests/history/thread.ts';

const PAGE = 4;

function historyOf(mostIndexed?: number) {
  const stored = [];
  const counts = { last: 0, read: 0 };
  const page = async ({ after, sender, limit = PAGE }) => {
    const rest = stored.filter((post) => post.seq > after && post.from === (sender ?? post.from));
    const posts = rest.slice(0, limit);
    counts.read += posts.length;
    return { kind: 'read', posts, more: rest.length > limit };
  };
  const maxPayload = () => 1_500;
  const history = new HistoryIndex({ space: 'main', posts: { page }, maxPayload, mostIndexed });
  return {
    stored,
    add(id: string, replyTo?: string, from = 'local.ann') {
      const body = { id, replyTo, ts: 1, space: 'main', from: { id: from, name: '' }, channel: 'to.bob', parts: [] };
      const data = new TextEncoder().encode(JSON.stringify(body));
      stored.push({ seq: ++counts.last, subject: `cotal.main.chat.${from}.to.bob`, data, id, replyTo, from });
    },
    async search(id: string, view = { floor: 0 }, after = 0) {
      const seqs = [];
      counts.read = 0;
      for (let page = { after, more: true }; page.more;) {
        page = await readThreads(
          { history, maxPayload },
          { ids: [id], after: page.after },
          { channel: 'to.bob', ...view },
        );
        seqs.push(...page.items.map(({ seq }) => seq));
      }
      return { seqs, read: counts.read };
    },
  };
}

it('the second search reads only the posts that it finds, and those that are new', async () => {
  const { add, search } = historyOf();
  for (let n = 1; n <= 100; n++) add(`post${n}`);
  expect(await search('post7')).toEqual({ seqs: [7], read: 100 });
  expect(await search('never')).toEqual({ seqs: [], read: 0 });
  add('reply', 'post50');
  expect(await search('post50')).toEqual({ seqs: [50, 101], read: 2 });
});

it('a search that begins far before the end of a history, as for the reply to an old job, reads that part once', async () => {
  const { add, search } = historyOf();
  for (let n = 1; n <= 100; n++) add(`post${n}`, `job${n}`);
  const after = (seq: number) => search(`job${seq + 1}`, { floor: 0 }, seq);
  expect(await after(10)).toEqual({ seqs: [11], read: 90 });
  expect(await after(10)).toEqual({ seqs: [11], read: 1 });
  for (const n of [101, 102]) add(`post${n}`, `job${n}`);
  expect(await after(101)).toEqual({ seqs: [102], read: 1 });
  expect(await after(50)).toEqual({ seqs: [51], read: 3 });
  expect(await after(5)).toEqual({ seqs: [6], read: 5 });
});

it.each([1, 300])(
  'searches for the replies to every %i. job, newest first, read the history about once',
  async (step) => {
    const { add, search } = historyOf();
    for (let n = 1; n <= 1_500; n++) add(`post${n}`, `job${n}`);
    let total = 0;
    for (let seq = 1_400; seq > 1; seq -= step) {
      const { seqs, read } = await search(`job${seq}`, { floor: 0 }, seq - 1);
      expect(seqs).toEqual([seq]);
      total += read;
    }
    expect(total).toBeLessThanOrEqual(1_500);
    expect(await search('job500', { floor: 0 }, 300)).toEqual({ seqs: [500], read: 1 });
  },
);

it('a history beyond the limit of the index is read whole by each search', async () => {
  const { add, search } = historyOf(100);
  for (let n = 1; n <= 100; n++) add(`post${n}`);
  for (const seq of [7, 99, 7]) expect(await search(`post${seq}`)).toEqual({ seqs: [seq], read: 100 });
});

it('whatever is added, removed and evicted, a search finds exactly the posts that its caller may see', async () => {
  const id = fc.constantFrom('a', 'b', 'c'.repeat(50));
  const sender = fc.constantFrom('local.ann', 'local.dan');
  const view = fc.record({ floor: fc.constantFrom(0, 3), sender }, { requiredKeys: ['floor'] });
  const step = fc.oneof(
    { weight: 4, arbitrary: fc.tuple(fc.constant('add'), id, fc.option(id, { nil: undefined }), sender) },
    { weight: 1, arbitrary: fc.tuple(fc.constant('remove'), fc.nat(20)) },
    { weight: 3, arbitrary: fc.tuple(fc.constant('search'), id, view, fc.constantFrom(0, 2, 5, 9, 14, 20)) },
  );
  const holds = fc.asyncProperty(
    fc.constantFrom(40, 1_000),
    fc.array(step, { maxLength: 80, size: 'max' }),
    async (most, steps) => {
      const { stored, add, search } = historyOf(most);
      for (const [name, ...args] of steps) {
        if (name === 'add') add(...args);
        if (name === 'remove') stored.splice(args[0], 1);
        if (name !== 'search') continue;
        const [wanted, { floor, sender }, after] = args;
        const visible = stored.filter(({ seq, from }) => seq > Math.max(floor, after) && from === (sender ?? from));
        const expected = visible.filter((post) => [post.id, post.replyTo].includes(wanted)).map(({ seq }) => seq);
        expect((await search(...args)).seqs).toEqual(expected);
      }
    },
  );
  await fc.assert(holds, { seed: 77, numRuns: 100 });
});

it('the long name of a channel counts against the limit of the index', async () => {
  const { add, search } = historyOf(100);
  add('post');
  await search('post');
  for (const letter of 'abc') await search('never', { floor: 1, channel: letter.repeat(3_000) });
  expect(await search('never')).toEqual({ seqs: [], read: 1 });
});
