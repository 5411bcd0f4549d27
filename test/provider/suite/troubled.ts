/** The plane while its database fails or hangs. Longer than 300 lines: it is one list. */
import { describe, expect, it } from 'vitest';
import { sql } from '../../support/provider/sql.ts';
import { until } from '../../support/until.ts';
import { CURSOR } from '../support/peer.ts';
import type { Site } from '../support/site.ts';
import { siteEach } from '../support/site-each.ts';
import type { Stage } from '../support/stage.ts';
import { retried, stable, unboundFrames } from './acceptance.ts';

/** Registrations whose database work fails, or loses its answer, or whose arbitration is lost while it was done. */
export function troubledOver(name: string, open: () => Promise<Stage>): void {
  describe(`${name} with a failing database`, () => {
    let stage: Stage;
    let site: Site;
    siteEach(open, (made) => {
      site = made;
      stage = made.stage;
    });

    it.each([
      ['fails', 'before', 'storage_failed'],
      ['is applied but reported as failed', 'after', 'storage_failed'],
      ['times out', 'hang', 'storage_timeout'],
    ] as const)(
      'a provider registration whose database write %s gets no deliveries and is rolled back',
      async (_, kind, code) => {
        const earlier = await site.bound();
        await site.agent(earlier, 'Ann');
        earlier.close();
        await until(async () => (await site.providerRow('broker'))?.status === 'offline', 'the provider goes offline');
        const before = await site.providerRow('broker');
        await stage.trouble(site.at, { match: 'INSERT INTO node_providers', kind, times: 1, hangMs: 5_000 });
        const peer = await site.open();
        expect(await peer.ask(site.registerFrame({ instance: 'i2' }))).toMatchObject({ type: 'error', code });
        expect(await peer.ask({ type: 'agent.register', name: 'Eve' })).toMatchObject({
          code: 'provider_not_registered',
        });
        expect(await site.post('unroutable')).toMatchObject([{ agent: 'Ann', state: 'queued' }]);
        await until(
          async () =>
            (await site.providerRow('broker'))?.status === 'offline' &&
            ((await stage.objectDump(site.at)).tables.owed ?? []).length === 0,
          async () => ({ provider: await site.providerRow('broker'), object: await stage.objectDump(site.at) }),
        );
        expect(await site.providerRow('broker')).toEqual(before);
        // The same connection may try again, and then it holds.
        expect(await peer.ask(site.registerFrame({ instance: 'i2' }))).toMatchObject({ type: 'reply' });
        expect(await site.providerRow('broker')).toMatchObject({ status: 'online', instance_id: 'i2' });
      },
    );

    it('a failed re-registration stops delivery to the provider until it registers and lists its agents again', async () => {
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      await stage.trouble(site.at, { match: 'INSERT INTO node_providers', kind: 'before', times: 1 });
      expect(await peer.ask(site.registerFrame())).toMatchObject({ code: 'storage_failed' });
      expect(await site.post('one')).toMatchObject([{ state: 'queued', reason: 'not_ready' }]);
      expect(await peer.ask(site.registerFrame())).toMatchObject({ type: 'reply' });
      expect(await site.post('two')).toMatchObject([{ state: 'queued', reason: 'not_ready' }]);
      await site.inventory(peer, [{ id: ann, name: 'Ann' }]);
      await peer.delivered('Ann', [1, 2]);
    });

    it('after a provider’s re-registration has failed, its requests are refused as provider_not_registered and change nothing', async () => {
      const peer = await site.open();
      await peer.ask(site.registerFrame());
      const ann = await site.agent(peer, 'Ann');
      await stage.trouble(site.at, { match: 'INSERT INTO node_providers', kind: 'before', times: 1 });
      expect(await peer.ask(site.registerFrame())).toMatchObject({ code: 'storage_failed' });
      const before = await site.dump();
      for (const frame of unboundFrames(site, ann))
        expect(await peer.ask(frame)).toMatchObject({ type: 'error', code: 'provider_not_registered' });
      expect(stable(await site.dump())).toEqual(stable(before));
      expect(await peer.ask(site.registerFrame())).toMatchObject({ type: 'reply' });
      await site.inventory(peer, [{ id: ann, name: 'Ann' }]);
      expect(await site.post('again')).toMatchObject([{ state: 'delivered' }]);
    });

    it('a provider’s second registration succeeds although the database write of its first, on the same socket, fails', async () => {
      const peer = await site.open();
      await stage.trouble(site.at, { match: 'INSERT INTO node_providers', kind: 'before', times: 1 });
      await stage.park(site.at, 'register.owed');
      peer.send({ id: 'one', ...site.registerFrame() });
      await until(async () => (await stage.parked(site.at)) === 'register.owed', 'the first one is under way');
      peer.send({ id: 'two', ...site.registerFrame() });
      peer.raw('{');
      // Whoever is answered was heard, and so was what it said before.
      await peer.heard((frame) => frame.code === 'invalid_message', 'the second one was heard');
      await stage.release(site.at);
      expect(await peer.heard((frame) => frame.id === 'one', 'an answer')).toMatchObject({ code: 'storage_failed' });
      expect(await peer.heard((frame) => frame.id === 'two', 'an answer')).toMatchObject({ type: 'reply' });
      await site.agent(peer, 'Ann');
      expect(await site.post('one')).toMatchObject([{ state: 'delivered' }]);
    });

    it('a heartbeat write that lands after its provider disconnected does not leave the provider online', async () => {
      const peer = await site.open();
      await peer.ask(site.registerFrame());
      await stage.trouble(site.at, {
        match: 'SET handlers_live = ?',
        kind: 'hang',
        times: 1,
        hangMs: 8_000,
      });
      expect(await peer.ask({ type: 'node.heartbeat', active_agents: 0, handlers_live: 3 })).toMatchObject({
        code: 'storage_timeout',
      });
      peer.close();
      await until(async () => (await site.providerRow('broker'))?.status === 'offline', 'the provider goes offline');
      // The heartbeat's batch computes the node's load anew.
      await stage.sql(sql('UPDATE nodes SET load = 7 WHERE id = ?', site.node));
      const node = async () => (await site.rows('SELECT load FROM nodes WHERE id = ?', site.node))[0];
      await until(async () => (await node())?.load !== 7, 'the heartbeat lands');
      expect(await site.providerRow('broker')).toMatchObject({ status: 'offline', handlers_live: 0 });
    });

    it('a provider’s registration write that lands late does not overwrite the newer registration of its successor', async () => {
      const first = await site.open();
      await stage.trouble(site.at, { match: 'INSERT INTO node_providers', kind: 'hang', times: 1, hangMs: 5_000 });
      const late = site.registerFrame({ capabilities: [{ name: CURSOR }, { name: 'spawn:one' }] });
      expect(await first.ask(late)).toMatchObject({ code: 'storage_timeout' });
      await site.bound({ instance: 'i2', capabilities: [{ name: CURSOR }, { name: 'spawn:two' }] });
      const registered = await site.providerRow('broker');
      // What is owed stays until the first registration has landed.
      await until(
        async () => ((await stage.objectDump(site.at)).tables.owed ?? []).length === 0,
        'the first registration lands',
      );
      const actions = () => site.rows('SELECT name, provider_name FROM actions WHERE node_id = ?', site.node);
      await until(
        async () => (await site.providerRow('broker'))?.instance_id === 'i2',
        async () => ({ provider: await site.providerRow('broker'), object: await stage.objectDump(site.at) }),
      );
      expect(await site.providerRow('broker')).toMatchObject({ capabilities: registered?.capabilities ?? null });
      expect(await actions()).toEqual([{ name: 'spawn:two', provider_name: 'broker' }]);
    });

    it('an unanswered remote call is resent to the provider process that takes over, despite a failed database write', async () => {
      const first = await site.open();
      await first.ask(site.registerFrame({ instance: 'i1' }));
      await stage.sql(
        sql(
          "INSERT INTO action_invocations (id, workspace_id, node_id, provider_name, action, created_at) VALUES (?, ?, ?, 'broker', 'spawn:x', 1)",
          `inv_${site.node}`,
          site.workspace,
          site.node,
        ),
      );
      await first.heard((frame) => frame.type === 'action.invoke', 'the invocation');
      await stage.trouble(site.at, { match: "SET status = 'pending'", kind: 'before', times: 1 });
      const { peer: second } = await retried(site, 'i2');
      await second.heard((frame) => frame.type === 'action.invoke', 'the invocation again');
    });

    it('an old-protocol provider still gets its waiting posts when a database read fails once during its registration', async () => {
      const first = await site.open();
      await first.ask(site.oldRegisterFrame());
      await site.agent(first, 'Old');
      first.close();
      await until(async () => (await site.providerRow('default'))?.status === 'offline', 'the provider goes offline');
      await site.post('while away');
      const second = await site.open();
      await stage.trouble(site.at, { match: 'SELECT a.id FROM agents a JOIN', kind: 'before', times: 1 });
      expect(await second.ask(site.oldRegisterFrame())).toMatchObject({ type: 'reply' });
      await second.delivered('Old', [1]);
    });

    it('a new process cannot replace a silent provider that sends a heartbeat in the middle of the takeover', async () => {
      const capabilities = [{ name: 'relay:delivery-cursor-v1' }, { name: 'spawn:of-the-incumbent' }];
      const incumbent = await site.open();
      await incumbent.ask(site.registerFrame({ instance: 'incumbent', capabilities }));
      const registered = await site.providerRow('broker');
      const challenger = await site.open();
      const conflict = await challenger.ask(site.registerFrame({ instance: 'challenger' }));
      const waited = performance.now() + Number(conflict.retry_after_ms);
      await until(() => performance.now() > waited, 'the guidance is over');
      await stage.park(site.at, 'register.written');
      challenger.send({
        id: 'again',
        ...site.registerFrame({ instance: 'challenger', capabilities: [{ name: 'spawn:other' }] }),
        version: 'of the challenger',
        max_agents: 99,
        tags: ['new'],
      });
      await until(
        async () => (await stage.parked(site.at)) === 'register.written',
        'the row of the challenger is written',
      );
      expect(await site.providerRow('broker')).toMatchObject({ instance_id: 'challenger' });
      incumbent.beat();
      incumbent.raw('{');
      // Whoever is answered was heard, and so was what it said before.
      await incumbent.heard((frame) => frame.code === 'invalid_message', 'the incumbent was heard');
      await stage.release(site.at);
      expect(await challenger.heard((frame) => frame.id === 'again', 'the answer')).toMatchObject({
        code: 'provider_instance_conflict',
      });
      await until(
        async () => (await site.providerRow('broker'))?.instance_id === 'incumbent',
        async () => site.providerRow('broker'),
      );
      expect(await site.providerRow('broker')).toMatchObject({
        status: 'online',
        capabilities: registered?.capabilities ?? null,
      });
      const actions = await site.rows('SELECT name, provider_name FROM actions WHERE node_id = ?', site.node);
      expect(actions).toEqual([{ name: 'spawn:of-the-incumbent', provider_name: 'broker' }]);
      const nodes = await site.rows(
        `SELECT n.version, n.max_agents, n.tags, n.last_heartbeat_at - p.last_heartbeat_at AS newer
         FROM nodes n JOIN node_providers p ON p.node_id = n.id WHERE n.id = ?`,
        site.node,
      );
      expect(nodes).toEqual([{ version: '1.0.0', max_agents: 10, tags: '[]', newer: 0 }]);
      expect(incumbent.closed).toBeUndefined();
      await site.agent(incumbent, 'Ann');
      expect(await site.post('still here')).toMatchObject([{ state: 'delivered' }]);
    });

    it('the hosted server retries a failed database write while it resends a backlog, and loses or repeats no post', async () => {
      const first = await site.bound();
      const ann = await site.agent(first, 'Ann');
      first.close();
      await until(async () => (await site.providerRow('broker'))?.status === 'offline', 'the provider goes offline');
      for (let index = 1; index <= 3; index += 1) await site.post(`post ${index}`);
      const second = await site.bound();
      await stage.trouble(site.at, { match: "SET status = 'delivered'", kind: 'before', times: 1 });
      await site.inventory(second, [{ id: ann, name: 'Ann' }]);
      await second.delivered('Ann', [1, 2, 3]);
      await until(
        async () => (await site.statuses(ann)).every((status) => status === 'delivered'),
        async () => ({ statuses: await site.statuses(ann), object: await stage.objectDump(site.at) }),
      );
      expect(second.seqs('Ann')).toEqual([1, 2, 3]);
      second.send({ type: 'delivery.ack', agent: 'Ann', up_to_seq: 3 });
      await until(async () => (await site.cursor(ann)) === 3, 'the ack is taken');
    });

    it('the hosted server’s timer retries marking a disconnected provider offline after the write failed', async () => {
      const peer = await site.bound();
      await stage.trouble(site.at, { match: "SET status = 'offline'", kind: 'before', times: 3 });
      peer.close();
      await until(
        async () => (await site.providerRow('broker'))?.status === 'offline',
        async () => stage.objectDump(site.at),
      );
      await until(
        async () => ((await stage.objectDump(site.at)).tables.owed ?? []).length === 0,
        'nothing is owed any more',
      );
    });

    it('a late write of a provider’s disconnect leaves the reconnected provider and its agent online', async () => {
      const status = async (agent: string) =>
        (await site.rows('SELECT status FROM agents WHERE id = ?', agent))[0]?.status;
      const first = await site.open();
      await first.ask(site.registerFrame());
      const ann = await site.agent(first, 'Ann');
      const bob = await site.agent(first, 'Bob');
      const match = "SET status = 'offline', handlers_live = 0";
      await stage.trouble(site.at, { match, kind: 'hang', times: 1, hangMs: 5_000 });
      first.close();
      await until(async () => ((await stage.objectDump(site.at)).tables.owed ?? []).length === 1, 'it is recorded');
      const second = await site.open();
      expect(await second.ask(site.registerFrame())).toMatchObject({ type: 'reply' });
      const recovered = await second.ask({ type: 'agent.recover', name: 'Ann', expected_agent_id: ann });
      expect(recovered).toMatchObject({ type: 'reply' });
      // Bob does not come back.
      await until(async () => (await status(bob)) === 'offline', 'the departure is written down');
      await until(
        async () => (await status(ann)) === 'online' && (await site.providerRow('broker'))?.status === 'online',
        async () => ({ ann: await status(ann), provider: await site.providerRow('broker') }),
      );
    });

    it('an unanswered remote call is resent to a reconnected provider, although its disconnect could not be stored', async () => {
      const first = await site.open();
      await first.ask(site.registerFrame({ capabilities: [{ name: CURSOR }, { name: 'spawn:x' }] }));
      await stage.sql(
        sql(
          `INSERT INTO action_invocations (id, workspace_id, node_id, provider_name, action, created_at)
           VALUES (?, ?, ?, 'broker', 'spawn:x', 1)`,
          `inv_${site.node}`,
          site.workspace,
          site.node,
        ),
      );
      await first.heard((frame) => frame.type === 'action.invoke', 'the invocation');
      await stage.trouble(site.at, { match: "SET status = 'offline'", kind: 'before', times: 1_000 });
      first.close();
      await until(async () => ((await stage.objectDump(site.at)).tables.owed ?? []).length === 1, 'it is recorded');
      const second = await site.open();
      const reply = await second.ask(site.registerFrame({ capabilities: [{ name: CURSOR }, { name: 'spawn:x' }] }));
      await stage.trouble(site.at, null);
      expect(reply).toMatchObject({ type: 'reply' });
      await second.heard((frame) => frame.type === 'action.invoke', 'the invocation again');
    });

    it('an ack that the hosted server could not store is answered with storage_failed, and can be sent again', async () => {
      const peer = await site.bound();
      const ann = await site.agent(peer, 'Ann');
      await site.post('one');
      await peer.delivered('Ann', [1]);
      await stage.trouble(site.at, { match: 'SET acked_at = ?', kind: 'before', times: 1 });
      expect(await peer.ask({ type: 'delivery.ack', agent: 'Ann', up_to_seq: 1 })).toMatchObject({
        code: 'storage_failed',
      });
      expect(await site.cursor(ann)).toBe(0);
      peer.send({ type: 'delivery.ack', agent: 'Ann', up_to_seq: 1 });
      await until(async () => (await site.cursor(ann)) === 1, 'the ack is taken');
    });
  });
}
