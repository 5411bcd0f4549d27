/**
 * The send of the object (rule 9), and the HTTP table where it is not about sockets.
 */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { DeliverFrame } from '../../src/domain/provider/server-frames.ts';
import { sql } from '../support/provider/sql.ts';
import { until } from '../support/until.ts';
import { roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import { CURSOR } from './support/peer.ts';
import { plantRows } from './support/rows.ts';
import { Site } from './support/site.ts';
import { siteEach } from './support/site-each.ts';
import type { Stage } from './support/stage.ts';
import { openWorkerd, type WorkerdStage } from './support/workerd-stage.ts';

/** A heartbeat is written for what it says only: the time at which it would be written all the same is far away. */
const bounds = { ...roomy, HOSTED_PROJECT_MS: '60000' };

const deliver = (agent: string, seq: number): DeliverFrame => ({
  v: 1,
  type: 'deliver',
  delivery_id: `d${seq}`,
  agent_id: agent,
  agent: 'Ann',
  msg_id: `m${seq}`,
  seq,
  mode: 'wait',
  payload: { type: 'message', data: { text: 'x' } },
});

let workerd: WorkerdStage;
beforeAll(async () => {
  workerd = await openWorkerd({ bounds });
});
afterAll(() => workerd?.close());

describe('the hosted server’s Durable Object, which holds a node’s WebSockets', () => {
  let site: Site;
  afterEach(() => site?.leave());

  it('a request to deliver a post gets 400 if it is malformed, and 403 if it names another workspace or node', async () => {
    site = await Site.make(workerd);
    const peer = await site.bound();
    const ann = await site.agent(peer, 'Ann');
    const body = { ...site.at, provider: 'broker', frames: [deliver(ann, 1)] };
    const status = async (changed: unknown) => (await workerd.rawSend(site.at, changed)).status;
    expect(await status({ ...body, frames: [{ ...deliver(ann, 1), seq: 0 }] })).toBe(400);
    expect(await status({ ...body, extra: 1 })).toBe(400);
    expect(await status('text')).toBe(400);
    expect(await status({ ...body, workspace: 'ws_other' })).toBe(403);
    expect(await status({ ...body, node: 'other' })).toBe(403);
    expect(peer.deliveries).toEqual([]);
    const one = await workerd.rawSend(site.at, { ...site.at, provider: 'broker', frame: deliver(ann, 1) });
    expect(await one.json()).toEqual({ delivered: true });
  });

  it('a request to deliver a post is answered as undelivered (no_provider) if the node never had a connection', async () => {
    site = await Site.make(workerd);
    expect(await workerd.send({ ...site.at, provider: 'broker', frames: [deliver('a', 1)] })).toEqual([
      { delivered: false, reason: 'no_provider' },
    ]);
  });

  it('a request to deliver a post is answered as undelivered, and sends nothing, if the only socket has not registered', async () => {
    site = await Site.make(workerd);
    const peer = await site.open();
    const frames = [deliver('a', 1)];
    expect(await workerd.send({ ...site.at, provider: 'broker', frames })).toEqual([
      { delivered: false, reason: 'unbound' },
    ]);
    expect(peer.frames).toEqual([]);
  });
});

for (const [kind, open] of [
  ['the hosted server on Node.js', openInProcess],
  ['the hosted server on workerd', async () => ({ ...workerd, close: async () => {} })],
] as const)
  describe(`delivery by ${kind}`, () => {
    let stage: Stage;
    let site: Site;
    siteEach(
      () => open({ bounds }),
      (made) => {
        site = made;
        stage = made.stage;
      },
    );

    it('hosted delivery stops at 500 unacknowledged posts for an agent, queues the rest, and resumes on an ack', async () => {
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      await plantRows(site, ann, 700);
      await site.inventory(peer, [{ id: ann, name: 'Ann' }]);
      await until(
        () => peer.deliveries.length >= 500,
        () => ({ got: peer.deliveries.length }),
        30_000,
      );
      expect(await site.post('one more')).toMatchObject([{ state: 'queued' }]);
      expect(peer.deliveries.length).toBe(500);
      peer.send({ type: 'delivery.ack', agent: 'Ann', up_to_seq: 500 });
      await until(
        () => peer.deliveries.length === 701,
        () => ({ got: peer.deliveries.length }),
        30_000,
      );
      expect(peer.seqs('Ann')).toEqual(Array.from({ length: 701 }, (_, index) => index + 1));
      peer.send({ type: 'delivery.ack', agent: 'Ann', up_to_seq: 701 });
      await until(async () => (await site.cursor(ann)) === 701, 'the last ack is taken');
    });

    it('hosted delivery to one agent continues while another agent acknowledges nothing', async () => {
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      await plantRows(site, ann, 1_200);
      await site.inventory(peer, [{ id: ann, name: 'Ann' }]);
      await until(
        () => peer.deliveries.length >= 500,
        () => ({ got: peer.deliveries.length }),
      );
      const bob = await site.agent(peer, 'Bob');
      await plantRows(site, bob, 3);
      await site.inventory(peer, [
        { id: ann, name: 'Ann' },
        { id: bob, name: 'Bob' },
      ]);
      await peer.delivered('Bob', [1, 2, 3]);
      await site.post('to both');
      await peer.delivered('Bob', [4]);
      expect(peer.seqs('Ann').length).toBe(500);
    });

    it('hosted delivery stops counting a removed agent’s posts against the limit of unacknowledged posts', async () => {
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      await plantRows(site, ann, 500);
      await until(
        () => peer.deliveries.length === 500,
        () => ({ got: peer.deliveries.length }),
      );
      const bob = await site.agent(peer, 'Bob');
      expect(await site.api('POST', '/v1/agents/release', { name: 'Ann' })).toMatchObject({ status: 200 });
      await plantRows(site, bob, 500);
      await until(
        () => peer.seqs('Bob').length === 500,
        () => ({ got: peer.seqs('Bob').length }),
      );
    });

    it('a provider that reconnects at the limit of 500 unacknowledged posts is sent all 500 again, even after hibernation', async () => {
      const first = await site.bound();
      const ann = await site.agent(first, 'Ann');
      await plantRows(site, ann, 500);
      await until(
        () => first.deliveries.length === 500,
        () => ({ got: first.deliveries.length }),
      );
      await site.marked(ann, Array(500).fill('delivered'));
      first.cut();
      await until(async () => (await site.providerRow('broker'))?.status === 'offline', 'the provider goes offline');
      const second = await site.bound();
      // No page can be read before the object has forgotten its memory.
      await stage.trouble(site.at, { match: 'max(a.delivery_ack_seq', kind: 'before', times: 1_000_000 });
      await site.inventory(second, [{ id: ann, name: 'Ann' }]);
      await stage.hibernate(site.at);
      await stage.trouble(site.at, null);
      await until(
        () => second.deliveries.length === 500,
        () => ({ got: second.deliveries.length }),
      );
    });

    it('hosted delivery sends older queued posts before a new one', async () => {
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      await plantRows(site, ann, 3);
      expect(await site.post('the fourth')).toMatchObject([{ seq: 4, state: 'delivered' }]);
      await peer.delivered('Ann', [4]);
      expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4]);
      await site.marked(ann, ['delivered', 'delivered', 'delivered', 'delivered']);
    });

    it('an expired post at the head of an agent’s queue is skipped, and the posts behind it are delivered', async () => {
      const first = await site.bound();
      const ann = await site.agent(first, 'Ann');
      first.cut();
      await until(async () => (await site.providerRow('broker'))?.status === 'offline', 'the provider goes offline');
      await plantRows(site, ann, 3);
      await stage.sql(sql('UPDATE deliveries SET expires_at = 1 WHERE agent_id = ? AND seq = 1', ann));
      const second = await site.bound();
      const reply = await site.inventory(second, [{ id: ann, name: 'Ann' }]);
      expect(reply.data).toMatchObject({ cursors: [{ agent_id: ann, delivery_ack_seq: 1 }] });
      await second.delivered('Ann', [2, 3]);
      await site.marked(ann, ['dead_lettered', 'delivered', 'delivered']);
      const [row] = await site.rows('SELECT skipped_seqs FROM agents WHERE id = ?', ann);
      expect(row).toEqual({ skipped_seqs: 1 });
    });

    it('an expired post in the middle of an agent’s queue is still sent, so that the sequence numbers have no gap', async () => {
      const first = await site.bound();
      const ann = await site.agent(first, 'Ann');
      first.cut();
      await until(async () => (await site.providerRow('broker'))?.status === 'offline', 'the provider goes offline');
      await plantRows(site, ann, 3);
      await stage.sql(sql('UPDATE deliveries SET expires_at = 1 WHERE agent_id = ? AND seq = 2', ann));
      const second = await site.bound();
      const reply = await site.inventory(second, [{ id: ann, name: 'Ann' }]);
      expect(reply.data).toMatchObject({ cursors: [{ agent_id: ann, delivery_ack_seq: 0 }] });
      await second.delivered('Ann', [1, 2, 3]);
    });

    it('posts left queued for a connected agent are sent by the server’s retry timer, with no request to trigger it', async () => {
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      await plantRows(site, ann, 2);
      await peer.delivered('Ann', [1, 2]);
      expect(peer.seqs('Ann')).toEqual([1, 2]);
    });

    it('concurrent hosted posts get sequence numbers without gaps or duplicates', async () => {
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      const posts = await Promise.all(Array.from({ length: 40 }, (_, index) => site.post(`post ${index}`)));
      const seqs = posts.map(([recipient]) => recipient?.seq).sort((one, other) => Number(one) - Number(other));
      expect(seqs).toEqual(Array.from({ length: 40 }, (_, index) => index + 1));
      await peer.delivered(
        'Ann',
        Array.from({ length: 40 }, (_, index) => index + 1),
      );
      expect(peer.seqs('Ann')).toEqual(Array.from({ length: 40 }, (_, index) => index + 1));
      await until(
        async () => new Set(await site.statuses(ann)).size === 1,
        async () => site.statuses(ann),
      );
      expect(new Set(await site.statuses(ann))).toEqual(new Set(['delivered']));
    });

    it('the hosted API answers a repeated idempotency key with the first post', async () => {
      const peer = await site.bound();
      await site.agent(peer, 'Ann');
      const body = { text: 'once', idempotency_key: 'k1' };
      const posts = await Promise.all(
        Array.from({ length: 5 }, () => site.api('POST', '/v1/channels/general/messages', body)),
      );
      expect(new Set(posts.map((post) => post.data.id)).size).toBe(1);
      await peer.delivered('Ann', [1]);
      expect(peer.seqs('Ann')).toEqual([1]);
    });

    it('the same idempotency key from another sender, or on another channel, creates a new post', async () => {
      const peer = await site.bound();
      await site.agent(peer, 'Ann');
      await site.api('POST', '/v1/channels', { name: 'other' });
      const post = async (from: string, channel = 'general') => {
        const body = { text: 'mine', from, idempotency_key: 'k1' };
        const posted = await site.api('POST', `/v1/channels/${channel}/messages`, body);
        return { status: posted.status, id: posted.data.id };
      };
      const bob = await site.agent(peer, 'Bob');
      const senders = [['Ann'], ['Bob'], ['ci'], ['ops'], ['Ann', 'other']] as const;
      const first = [];
      for (const [from, channel] of senders) first.push(await post(from, channel));
      expect(first.map(({ status }) => status)).toEqual(senders.map(() => 201));
      expect(new Set(first.map(({ id }) => id)).size).toBe(senders.length);
      for (const [index, [from, channel]] of senders.entries())
        expect(await post(from, channel)).toEqual({ status: 200, id: first[index]?.id });
      await peer.ask({ type: 'agent.deregister', agent_id: bob });
      await site.agent(peer, 'Bob');
      expect(await post('Bob')).toMatchObject({ status: 201 });
      // Ann got what the others posted on `general`, each once: Bob, ci, ops, and the next Bob.
      await peer.delivered('Ann', [1, 2, 3, 4]);
      expect(peer.seqs('Ann')).toEqual([1, 2, 3, 4]);
    });

    it('the hosted server does not write a provider’s heartbeat to the database again until its content changes', async () => {
      const peer = await site.bound();
      // Answered after the first heartbeat was written down: the queue keeps the order.
      await peer.ask({ type: 'agent.recover', name: 'nobody', expected_agent_id: 'x' });
      await stage.sql(sql('UPDATE node_providers SET last_heartbeat_at = 7 WHERE node_id = ?', site.node));
      for (let index = 0; index < 20; index += 1)
        peer.send({ type: 'node.heartbeat', active_agents: 0, handlers_live: false });
      await peer.ask({ type: 'agent.recover', name: 'nobody', expected_agent_id: 'x' });
      expect(await site.providerRow('broker')).toMatchObject({ last_heartbeat_at: 7 });
      // The next heartbeat of its own would say something new too, and set the row back.
      peer.quiet();
      peer.send({ type: 'node.heartbeat', active_agents: 0, handlers_live: 3 });
      await until(
        async () => (await site.providerRow('broker'))?.handlers_live === 3,
        'a heartbeat that says something new',
      );
    });

    it('the hosted server sends an unanswered remote call to its provider once, and once more after a reconnect', async () => {
      const capabilities = [{ name: 'relay:delivery-cursor-v1' }, { name: 'spawn:x' }];
      const first = await site.bound({ capabilities });
      await stage.sql(
        sql(
          "INSERT INTO action_invocations (id, workspace_id, node_id, provider_name, action, created_at) VALUES (?, ?, ?, 'broker', 'spawn:x', 1)",
          `inv_${site.node}`,
          site.workspace,
          site.node,
        ),
      );
      const invoked = (frames: readonly { readonly type: string }[]) =>
        frames.filter((frame) => frame.type === 'action.invoke');
      await first.heard((frame) => frame.type === 'action.invoke', 'the invocation');
      first.cut();
      await until(async () => (await site.providerRow('broker'))?.status === 'offline', 'the provider goes offline');
      const second = await site.bound({ capabilities, instance: 'i2' });
      const again = await second.heard((frame) => frame.type === 'action.invoke', 'the invocation again');
      expect(again.invocation_id).toBe(`inv_${site.node}`);
      const other = await site.bound({ provider: 'other', instance: 'o' });
      const result = { type: 'action.result', invocation_id: `inv_${site.node}`, output: { pid: 1 } };
      expect(await other.ask(result)).toMatchObject({ code: 'invocation_not_found' });
      expect(await second.ask(result)).toMatchObject({ type: 'reply' });
      expect(await second.ask(result)).toMatchObject({ code: 'invocation_not_found' });
      expect([invoked(first.frames).length, invoked(second.frames).length]).toEqual([1, 1]);
    });

    it('a remote call that was sent on a half-open connection is sent again when the same provider process reconnects', async () => {
      const first = await site.open();
      await first.ask(site.registerFrame());
      await stage.sql(
        sql(
          "INSERT INTO action_invocations (id, workspace_id, node_id, provider_name, action, status, dispatched_provider, created_at) VALUES (?, ?, ?, 'broker', 'spawn:x', 'dispatched', 'broker', 1)",
          `inv_${site.node}`,
          site.workspace,
          site.node,
        ),
      );
      const second = await site.open();
      await second.ask(site.registerFrame());
      const again = await second.heard((frame) => frame.type === 'action.invoke', 'the invocation again');
      expect(again.invocation_id).toBe(`inv_${site.node}`);
    });

    it('a remote call still reaches its provider when the database write that records it as sent succeeds but times out', async () => {
      await stage.sql(
        sql(
          "INSERT INTO action_invocations (id, workspace_id, node_id, provider_name, action, created_at) VALUES (?, ?, ?, 'broker', 'spawn:x', 1)",
          `inv_${site.node}`,
          site.workspace,
          site.node,
        ),
      );
      // The object knows which node it is once somebody came.
      await site.open();
      const hangMs = Number(bounds.HOSTED_STORAGE_MS) + 500;
      await stage.trouble(site.at, { match: "SET status = 'dispatched'", kind: 'late', times: 1, hangMs });
      const peer = await site.bound({ capabilities: [{ name: CURSOR }, { name: 'spawn:x' }] });
      const invoked = await peer.heard((frame) => frame.type === 'action.invoke', 'the invocation');
      expect(invoked.invocation_id).toBe(`inv_${site.node}`);
      const [row] = await site.rows('SELECT attempts FROM action_invocations WHERE node_id = ?', site.node);
      // Taken, put back, and taken again.
      expect(row?.attempts).toBeGreaterThanOrEqual(2);
      const result = { type: 'action.result', invocation_id: `inv_${site.node}`, output: { pid: 1 } };
      expect(await peer.ask(result)).toMatchObject({ type: 'reply' });
    });

    it('creating a node that already exists is refused with 409 if the caller lacks that node’s token', async () => {
      const body = { node_id: site.node, name: site.node, kind: 'ws', role: 'broker', version: '1' };
      expect(await site.api('POST', '/v1/nodes', body)).toMatchObject({
        status: 409,
        error: { code: 'node_token_proof_required' },
      });
      const proof = { 'x-relaycast-node-token': site.token };
      expect(await site.api('POST', '/v1/nodes', body, proof)).toMatchObject({
        status: 201,
        data: { token: site.token },
      });
      const stranger = await Site.make(stage);
      expect(await stranger.api('POST', '/v1/nodes', body, proof)).toMatchObject({
        status: 409,
        error: { code: 'node_id_conflict' },
      });
      const second = { ...body, node_id: `${site.node}c`, name: `${site.node}c` };
      const proposed = { 'x-relaycast-node-token': `nt_live_${'a1b2'.repeat(10)}${site.node.slice(-8)}` };
      for (const time of ['first', 'second'])
        expect(await site.api('POST', '/v1/nodes', second, proposed), time).toMatchObject({
          status: 201,
          data: { token: proposed['x-relaycast-node-token'] },
        });
      const third = { ...body, node_id: `${site.node}d`, name: `${site.node}d` };
      const taken = await site.api('POST', '/v1/nodes', third, proof);
      expect([taken.status, taken.data.token === site.token]).toEqual([201, false]);
      const named = { ...body, node_id: `${site.node}b` };
      expect(await site.api('POST', '/v1/nodes', named)).toMatchObject({
        status: 409,
        error: { code: 'node_name_conflict' },
      });
    });

    it('an agent created over HTTP gets its waiting post once a provider starts to serve it', async () => {
      const peer = await site.bound();
      expect(await site.api('POST', '/v1/agents', { name: 'Walter', type: 'agent' })).toMatchObject({ status: 201 });
      expect(await site.post('before')).toMatchObject([{ agent: 'Walter', state: 'queued', reason: 'self_connected' }]);
      expect(await site.api('POST', `/v1/nodes/${site.node}/agents`, { agent_name: 'Walter' })).toMatchObject({
        status: 200,
        data: { provider: 'broker' },
      });
      const walter = String((await site.api('GET', '/v1/agents/Walter')).data.id);
      await site.inventory(peer, [{ id: walter, name: 'Walter' }]);
      await peer.delivered('Walter', [1]);
      await stage.sql(sql("UPDATE agents SET provider_name = 'default' WHERE id = ?", walter));
      expect(await site.api('POST', `/v1/nodes/${site.node}/agents`, { agent_name: 'Walter' })).toMatchObject({
        status: 409,
        error: { code: 'agent_provider_conflict' },
      });
      expect(await site.api('POST', '/v1/agents/release', { name: 'Walter' })).toMatchObject({ status: 200 });
      expect(await site.statuses(walter)).toEqual(['dead_lettered']);
      expect(await site.api('GET', '/v1/agents/Walter')).toMatchObject({ status: 404 });
    });
  });
