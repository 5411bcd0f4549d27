/** What the operator's searches find, and what they cost beside other agents' posts. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { askAdmin } from '../../../src/cli/shared/admin-rail.ts';
import { costOf, least } from '../../support/cost/meter.ts';
import { all, startStage } from '../../support/cost/stage.ts';
import { PoorLine } from '../../support/poor-line.ts';
import { until } from '../../support/until.ts';

const BACKLOG = 4_000;
let stage: Awaited<ReturnType<typeof startStage>>;
let [operator, user, planner, expert] = [];
let sent = 0;

async function send(from, to, id: string, parent?: object) {
  const channel = `to.${to.name}`;
  const link = parent && { parent: { ...parent, above: [from.principal], request: 'top' } };
  const seq = await stage.post(from.principal, channel, { id, ts: ++sent, direct: { uid: from.member.uid }, ...link });
  return { channel, seq, id };
}
const ask = async (op: string, args: object) => (await askAdmin(operator, op, args)).data;
const list = (limit: number) =>
  until(async () => (await ask('listRequests', { limit })).list, 'there is no list', 120_000);

async function usualCostOf(work) {
  await stage.fannedOut();
  const costs = [];
  while (costs.length < 5) costs.push(await costOf(work));
  return { first: costs[0], ...least(costs) };
}

beforeAll(async () => {
  stage = await startStage();
  const { mesh } = stage;
  const credential = await mesh.credsFor('manager', { principal: 'local.cli' });
  operator = { credential, connection: await mesh.connect(credential), space: mesh.space };
  [user, planner, expert] = await Promise.all(['user', 'planner', 'expert'].map(stage.agent));
});
afterAll(() => stage.dispose());

let top: object;

it('the search for a job takes no more requests beside 60 agents with a pending post', async () => {
  top = await send(user, planner, 'top');
  await all(2, (n) => send(planner, expert, `below${n}`, top));
  const search = async () => expect((await ask('findJobs', { ids: ['top'], pending: true })).items).toHaveLength(3);
  const alone = await usualCostOf(search);
  for (let n = 0; n < 60; n++) await send(user, await stage.agent(`other${n}`), `other${n}`);
  const beside = await usualCostOf(search);
  expect(alone.requests).toBeGreaterThan(0);
  expect(beside.requests).toBeLessThanOrEqual(alone.requests + 6);
  expect(beside.first.requests).toBeLessThanOrEqual(alone.requests + 100);
});

it('the list reads a backlog once, and counts a child behind it and a cancel inside it', async () => {
  const before = await usualCostOf(() => list(1));
  const backlog = [];
  while (backlog.length < BACKLOG) backlog.push(...(await all(500, () => send(user, expert, `job${sent}`))));
  await send(planner, expert, 'last', top);
  const behind = await usualCostOf(() => list(1));
  expect(behind.requests).toBeLessThanOrEqual(before.requests + 6);
  expect(behind.bytes).toBeLessThanOrEqual(before.bytes + 6_000);
  expect(await list(1)).toMatchObject({ requests: [{ id: 'top', open: 3 }], omitted: 60 + BACKLOG });

  const cancel = () => user.asked('settlePosts', { to: 'expert', seqs: [backlog[2_500].seq] });
  await until(async () => (await cancel()).states[0].state !== 'unknown', 'it is not cancelled', 120_000);
  expect((await list(1)).omitted).toBe(59 + BACKLOG);
});

it('a daemon that is 80 ms from its broker finds 200 open children that lie among other jobs', async () => {
  const [chief, hand] = await Promise.all(['chief', 'hand'].map(stage.agent));
  const wide = await send(user, chief, 'wide');
  await all(400, (n) => send(chief, hand, `part${n}`, n % 2 === 0 ? wide : undefined));
  await stage.fannedOut();
  const line = await PoorLine.to(stage.mesh.url);
  onTestFinished(() => stage.restart().finally(() => line.close()));
  await stage.restart(line.url);
  const search = async (pending: boolean) => {
    const items = [];
    for (let page = { after: 0, more: true }; page.more; items.push(...page.items)) {
      const { after } = page;
      page = await until(() => ask('findJobs', { ids: ['wide'], pending, after }), 'no answer comes in time', 40_000);
    }
    return items.map(({ seq }) => seq);
  };
  const near = await search(false);
  expect(near).toHaveLength(201);
  expect(await search(true)).toEqual(near);
  line.delayMs = 40;
  expect([await search(true), await search(false)]).toEqual([near, near]);
});
