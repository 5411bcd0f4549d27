/** What the daemon keeps of child jobs, for whom, and for how long. */
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { askAdmin } from '../../../src/cli/shared/admin-rail.ts';
import { textOf } from '../../../src/client/client.ts';
import { CHILDREN_MAX, keptSubject } from '../../../src/domain/wire/kept.ts';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { KeptOutcomes } from '../../../src/services/children/outcomes.ts';
import { Survey } from '../../../src/services/reader/recovery/survey.ts';
import { costOf, least } from '../../support/cost/meter.ts';
import { all, startStage, times } from '../../support/cost/stage.ts';
import { until } from '../../support/until.ts';

const QUOTA = 20;
let stage: Awaited<ReturnType<typeof startStage>>;
beforeAll(async () => {
  stage = await startStage({ COTAL_DELIVERY_SURVEY_MS: '200', COTAL_DELIVERY_QUOTA: `${QUOTA}` });
});
afterAll(() => stage.dispose());

let count = 0;
const agents = (...roles: string[]) => Promise.all(roles.map((role) => stage.agent(`${role}${count++}`)));
const newId = () => `child-${`${count++}`.padStart(24, '0')}`;
const channelOf = (agent) => `to.${agent.member.actor}`;

async function send(from, to, { mark = {}, ...more } = {}) {
  const [channel, id] = [channelOf(to), newId()];
  const seq = await stage.post(from.principal, channel, { id, direct: { uid: from.member.uid, ...mark }, ...more });
  await stage.fannedOut();
  return { channel, seq, id };
}
const askChild = (from, to, job) => send(from, to, { parent: { ...job, above: [from.principal], request: 'top' } });
const reply = (from, to, { id }, text: string, mark = {}) =>
  send(from, to, { replyTo: id, text, mark: { reply: true, ...mark } });
const cancel = (from, to, ...posts) =>
  from.asked('settlePosts', { to: to.member.actor, seqs: posts.map(({ seq }) => seq) });

async function found(agent, ...children) {
  const texts = [];
  for (let page = { after: 0, more: true }; page.more;) {
    const ids = children.map(({ id }) => id);
    page = await agent.asked('readThreads', { channel: channelOf(agent), ids, pending: true, after: page.after });
    texts.push(...page.items.map(({ msg }) => msg.parts[0].text));
  }
  return texts;
}

async function stored({ member }, kept?: string): Promise<number> {
  const { space } = stage.mesh;
  const manager = await stage.store.jetstreamManager();
  const { state } = await manager.streams.info(streams(space).inbox, {
    subjects_filter: keptSubject(space, { member, kept }),
  });
  return Object.values(state.subjects ?? {}).reduce((sum, each) => sum + each, 0);
}

it('an idle daemon reads no post again, whether it is pending, parked or kept', async () => {
  const [user, planner, payer] = await agents('user', 'planner', 'payer');
  const text = 'x'.repeat(100_000);
  const jobs = [await send(user, planner, { text }), await send(user, planner, { text })];
  const children = await all(2, (n) => askChild(planner, payer, jobs[n]));
  for (const child of children) await reply(payer, planner, child, text);
  const batch = await (await stage.client(planner)).take({ limit: 1, waitMs: 60_000 });
  await batch.posts[0].park('later');
  await batch.giveBack();
  await stage.restart();
  const surveys = vi.spyOn(Survey.prototype, 'make');
  onTestFinished(() => surveys.mockRestore());
  const threeSurveys = () => {
    surveys.mockClear();
    return until(() => surveys.mock.calls.length > 3, 'no survey is made');
  };
  const costs = [];
  await until(
    async () => costs.push(await costOf(threeSurveys)) && least(costs).bytes < text.length,
    () => costs,
  );
  expect(await found(planner, ...children)).toHaveLength(2);
});

it("only the recipient's first reply and first notice are kept, also at a quota and after the child's entry has gone", async () => {
  const [user, planner, payer, stranger] = await agents('user', 'planner', 'payer', 'stranger');
  const child = await askChild(planner, payer, await send(user, planner));
  await all(QUOTA, () => send(payer, planner));
  await send(stranger, planner);
  await payer.asked('confirmPost', { seq: child.seq });
  await stage.restart();
  await reply(stranger, planner, child, 'forged');
  await reply(payer, planner, child, 'a question in return', { reply: undefined });
  await reply(payer, planner, child, 'parked', { outcome: 'parked' });
  for (const text of ['silent', 'silent again']) await reply(payer, planner, child, text, { outcome: 'no-reply' });
  for (const text of ['paid', 'paid again']) await reply(payer, planner, child, text);
  expect(await found(planner, child)).toEqual(['silent', 'paid']);
  expect(await found(stranger, child)).toEqual([]);
  await stage.restart();
  expect(await found(planner, child)).toEqual(['silent', 'paid']);
});

it('the sweep removes the children of a job that has ended, and leaves those of pending and parked jobs', async () => {
  const [user, planner, payer] = await agents('user', 'planner', 'payer');
  const jobs = [await send(user, planner), await send(user, planner), await send(user, planner)];
  const children = await all(3, (n) => askChild(planner, payer, jobs[n]));
  for (const [n, text] of ['parked', 'pending', 'ended'].entries()) {
    await cancel(payer, planner, await reply(payer, planner, children[n], text));
  }
  const [{ message }] = await planner.take(1, 30_000);
  await planner.asked('parkPost', { copySeq: message.seq, seq: jobs[0].seq, reason: 'later' });
  await cancel(user, planner, jobs[2]);
  await until(async () => (await stored(planner, 'outcome')) < 3, 'nothing is swept');
  expect(await found(planner, ...children)).toEqual(['parked', 'pending']);
  await stage.restart();
  await cancel(user, planner, ...jobs);
  await until(async () => (await stored(planner)) === 0, 'something is left');
});

it('outcomes that fill many answers are all found', async () => {
  const [user, planner, payer] = await agents('user', 'planner', 'payer');
  const children = await all(6, async () => askChild(planner, payer, await send(user, planner)));
  for (const child of children) await cancel(payer, planner, await reply(payer, planner, child, 'x'.repeat(900_000)));
  expect((await found(planner, ...children)).map(({ length }) => length)).toEqual(times(6, () => 900_000));
});

it('the search for the requests that hold most reads a job again only after a new post for it', async () => {
  const [user, planner, payer] = await agents('user', 'planner', 'payer');
  const { mesh } = stage;
  const credential = await mesh.credsFor('manager', { principal: 'local.cli' });
  const operator = { credential, connection: await mesh.connect(credential), space: mesh.space };
  const ask = async () => (await askAdmin(operator, 'listRequests', { limit: 1_000, kept: 'all' })).data.list;
  const holders = async () =>
    (await until(ask, 'there is no list')).requests.filter(({ from }) => from === user.principal).map(({ id }) => id);
  const jobs = await all(8, () => send(user, planner));
  for (const job of jobs) await reply(payer, planner, await askChild(planner, payer, job), 'paid');
  expect(await holders()).toHaveLength(8);

  const read = new Set();
  const { list } = KeptOutcomes.prototype;
  const spy = vi.spyOn(KeptOutcomes.prototype, 'list').mockImplementation(function (parents) {
    return list.call(
      this,
      Iterator.from(parents).filter(({ key }) => read.add(key.id)),
    );
  });
  onTestFinished(() => spy.mockRestore());
  const large = await askChild(planner, payer, jobs[5]);
  await reply(payer, planner, large, 'x'.repeat(1_000));
  expect((await holders())[0]).toBe(jobs[5].id);
  expect(jobs.filter(({ id }) => read.has(id))).toEqual([jobs[5]]);
  await cancel(user, planner, ...jobs);
});

it("beyond a job's bound and its agent's, children are searched for in the history, and an earlier one keeps its outcome", async () => {
  const [user, planner, payer] = await agents('user', 'planner', 'payer');
  const jobs = await all(5, () => send(user, planner));
  const first = await askChild(planner, payer, jobs[0]);
  const admit = async (parent, ids = [newId()], more = {}) =>
    (await planner.asked('admitChildren', { children: ids.map((id) => ({ parent, id, ...more })) })).admissions.at(-1);
  const fill = async (job) => {
    for (let n = 0; n < CHILDREN_MAX.job; n += 400) await admit(job, times(400, newId));
  };
  const search = { state: 'known', number: 1 };
  await fill(jobs[0]);
  expect([await admit(jobs[0]), await admit(jobs[1])]).toEqual([search, { state: 'new' }]);
  expect(await admit(jobs[0], [`${newId()}-2`], { onlyKnown: true })).toEqual({ state: 'known', number: 2 });
  for (const job of jobs.slice(1, 4)) await fill(job);
  expect(await admit(jobs[4])).toEqual(search);

  expect(await admit(jobs[0], [first.id])).toMatchObject({ state: 'known', seq: first.seq });
  await cancel(payer, planner, await reply(payer, planner, first, 'paid'));
  expect(await found(planner, first)).toEqual(['paid']);
  await cancel(planner, payer, first);

  // The places of the other jobs are free again, but the last one may have children that are not known.
  await cancel(user, planner, ...jobs.slice(1, 4));
  const hasPlace = async () => {
    const later = await send(user, planner);
    const { state } = await admit(later);
    await cancel(user, planner, later);
    return state === 'new';
  };
  await until(hasPlace, 'ended jobs keep their places');
  expect(await admit(jobs[4])).toEqual(search);
  await cancel(user, planner, jobs[4]);

  let payments = 0;
  const stop = new AbortController();
  const paying = (await stage.client(payer)).work(() => `payment ${++payments}`, { signal: stop.signal });
  const replies = [];
  const handler = async ({ ask }) => {
    replies.push(textOf(await ask({ to: payer.member.actor, text: 'more' })));
    if (replies.length === 1) throw new Error('once more');
    expect(await stored(planner, 'outcome')).toBe(1);
  };
  await (await stage.client(planner)).work(handler, { limit: 1, backoffMs: 10 });
  stop.abort();
  await paying;
  expect(replies).toEqual(['payment 1', 'payment 1']);
});
