/** What a worker makes of the daemon's answers when it confirms posts without a run by the page. */
import { expect, it, vi } from 'vitest';
import { createActor, waitFor } from 'xstate';
import { Lookups } from '../../../src/client/lookups.ts';
import { Dismissal } from '../../../src/client/working/dismissal.ts';
import { Plane3Error } from '../../../src/domain/errors/catalogue.ts';
import { intakeMachine } from '../../../src/machines/work/intake.machine.ts';
import { ask as effect } from '../../../src/services/bind-effects.ts';
import { post } from '../../support/receiver.ts';

const silence = () => new Plane3Error('rail.silent', { op: 'any', rail: 'ctl.delivery', reason: 'no daemon' });
const refusal = () => new Plane3Error('rail.refused', { op: 'peekPending', reason: 'keys', code: 'rail.bad-args' });
const items = ['a', 'b', 'c'].map((id, at) => ({ key: at + 1, seq: at + 11, msg: post(id), delivered: false }));

/** A worker with `addressed` that has pulled two posts without a run. The daemon gives these answers in turn. */
function worker(answers, { taken = [], isLeaving = false, lookups = {}, pulled = [9, 10] } = {}) {
  const ask = vi.fn(async () => {
    const answer = await answers.shift();
    if (answer instanceof Error) throw answer;
    return answer;
  });
  const client = {
    principal: 'local.bob',
    lookups,
    daemon: { ask, askWhileClosing: ask },
    receiver: { isTaken: ({ id }) => taken.includes(id) },
    memberships: { isLeaving: () => isLeaving },
  };
  const told = [];
  const dismissed = ({ id }) => told.push(id);
  const { signal: deadline } = new AbortController();
  const dismissal = new Dismissal({
    client,
    runner: {},
    rules: { addressed: true },
    held: () => [],
    dismissed,
    deadline,
  });
  const actors = {
    peekPage: effect(({ size }, signal) => dismissal.peek(size, signal)),
    confirmPage: effect(() => dismissal.confirm()),
  };
  const intake = createActor(intakeMachine.provide({ actors }), { input: { limit: 100 } }).start();
  const pull = (seq) => {
    dismissal.pulledSeq = seq;
    intake.send({ type: 'post.unwanted' });
  };
  pulled.forEach(pull);
  /** Resolves with the number of posts that count towards the limit. */
  const page = async () => {
    const { remaining } = intake.getSnapshot().context;
    intake.send({ type: 'backlog.found' });
    return remaining - (await waitFor(intake, (state) => !state.hasTag('paging'))).context.remaining;
  };
  const isDue = () => intake.getSnapshot().hasTag('pageDue');
  return { isDue, pull, ask, told, page, stop: () => intake.send({ type: 'stop.requested' }) };
}

it.each([
  ['refuses', [refusal()], {}],
  ['is away', [silence()], {}],
  ['leaves a post out', [{ items, omitted: [{ seq: 10 }], more: true }], {}],
  ['shows a channel that is being left', [{ items, more: true }], { isLeaving: true }],
])('if the daemon %s, the posts are pulled', async (_, answers, setting) => {
  const { isDue, ask, told, page } = worker(answers, setting);
  expect([isDue(), await page(), isDue(), told]).toEqual([true, 0, false, []]);
  expect(ask).toHaveBeenCalledOnce();
});

it.each([
  ['another reader has confirmed it', [], ['c']],
  ['the first request may have done so', [silence()], ['a', 'c']],
])('a post that is absent has an outcome only if it is the worker’s: %s', async (_, before, expected) => {
  const { told, page } = worker([{ items }, ...before, { states: ['absent', 'delivered', 'confirmed'] }]);
  expect([await page(), told]).toEqual([expected.length, expected]);
});

it('the direct replies of a page share their searches, and the page ends before an addition to a job', async () => {
  const direct = (id, from, to, more = {}) => {
    const mark = { uid: 'u', reply: 'replyTo' in more };
    return { ...post(id), from: { id: `local.${from}` }, channel: `to.${to}`, direct: mark, ...more };
  };
  const asked = ['q0', 'q1', 'q2'].map((id) => direct(id, 'bob', 'alice'));
  const history = [...asked, direct('job', 'alice', 'bob')].map((msg, at) => ({ seq: at + 1, msg }));
  const search = vi.fn(async (op, { channel }) => ({
    items: op === 'readHistory' ? history.filter(({ msg }) => msg.channel === channel) : [],
    after: 0,
  }));
  const replies = ['q0', 'q1', 'job', 'q2'].map((replyTo, at) => {
    return { key: at + 1, seq: at + 11, msg: direct(`r${at}`, 'alice', 'bob', { replyTo }), delivered: false };
  });
  const answers = [{ items: replies }, { states: ['confirmed', 'confirmed'] }];
  const { told, page } = worker(answers, { lookups: new Lookups(search) });
  expect([await page(), told]).toEqual([2, ['r0', 'r1']]);
  expect(search.mock.calls.filter(([op, { channel }]) => op === 'readHistory' && channel === 'to.alice')).toHaveLength(
    1,
  );
});

it('a reply that a question takes is left to that question', async () => {
  const { ask, told, page } = worker([{ items }, { states: ['confirmed', 'confirmed'] }], { taken: ['b'] });
  await page();
  expect([ask.mock.lastCall[1].posts.map(({ key }) => key), told.join()]).toEqual([[1, 3], 'a,c']);
});

it.each([
  ['before', 'goes past', 7, ['a', 'b', 'c']],
  ['after', 'ends at', 10, []],
])('of a delivered post %s the last one that was pulled, a page %s it', async (_, __, seq, expected) => {
  const delivered = { key: 100, seq, msg: post('delivered'), delivered: true };
  const answers = [{ items: [delivered, ...items] }, { states: items.map(() => 'confirmed') }];
  const { told, page } = worker(answers, { pulled: [8, 9] });
  expect([await page(), told]).toEqual([expected.length, expected]);
});

it('a pull follows a page that has passed a delivered post, which may be due again', async () => {
  const delivered = { key: 100, seq: 7, msg: post('delivered'), delivered: true };
  const confirmed = { states: items.map(() => 'confirmed') };
  const { isDue, page } = worker([
    { items, more: true },
    confirmed,
    { items: [delivered, ...items], more: true },
    confirmed,
  ]);
  expect([await page(), isDue(), await page(), isDue()]).toEqual([3, true, 3, false]);
});

it('after each peek in vain, twice as many posts are pulled before the next', async () => {
  const { isDue, pull, page } = worker([refusal(), refusal(), refusal()]);
  const pulls = [0, 0, 0];
  for (const turn of pulls.keys()) {
    await page();
    while (!isDue()) pull(pulls[turn]++);
  }
  expect(pulls).toEqual([4, 8, 16]);
});

it('a stop during the peek confirms nothing', async () => {
  const { ask, stop, page } = worker([new Promise(() => {})]);
  const paging = page();
  await vi.waitUntil(() => ask.mock.calls.length === 1, { timeout: 60_000 });
  stop();
  expect(await paging).toBe(0);
});

it('a stop during the confirmation still tells the outcomes', async () => {
  const answer = Promise.withResolvers();
  const { ask, told, stop, page } = worker([{ items }, answer.promise]);
  const paging = page();
  await vi.waitUntil(() => ask.mock.calls.length === 2, { timeout: 60_000 });
  stop();
  answer.resolve({ states: items.map(() => 'confirmed') });
  expect([await paging, told]).toEqual([3, ['a', 'b', 'c']]);
});

/** A page of posts that mention bob and reply to these ids. Only `mine` is a question of his. */
function replies(...ids) {
  const question = { ...post('mine', { from: 'local.bob' }), question: {} };
  const history = vi.fn(async (_, { id }) => ({ items: id === question.id ? [{ msg: question }] : [] }));
  const items = ids.map((replyTo, at) => {
    const msg = { ...post(`${at}`), mentions: ['bob'], replyTo };
    return { key: at + 1, seq: at + 11, msg, delivered: false };
  });
  const answers = [{ items }, { states: ids.map(() => 'confirmed') }];
  const searched = () => history.mock.calls.map(([, { id }]) => id);
  return { ...worker(answers, { lookups: { history } }), searched };
}

it('the history is not searched for the posts behind the first that gets a run', async () => {
  const { page, searched } = replies('mine', 'x', 'y', 'z');
  expect([await page(), searched()]).toEqual([1, ['mine', 'x']]);
});

it('the answers to one question share a search of the history', async () => {
  const { page, searched } = replies('mine', 'mine', 'mine');
  expect([await page(), searched()]).toEqual([3, ['mine']]);
});
