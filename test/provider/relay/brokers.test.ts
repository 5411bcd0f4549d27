/**
 * The published relay brokers against both servers. An acknowledgement does not prove that a worker saw anything, so
 * the tests assert on what it was shown. Most of their time is the broker's own waiting, so they run side by side.
 */
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runRepair } from '../../../src/provider/repair/run.ts';
import type { Statement } from '../../../src/provider/storage/port.ts';
import type { Stage } from '../support/stage.ts';
import { openWorkerd } from '../support/workerd-stage.ts';
import { bounds, posts, started } from './started.ts';

let workerd: Stage;
beforeAll(async () => {
  workerd = await openWorkerd({ bounds });
});
afterAll(() => workerd?.close());

describe.concurrent.each(['Node.js', 'workerd'])(
  'third-party relay brokers as WebSocket clients of the hosted server on %s',
  { timeout: 240_000 },
  (runtime) => {
    const start = (test, version?) => started(test, { version, shared: runtime === 'workerd' ? workerd : undefined });

    it('a restarted relay broker, at first refused as a duplicate of its dead connection, reconnects and misses no post', async (test) => {
      const { site, proxy, broker, token } = await start(test);
      proxy.strand();
      await broker.stop('SIGKILL');
      await site.post('into the dead socket');
      await broker.start();
      await broker.until(() => broker.log.includes('provider_instance_conflict'), 'the conflict');
      await broker.spawn('w', token);
      await site.post('during the conflict');
      await broker.shown('w', 'during the conflict');
      await site.post('after it');
      expect(await broker.shown('w', 'after it')).toEqual(
        posts('into the dead socket', 'during the conflict', 'after it'),
      );
      const providers = `SELECT provider_name AS name FROM agents WHERE workspace_id = ? AND location_type = 'via_node'
      UNION SELECT name FROM node_providers WHERE workspace_id = ?`;
      expect(await site.rows(providers, site.workspace, site.workspace)).toEqual([{ name: 'broker' }]);
    });

    it.for(['12.4.1', '9.1.6'] as const)(
      'relay broker %s sends channel posts and direct messages, and passes incoming ones to its worker',
      async (version, test) => {
        const { site, broker, token } = await start(test, version);
        const peer = await site.bound();
        await site.agent(peer, 'ann');
        await site.api('POST', '/v1/channels/general/messages', { from: 'ann', text: 'grün 世界' });
        await site.api('POST', '/v1/dm', { from: 'ann', to: 'w', text: 'for you' });
        expect(await broker.shown('w', 'for you')).toEqual(['ann in #general: grün 世界', 'ann: for you']);

        // 9.1.6 does not publish on a channel that one of its own workers is in.
        await site.api('POST', '/v1/channels/engineering/join', { agent_name: 'ann' });
        await broker.call('POST', '/api/send', { to: '#engineering', text: 'to all' });
        await broker.call('POST', '/api/send', { to: 'ann', text: 'to ann' });
        await site.api('POST', '/v1/dm', { to: 'ann', text: 'thanks' }, { authorization: `Bearer ${token}` });
        await peer.delivered('ann', [1, 2, 3]);
        peer.cut();
        expect(peer.deliveries.map(({ payload }) => payload)).toEqual([
          { type: 'message', data: { channel: 'engineering', from: 'desk', text: 'to all' } },
          { type: 'message', data: { to: 'ann', from: 'desk', text: 'to ann' } },
          { type: 'message', data: { to: 'ann', from: 'w', text: 'thanks' } },
        ]);

        await broker.call('DELETE', '/api/spawned/w', {});
        await site.post('between the two');
        expect(await broker.spawn('w')).not.toBe(token);
        await site.post('for the new one');
        expect(await broker.shown('w', 'for the new one')).toEqual(posts('for the new one'));
      },
    );

    it('a relay broker’s worker gets unacknowledged posts once and in order, across restarts of the server and the relay broker', async (test) => {
      const { stage, site, proxy, broker, token, has, at } = await start(test);
      await has('w', 'status', 'online');
      proxy.hold('toBroker');
      await site.post('shown, not acknowledged');
      await broker.shown('w', 'shown, not acknowledged');
      proxy.hold('toClient');
      await site.post('lost on the way');
      await stage.reset(at);
      await site.post('queued');
      proxy.drop();
      await broker.shown('w', 'queued');
      await has('w', 'delivery_ack_seq', 3);
      expect(await broker.shown('w', 'queued')).toEqual(posts('shown, not acknowledged', 'lost on the way', 'queued'));

      await broker.stop();
      await site.post('missed');
      await broker.start();
      await broker.spawn('w', token);
      await site.post('new');
      expect(await broker.shown('w', 'new')).toEqual(posts('missed', 'new'));
    });

    it('a worker wrongly assigned to the provider "default" gets its missed posts after cotal repair default-provider', async (test) => {
      const { stage, site, proxy, broker } = await start(test);
      await site.rows(
        "UPDATE agents SET provider_name = 'default' WHERE workspace_id = ? AND name = 'w'",
        site.workspace,
      );
      await broker.spawn('healthy');
      for (const text of ['one', 'two']) await site.post(text);
      await broker.shown('healthy', 'two');
      expect(broker.record('w')).toEqual([]);

      const batch = (statements: readonly Statement[]) => stage.sql(...statements);
      const approver = { ask: async (wanted: string) => wanted };
      const run = {
        database: { read: batch, change: batch },
        approver,
        includeUsed: false,
        now: null,
        newId: randomUUID,
      };
      for (const step of ['snapshot', 'apply'] as const)
        expect((await runRepair({ ...run, step, snapshot: undefined })).report.changed).toHaveLength(1);
      // A reconnect spares the wait for the broker's next inventory.
      proxy.cut();
      await site.post('three');
      expect(await broker.shown('w', 'three')).toEqual(posts('one', 'two', 'three'));
    });
  },
);
