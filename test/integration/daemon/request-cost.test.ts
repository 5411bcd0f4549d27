/** The messages of a whole request with children, the clients' and the daemon's. Timers only add to a count, so the least of several counts. */
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { textOf } from '../../../src/client/client.ts';
import { Daemon } from '../../../src/client/daemon.ts';
import { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { costOf, least } from '../../support/cost/meter.ts';
import { all, startStage } from '../../support/cost/stage.ts';
import { until } from '../../support/until.ts';

let stage: Awaited<ReturnType<typeof startStage>>;
beforeAll(async () => {
  stage = await startStage();
});
afterAll(() => stage.dispose());

it('a request with three children takes a bounded number of messages', async () => {
  const shut = vi.spyOn(GatedBroker.prototype, 'shut');
  const roles = ['web', 'planner', 'specialist'];
  const [web, planner, specialist] = await all(3, async (n) => stage.client(await stage.agent(roles[n])));
  void specialist.work(({ message }) => textOf(message), { concurrency: 20 });
  void planner.work(
    async ({ ask }) => (await all(3, (n) => ask({ to: 'specialist', text: `${n}` }))).map(textOf).join(),
    {
      concurrency: 20,
    },
  );
  const request = async () => expect(textOf(await web.ask({ to: 'planner', text: 'plan' }))).toBe('0,1,2');
  await request();
  const connections = new Set(shut.mock.contexts.map(({ connection }) => connection));
  shut.mockRestore();
  expect(connections.size, 'the three clients and the daemon').toBeGreaterThanOrEqual(4);
  const sent = () => [...connections].reduce((sum, connection) => sum + connection.stats().outMsgs, 0);

  const [clients, daemon] = [[], []];
  for (let n = 0; n < 20; n++) {
    const before = sent();
    const { requests } = await costOf(request);
    daemon.push(requests);
    clients.push(sent() - before - requests);
  }
  // A request that is under way at the next test's restart would wait for its timeout.
  await Promise.all([web, planner, specialist].map((client) => client.close()));
  expect(Math.min(...clients), 'of the clients').toBeLessThanOrEqual(46);
  expect(Math.min(...daemon), 'of the daemon').toBeLessThanOrEqual(105);
});

it('repeated looks at 300 queued children read none of their bodies, also after a restart', async () => {
  const [asker] = await Promise.all([stage.agent('asker'), stage.agent('away')]);
  await asker.asked('directAddress', { name: 'away' });
  const child = { direct: { uid: asker.member.uid }, text: 'x'.repeat(3_000) };
  const seqs = await all(300, () => stage.post(asker.principal, 'to.away', child));
  await stage.fannedOut();
  await stage.restart();
  const look = async () => {
    const { states } = await asker.asked('postStates', { to: 'away', seqs });
    return states.every(({ state }) => state === 'pending');
  };
  await until(look, 'they are not pending');
  const costs = [];
  while (costs.length < 5) costs.push(await costOf(look));
  expect(least(costs).bytes).toBeLessThan(30_000);
});

it('a repeated run finds a finished child with no more messages than a new child takes', async () => {
  const roles = ['user', 'chief', 'expert'];
  const [user, chief, expert] = await all(3, async (n) => stage.client(await stage.agent(roles[n])));
  const lookUps = vi.spyOn(Daemon.prototype, 'request');
  const [costs, operations] = [{ 1: [], 2: [] }, []];
  const plan = async ({ ask, attempt }) => {
    for (const text of ['a', 'b', 'c', 'd', 'e']) {
      lookUps.mockClear();
      costs[attempt].push(await costOf(async () => expect(textOf(await ask({ to: 'expert', text }))).toBe(text)));
      if (attempt === 2) operations.push(lookUps.mock.calls.map(([op]) => op));
    }
    if (attempt === 1) throw new Error('once more');
    return 'done';
  };
  void expert.work(({ message }) => textOf(message));
  void chief.work(plan, { backoffMs: 1 });
  await user.ask({ to: 'chief', text: 'plan' }, { waitMs: 120_000 });
  lookUps.mockRestore();
  await Promise.all([user, chief, expert].map((client) => client.close()));
  expect(operations).toContainEqual(['admitChildren', 'readThreads']);
  expect(least(costs[2]).requests).toBeLessThan(least(costs[1]).requests);
});
