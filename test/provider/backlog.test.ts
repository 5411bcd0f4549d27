/** The provider link after an outage that has left thousands of posts. */
import { describe, expect, it, type TestContext } from 'vitest';
import { TcpProxy } from '../../src/torture/proxy.ts';
import { until } from '../support/until.ts';
import { openInProcess } from './support/in-process-stage.ts';
import { Linked } from './support/linked.ts';
import { type Planted, plantAgents, plantPosts, upTo } from './support/rows.ts';
import type { Site } from './support/site.ts';
import { siteEach } from './support/site-each.ts';
import { openWorkerd } from './support/workerd-stage.ts';

const PATIENCE_MS = 200_000;
/** The usual sizes. No retry and no second inventory comes to the help of a replay. */
const bounds = {
  HOSTED_ATTACH_MS: '5000',
  HOSTED_REAP_MS: '600000',
  HOSTED_RETRY_MS: '600000',
  HOSTED_STORAGE_MS: '60000',
};
const numbers = { inventoryMs: 600_000, deadMs: 600_000 };

describe.each([
  ['Node.js', openInProcess],
  ['workerd', openWorkerd],
])('the hosted server on %s', { timeout: 2 * PATIENCE_MS }, (_, open) => {
  let site: Site;
  siteEach(
    () => open({ bounds }),
    (given) => {
      site = given;
    },
  );

  function linked({ onTestFinished }: TestContext, url: string, agents: readonly Planted[]): Linked {
    const names = agents.map(({ name }) => name);
    const link = new Linked({ url, node: site.node, token: site.token, agents: names, numbers });
    onTestFinished(() => link.leave());
    return link;
  }

  it('the hosted server delivers a backlog of 2,000 posts to one agent once each, on one connection', async (test) => {
    const agents = await plantAgents(site, 1);
    // More than the window, and than the pages of one wake.
    await plantPosts(site, agents, 2_000);
    const link = linked(test, site.stage.url, agents);
    await site.caughtUp(PATIENCE_MS);
    expect(link.seqs('a1')).toEqual(upTo(2_000));
    expect(link.health).toMatchObject({ connected: true, attempt: 1 });
  });

  it('3,000 hosted posts for 300 agents arrive despite a half-open old connection and a disconnect midway', async (test) => {
    const agents = await plantAgents(site, 300);
    await plantPosts(site, agents, 9);
    const { peer: incumbent, proxy: dead } = await site.openThroughProxy();
    await incumbent.ask(site.registerFrame());
    incumbent.beat();
    await site.inventory(incumbent, agents);
    await until(() => incumbent.deliveries.length >= 500, 'frames that are never acknowledged', PATIENCE_MS);
    const proxy = await TcpProxy.to(site.stage.url);
    test.onTestFinished(() => proxy.close());
    const link = linked(test, proxy.urlOf('http'), agents);
    link.confirms = false;
    await until(() => link.health.lastError?.code === 'provider_instance_conflict', 'the conflict');
    dead.hold('toBroker', 'toClient');
    await site.post('during the outage');

    // Confirmed in bunches. The window keeps the replay from ending before the cut.
    const halfway = (): boolean => {
      for (const delivery of link.deliveries) delivery.confirm();
      return link.deliveries.length >= 1_400;
    };
    await until(halfway, () => link.health, PATIENCE_MS);
    proxy.cut();
    link.confirms = true;
    const cutAt = link.deliveries.length;
    await site.caughtUp(PATIENCE_MS);

    expect(cutAt).toBeLessThan(2_900);
    const first = link.deliveries.filter(({ isRepeat }) => !isRepeat);
    for (const { name } of agents)
      expect(first.filter(({ agent }) => agent === name).map(({ seq }) => seq)).toEqual(upTo(10));
    const connections = Map.groupBy(link.deliveries, ({ ended }) => ended);
    expect(connections.size).toBe(2);
    for (const came of connections.values())
      expect(new Set(came.map(({ agent, seq }) => `${agent} ${seq}`)).size).toBe(came.length);
    expect(site.stage.logs()).not.toMatch(/socket\.(overloaded|reaped)|ack\.dropped|\.failed/);
  });
});
