/** A peer may answer every frame that it was sent, however its answers are bunched. */
import { describe, expect, it } from 'vitest';
import { sql } from '../support/provider/sql.ts';
import { until } from '../support/until.ts';
import { roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import type { Peer } from './support/peer.ts';
import { plantAgents, plantPosts, upTo } from './support/rows.ts';
import type { Site } from './support/site.ts';
import { siteEach } from './support/site-each.ts';
import { openWorkerd } from './support/workerd-stage.ts';

const bounds = { ...roomy, HOSTED_STORAGE_MS: '60000' };

describe.each([
  ['Node.js', openInProcess],
  ['workerd', openWorkerd],
])('the hosted server on %s', (_, open) => {
  let site: Site;
  siteEach(
    () => open({ bounds }),
    (given) => {
      site = given;
    },
  );

  /** A peer that was sent that many posts for each of its agents, and has acknowledged none. */
  async function sent(agents: number, posts: number): Promise<Peer> {
    const planted = await plantAgents(site, agents);
    await plantPosts(site, planted, posts);
    const peer = await site.bound();
    await site.inventory(peer, planted);
    await until(
      () => peer.deliveries.length === agents * posts,
      () => peer.deliveries.length,
    );
    return peer;
  }

  /** Whatever the peer sends during `work` has arrived before the node's queue goes on. */
  async function bunched(peer: Peer, work: () => unknown, last = async () => {}): Promise<void> {
    await site.stage.park(site.at, 'register.written');
    (await site.open()).send(site.registerFrame({ provider: 'other' }));
    await until(() => site.stage.parked(site.at), 'the queue stands still');
    await work();
    peer.raw('{');
    await until(() => peer.closed ?? peer.frames.find(({ code }) => code === 'invalid_message'), 'all has arrived');
    expect(peer.closed).toBeUndefined();
    await last();
    await site.stage.release(site.at);
  }

  const acknowledgeEach = (peer: Peer): void => {
    for (const { agent, seq } of peer.deliveries) peer.send({ type: 'delivery.ack', agent, up_to_seq: seq });
  };

  it.each([
    ['500 acks for one agent', 1, 500],
    ['one ack each for 1,200 agents', 1_200, 1],
  ])('a provider’s WebSocket is not closed as overloaded when it sends %s at once', async (_, agents, posts) => {
    const peer = await sent(agents, posts);
    await bunched(peer, () => acknowledgeEach(peer));
    await site.caughtUp();
    expect([peer.closed, peer.deliveries.length]).toEqual([undefined, agents * posts]);
  });

  it('the hosted server stores acknowledgements that were still queued when the socket closed', async () => {
    const peer = await sent(3, 20);
    await bunched(
      peer,
      () => acknowledgeEach(peer),
      async () => {
        peer.close();
        await peer.gone();
      },
    );
    await site.caughtUp();
  });

  it('after a provider reconnects, its acks for posts sent on the previous connection are still stored', async () => {
    const first = await sent(1, 400);
    const id = String(first.deliveries[0]?.agent_id);
    await site.marked(id, Array(400).fill('delivered'));
    const second = await site.bound();
    await bunched(second, () => {
      for (const seq of [999, ...upTo(399), 401]) second.send({ type: 'delivery.ack', agent: 'a1', up_to_seq: seq });
    });
    await until(async () => (await site.cursor(id)) === 399, 'the highest valid one is stored');
  });

  it('the hosted server stores the results of 300 remote calls that a provider sends at once just before it disconnects', async () => {
    await site.stage.sql(
      sql(
        `INSERT INTO action_invocations (id, workspace_id, node_id, provider_name, action, created_at)
         SELECT ? || value, ?, ?, 'broker', 'spawn:x', 1 FROM json_each(?)`,
        site.node,
        site.workspace,
        site.node,
        JSON.stringify(upTo(300)),
      ),
    );
    const peer = await site.bound();
    const invoked = () => peer.frames.filter(({ type }) => type === 'action.invoke');
    await until(() => invoked().length === 300, 'the invocations');
    const third = await site.bound({ provider: 'third' });
    await bunched(
      peer,
      async () => {
        // Like a sweep, this puts a job that settles all departures ahead of the results.
        third.close();
        await third.gone();
        for (const { invocation_id } of invoked()) peer.send({ type: 'action.result', invocation_id, output: 1 });
      },
      async () => {
        peer.close();
        await peer.gone();
      },
    );
    const open = "SELECT id FROM action_invocations WHERE node_id = ? AND status <> 'completed'";
    await until(async () => (await site.rows(open, site.node)).length === 0, 'every result is stored');
  });
});
