/** `agent.history()` with its filters and pages, on a real broker. */
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { coveredByAny, covers } from '../../../src/domain/names.ts';
import { chatSubject } from '../../../src/domain/wire/subjects.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import { all, startStage, times } from '../../support/cost/stage.ts';
import { Agent } from '../../support/delivery/agent.ts';
import '../../support/seed.ts';

let stage: Awaited<ReturnType<typeof startStage>>;
beforeAll(async () => {
  stage = await startStage();
});
afterAll(() => stage.dispose());

const reader = async (name, read) => stage.client(await Agent.add(stage.mesh, name, { read, post: [] }));
const seqsOf = ({ items }) => items.map(({ seq }) => seq);

async function pagesOf(agent, channel, { limit, ...filters }) {
  const pages = [await agent.history(channel, { ...filters, limit })];
  while (pages.at(-1).more) pages.push(await agent.history(channel, { ...pages.at(-1).next, limit }));
  return pages;
}

it('whatever the filters are, the pages have exactly the posts that match and may be read, and only the last has no more', async () => {
  const grant = ['m.a.>', 'm.*.x', 'm.c'];
  const [agent, everyone] = [await reader('model', grant), await reader('all', ['>'])];
  const channels = ['m.a.x', 'm.a.y', 'm.b.x', 'm.b.y', 'm.c', 'm.d'];
  for (let n = 0; n < 90; n++) {
    const text = `${['deploy', 'Deployed', 'lunch', 'none'][n % 4]} ${'x'.repeat(n % 29 === 0 ? 150_000 : 0)}`;
    await stage.post(`local.${['ann', 'Bob'][(n >> 1) % 2]}`, channels[(n * n + (n >> 2)) % 6], { text });
  }
  const posts = (await everyone.history('m.>', { limit: 200 })).items;
  expect(posts).toHaveLength(90);
  const some = (values) => fc.option(fc.constantFrom(...values), { nil: undefined, freq: 2 });
  const [early, late] = [posts.slice(0, 40), posts.slice(50)];
  const filters = fc.record({
    limit: fc.constantFrom(1, 3, 7, 200),
    after: some(early.map(({ seq }) => seq)),
    before: some(late.map(({ seq }) => seq)),
    since: some(early.map(({ storedAt }) => storedAt)),
    until: some(late.map(({ storedAt }) => storedAt + 1)),
    from: some(['ann', 'bob', 'local.Bob']),
    search: some(['DEPLOY', 'lunch']),
  });
  const property = fc.asyncProperty(fc.constantFrom('m.>', 'm.*.x', 'm.b.*', 'm.c'), filters, async (pattern, of) => {
    const expected = posts.filter(
      ({ seq, storedAt, msg }) =>
        covers(pattern, msg.channel) &&
        coveredByAny(grant, msg.channel) &&
        seq > (of.after ?? 0) &&
        seq < (of.before ?? 1e9) &&
        storedAt >= (of.since ?? 0) &&
        storedAt < (of.until ?? 1e15) &&
        msg.from.id.toLowerCase().endsWith((of.from ?? '').toLowerCase()) &&
        textOf(msg)
          .toUpperCase()
          .includes((of.search ?? '').toUpperCase()),
    );
    const pages = await pagesOf(agent, pattern, of);
    const inOrder = (of.after ?? of.since) === undefined ? pages.toReversed() : pages;
    expect(inOrder.flatMap(seqsOf)).toEqual(seqsOf({ items: expected }));
    expect(pages).toHaveLength(Math.max(1, Math.ceil(expected.length / of.limit)));
  });
  await fc.assert(property, { numRuns: 40 });
});

it('times are the broker’s, whatever the sender claims', async () => {
  const agent = await reader('dated', ['dated']);
  const seq = await stage.post('local.ann', 'dated', { ts: 1 });
  await stage.post('local.ann', 'dated', { ts: Date.now() + 1e10 });
  const { items } = await agent.history('dated', { since: '1h', until: new Date(Date.now() + 1e6) });
  expect(items).toMatchObject([{ seq, msg: { ts: 1 } }, { seq: seq + 1 }]);
  expect(Math.abs(items[0].storedAt - Date.now())).toBeLessThan(600_000);
  expect(await agent.history('dated', { until: '1h' })).toEqual({ items: [], complete: true, more: false });
  expect(await agent.history('dated', { since: '9999-01-01' })).toEqual({ items: [], complete: true, more: false });
});

it('posts on channels that the reader may not see change neither its cursor nor “more”, and are not even read', async () => {
  const agent = await reader('narrow', ['h.open']);
  const noise = () => all(3, () => stage.post('local.eve', 'h.secret', { text: `needle ${'x'.repeat(500_000)}` }));
  await noise();
  const first = await stage.post('local.ann', 'h.open', { text: 'needle' });
  await noise();
  const second = await stage.post('local.ann', 'h.open', { text: 'needle' });
  await noise();
  const reads = vi.spyOn(StreamStore.prototype, 'page');
  onTestFinished(() => reads.mockRestore());
  const ask = async (args) => {
    const { items, ...page } = await agent.historyRequests()({ channel: 'h.>', search: 'needle', limit: 1, ...args });
    return { seqs: seqsOf({ items }), ...page };
  };
  expect(await ask({})).toEqual({ seqs: [second], complete: true, more: true, next: { before: second } });
  expect(await ask({ before: second })).toEqual({ seqs: [first], complete: true, more: false });
  const until = Date.now() + 1e6;
  expect(await ask({ since: 0, until })).toMatchObject({ seqs: [first], next: { after: first, until } });
  expect(await ask({ after: first })).toEqual({ seqs: [second], complete: true, more: false });
  const read = reads.mock.settledResults.flatMap(({ value }) => value?.messages ?? []);
  expect(read.filter(({ subject }) => subject.endsWith('h.secret'))).toEqual([]);
  await expect(agent.history('other.>')).rejects.toMatchObject({ facts: { code: 'rail.not-readable' } });
});

it.each([
  ['many posts', 4_100, 10],
  ['large posts', 4, 600_000],
])('one request does not search %s to their end, but the call does', async (_, count, size) => {
  const channel = `bound${count}`;
  const agent = await reader(channel, [channel]);
  const oldest = await stage.post('local.ann', channel, { text: 'oldest' });
  for (let done = 0; done < count; done += 500) {
    await all(Math.min(500, count - done), () => stage.post('local.ann', channel, { text: 'x'.repeat(size) }));
  }
  const newest = await stage.post('local.ann', channel, { text: 'newest' });
  for (const [filters, seq] of [
    [{ search: 'oldest' }, oldest],
    [{ search: 'newest', after: 0 }, newest],
  ]) {
    expect(await agent.historyRequests()({ channel, ...filters })).toMatchObject({ items: [], more: true });
    expect(await agent.history(channel, filters)).toMatchObject({ items: [{ seq }], complete: true, more: false });
  }
});

it('invalid messages are passed over, and do not count towards the limit', async () => {
  const agent = await reader('picky', ['junk']);
  const seq = await stage.post('local.ann', 'junk', { text: 'needle' });
  const subject = chatSubject(stage.mesh.space, 'local.eve', 'junk');
  const deep = `{"from":{"id":""},"parts":[{"kind":"data","data":${'['.repeat(50_000)}${']'.repeat(50_000)}}]}`;
  for (const body of ['needle', 'null', '{"from":{"id":""},"parts":[null,{"kind":"text"}],"replyTo":7}', deep]) {
    await stage.store.publish(subject, body);
  }
  for (const filters of [{}, { search: 'needle' }, { from: 'ann' }, { thread: seq }]) {
    expect(await agent.history('junk', { ...filters, limit: 1 })).toMatchObject({ items: [{ seq }], more: false });
  }
  expect((await agent.history('junk', { search: '"a":' })).items).toEqual([]);
});

it('a reader that follows a channel is told how far a request has read, so it reads invalid messages only once', async () => {
  const agent = await reader('follower', ['tail']);
  const seq = await stage.post('local.ann', 'tail', { text: 'valid' });
  await stage.store.publish(chatSubject(stage.mesh.space, 'local.eve', 'tail'), 'junk');
  const page = await agent.historyRequests()({ channel: 'tail', after: seq });
  expect(page).toEqual({ items: [], complete: true, more: false, readTo: seq + 1 });
  expect(await agent.history('tail', { after: seq })).toEqual({ items: [], complete: true, more: false });
});

it('a thread has its post and all replies below it, also across channels and pages', async () => {
  const agent = await reader('threads', ['t.>']);
  const post = (id, replyTo, channel = 't.a') => stage.post('local.ann', channel, { id, replyTo, text: id });
  const long = 'long'.repeat(50);
  await post('too early', 'root');
  const root = await post('root', 'above');
  await post('sibling', 'above');
  await post(long, 'root');
  await post('', 'root');
  await post('to no id', '');
  await post('deep', long, 't.b');
  await post('other', 'sibling');
  await post('deeper', 'deep');
  const idsIn = async (channel, filters) =>
    (await pagesOf(agent, channel, { thread: root, ...filters })).map(({ items }) => items.map(({ msg }) => msg.id));
  expect(await idsIn('t.>', {})).toEqual([['root', long, '', 'deep', 'deeper']]);
  expect(await idsIn('t.>', { limit: 2 })).toEqual([['root', long], ['', 'deep'], ['deeper']]);
  expect(await idsIn('t.>', { search: 'deeper' })).toEqual([['deeper']]);
  expect(await idsIn('t.a', { limit: 3 })).toEqual([['root', long, '']]);
  await expect(agent.history('t.b', { thread: root })).rejects.toMatchObject({ code: 'history.no-post' });
});

it('a thread with more posts than a request can name is read whole', async () => {
  const agent = await reader('long', ['long']);
  const root = await stage.post('local.ann', 'long', { id: 'root' });
  await all(1_300, (n) => stage.post('local.ann', 'long', { id: `reply${n}`, replyTo: 'root' }));
  await stage.post('local.ann', 'long', { text: 'last, but unrelated' });
  const last = await stage.post('local.ann', 'long', { text: 'last', replyTo: 'reply1299' });
  expect(seqsOf(await agent.history('long', { thread: root, search: 'last' }))).toEqual([last]);
});

it('a pattern that covers too many separate channels of the grant is refused', async () => {
  const agent = await reader('many', [...times(65, (n) => `many.c${n}`), ...times(65, (n) => `few.c${n}`), 'few.>']);
  const seq = await stage.post('local.ann', 'few.c7');
  await expect(agent.history('many.*')).rejects.toMatchObject({ facts: { code: 'history.too-wide' } });
  expect(seqsOf(await agent.history('few.>'))).toEqual([seq]);
});
