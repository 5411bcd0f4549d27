/** Connections and requests that meet a restored database, and providers that list an agent in vain, on both servers. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { hashToken } from '../../src/provider/engine/keys.ts';
import { sql } from '../support/provider/sql.ts';
import { until } from '../support/until.ts';
import { roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import { Linked } from './support/linked.ts';
import { Peer } from './support/peer.ts';
import { upTo } from './support/rows.ts';
import type { Site } from './support/site.ts';
import { siteEach } from './support/site-each.ts';
import { openWorkerd } from './support/workerd-stage.ts';

const REGISTER_AGAIN = { code: 1012, reason: 'register again' };
const RELAY = { 'x-relaycast-origin-client': 'test' };

describe.each([
  ['Node.js', openInProcess],
  ['workerd', openWorkerd],
])('the hosted server on %s', (_, open) => {
  let site: Site;
  siteEach(
    () => open({ bounds: roomy }),
    (given) => {
      site = given;
    },
  );
  const shown = async (name: string) => (await site.api('GET', `/v1/agents/${encodeURIComponent(name)}`)).data;
  const ack = (peer: Peer, seq: number) => peer.send({ type: 'delivery.ack', agent: 'ann', up_to_seq: seq });
  const heartbeat = (peer: Peer, load: number) =>
    peer.send({ type: 'node.heartbeat', active_agents: 0, handlers_live: false, load });

  /** A registered peer that sends no heartbeats by itself. */
  async function registered(frame: object = {}): Promise<Peer> {
    const peer = await site.open();
    await peer.ask({ ...site.registerFrame(), ...frame });
    return peer;
  }

  describe('a database is restored while a connection stays open', () => {
    /** Leaves this workspace as a restored backup from before its first post. */
    const goBack = (provider = "UPDATE node_providers SET status = 'offline'") =>
      site.stage.sql(
        ...[
          'DELETE FROM deliveries',
          "UPDATE agents SET delivery_seq = 0, delivery_ack_seq = 0, status = 'offline'",
          "UPDATE nodes SET status = 'offline'",
          provider,
        ].map((text) => sql(`${text} WHERE workspace_id = ?`, site.workspace)),
      );

    async function sentTwo() {
      const peer = await registered();
      const id = await site.agent(peer, 'ann');
      for (const text of ['old 1', 'old 2']) await site.post(text);
      await site.marked(id, ['delivered', 'delivered']);
      return { peer, id };
    }

    it('a running link surfaces every new message before that is acknowledged', async (test) => {
      const numbers = { heartbeatMs: 20_000, inventoryMs: 40_000 };
      const link = new Linked({ url: site.stage.url, ...site.at, token: site.token, agents: ['ann'], numbers });
      test.onTestFinished(() => link.leave());
      await link.certified('ann');
      for (const nth of upTo(5)) await site.post(`old ${nth}`);
      await site.caughtUp();
      await goBack();
      const texts = upTo(8).map((nth) => `new ${nth}`);
      for (const text of texts) await site.post(text);
      await site.caughtUp();
      expect(link.deliveries.map(({ payload }) => payload.data.text)).toEqual(expect.arrayContaining(texts));
    });

    it.each([
      ['an acknowledgement', (peer: Peer) => [ack(peer, 1), ack(peer, 2)]],
      ['a heartbeat', (peer: Peer) => [heartbeat(peer, 0.5), ack(peer, 2)]],
      ['a second register', (peer: Peer) => [peer.send(site.registerFrame()), ack(peer, 2)]],
    ])('%s closes the socket and moves no cursor, and the next connection gets everything', async (_, speak) => {
      const { peer, id } = await sentTwo();
      await goBack();
      for (const text of ['new 1', 'new 2']) await site.post(text);
      await site.stage.hibernate(site.at);
      speak(peer);
      await until(async () => peer.closed ?? (await site.cursor(id)) > 0, 'a verdict');
      expect([peer.closed, await site.cursor(id)]).toEqual([REGISTER_AGAIN, 0]);
      expect((await site.providerRow('broker'))?.status).toBe('offline');
      const next = await registered();
      await site.inventory(next, [{ id, name: 'ann' }]);
      await next.delivered('ann', [1, 2]);
      ack(next, 2);
      await site.caughtUp();
    });

    it.each([
      ['has an earlier instance of', "UPDATE node_providers SET status = 'offline', instance_id = 'earlier'"],
      ['lacks', 'DELETE FROM node_providers'],
    ])('the socket is also closed if the backup %s the provider', async (_, provider) => {
      const { peer } = await sentTwo();
      await goBack(provider);
      heartbeat(peer, 0.5);
      expect(await peer.gone()).toEqual(REGISTER_AGAIN);
    });

    it('no cursor passes the last delivery, even if the provider is still online', async () => {
      const { peer, id } = await sentTwo();
      await goBack("UPDATE node_providers SET status = 'online'");
      await site.post('new 1');
      ack(peer, 2);
      await site.inventory(peer, [{ id, name: 'ann' }]);
      expect(await site.cursor(id)).toBe(0);
    });
  });

  describe('a healthy provider stays connected, and its acknowledgements count', () => {
    async function staysConnected(peer: Peer, id: string, seq: number) {
      await site.inventory(peer, [{ id, name: 'ann' }]);
      await site.post('hello');
      await peer.delivered('ann', [seq]);
      heartbeat(peer, seq / 10);
      ack(peer, seq);
      await site.caughtUp();
      expect(await site.inventory(peer, [{ id, name: 'ann' }])).toMatchObject({ type: 'reply' });
    }

    it('after an eviction of the node’s object, and after a restart', async () => {
      const peer = await registered();
      const id = await site.agent(peer, 'ann');
      await site.stage.hibernate(site.at);
      await staysConnected(peer, id, 1);
      await site.stage.reset(site.at);
      await staysConnected(await registered(), id, 2);
    });

    it('while a late write of its earlier connection has set it offline', async (test) => {
      const first = await registered();
      const id = await site.agent(first, 'ann');
      const fail = (match: string) => site.stage.trouble(site.at, { match, kind: 'before', times: 1e6 });
      test.onTestFinished(() => site.stage.trouble(site.at, null));
      await fail("SET status = 'offline', handlers_live");
      first.close();
      await until(async () => (await site.stage.objectDump(site.at)).tables.owed?.length === 1, 'its departure');
      await site.stage.park(site.at, 'register.bound');
      const second = await registered();
      await until(() => site.stage.parked(site.at), 'the end of its registration');
      // The departure lands, and the write that would set the row right again fails.
      await site.rows("UPDATE node_providers SET status = 'offline' WHERE node_id = ?", site.node);
      await fail("SET instance_id = ?, status = 'online'");
      await site.stage.release(site.at);
      await staysConnected(second, id, 1);
    });
  });

  describe('a relay broker cleans up after a worker', () => {
    const release = (body: object, headers = {}) => site.api('POST', '/v1/agents/release', body, headers);
    const cleanup = async (name: string, token: unknown) => ({
      name,
      delete_agent: true,
      expected_token_hash: await hashToken(String(token)),
    });

    /** An agent of the provider as a restore leaves it, with one waiting message. */
    async function restored(name: string) {
      const id = `agent_restored_${site.workspace}_${name}`;
      const token = `at_live_${id}`;
      await site.rows(
        `INSERT INTO agents (id, workspace_id, name, token_hash, location_type, location_node_id, provider_name, created_at)
          VALUES (?, ?, ?, ?, 'via_node', ?, 'broker', 1)`,
        ...[id, site.workspace, name, await hashToken(token), site.node],
      );
      await site.api('POST', '/v1/dm', { to: name, text: 'waits' });
      return { id, token };
    }

    it('the cleanup succeeds for an unknown agent, and spares one that awaits resuming, also after a new token', async () => {
      const { id, token } = await restored('w');
      const peer = await registered({ version: 'relay-broker/12.4.1' });
      for (const agent of ['agent_of_before', id])
        expect(await peer.ask({ type: 'agent.deregister', agent_id: agent, name: 'w' })).toMatchObject({ ok: true });
      expect((await release(await cleanup('newer', token))).data.status).toBe('completed');
      expect((await release(await cleanup('w', token))).data.status).toBe('completed');
      const { data } = await site.api('POST', '/v1/agents/w/rotate-token');
      expect((await release(await cleanup('w', token))).data.status).toBe('completed');
      expect((await site.api('GET', '/v1/agent', undefined, { authorization: `Bearer ${data.token}` })).ok).toBe(true);
      expect(await site.statuses(id)).toEqual(['queued']);
    });

    it('any other release is refused for an unknown agent, and releases one that awaits resuming', async () => {
      const peer = await registered();
      const deregister = (agent: string) => peer.ask({ type: 'agent.deregister', agent_id: agent });
      expect(await deregister('agent_of_before')).toMatchObject({ code: 'agent_not_found' });
      const own = await restored('own');
      await deregister(own.id);
      expect(await site.statuses(own.id)).toEqual(['dead_lettered']);
      for (const [name, keys, headers] of [
        ['native', [], {}],
        ['sdk', ['delete_agent'], RELAY],
        ['hashed', ['expected_token_hash'], {}],
      ] as const) {
        const { id, token } = await restored(name);
        const whole = await cleanup(name, token);
        const body = Object.fromEntries(keys.map((key) => [key, whole[key]]));
        expect((await release({ ...body, name: 'unknown' }, headers)).status, name).toBe(404);
        await release({ ...body, name }, headers);
        expect(await site.statuses(id), name).toEqual(['dead_lettered']);
      }
    });

    it('the cleanup releases an agent that was resumed', async () => {
      const { id, token } = await restored('w');
      await site.api('POST', `/v1/nodes/${site.node}/agents`, { agent_name: 'w' });
      await site.inventory(await registered(), [{ id, name: 'w' }]);
      await release(await cleanup('w', token));
      expect(await site.statuses(id)).toEqual(['dead_lettered']);
    });
  });

  describe('a provider lists an agent that is not bound to it', () => {
    /** workerd wraps each record in one of its own. */
    const warnings = (id: unknown) =>
      site.stage
        .logs()
        .split('\n')
        .filter((line) => line.includes('cursor.stuck') && line.includes(String(id)))
        .map((line) => JSON.parse(JSON.parse(line).message ?? line));

    /** Runs the request at the end of the only warning in a shell, with its placeholders filled in. */
    async function followAdvice(id: unknown): Promise<string> {
      const { advice } = await until(() => warnings(id)[0], site.stage.logs);
      const request = advice.slice(advice.indexOf('curl ')).replace('KEY', site.key).replace('URL', site.stage.url);
      await promisify(execFile)('sh', ['-c', `${request} --fail-with-body`]);
      expect(warnings(id)).toHaveLength(1);
      return advice;
    }

    it('an agent on no node is stuck once a message waits, and the warning’s request binds it', async () => {
      const name = "o'brien $(true) & 李";
      const id = String((await site.api('POST', '/v1/agents', { name })).data.id);
      const peer = await site.bound({ provider: 'a b&c' });
      const list = () => site.inventory(peer, [{ id, name }]);
      await list();
      expect(await shown(name)).not.toHaveProperty('stuck');
      await site.post('waits');
      await list();
      expect((await list()).data.rejected_agents).toEqual([{ agent_id: id, code: 'agent_location_conflict' }]);
      expect(await shown(name)).toMatchObject({ stuck: { seq: 1 }, location_node_id: null });
      await followAdvice(id);
      await list();
      await peer.delivered(name, [1]);
      expect(await shown(name)).not.toHaveProperty('stuck');
    });

    it.each([
      ['', 'NULL'],
      [', also if it was stuck there before', '1'],
    ])('an agent of another node is stuck once that is offline%s, and moves when it is removed', async (_, mark) => {
      const node = { node_id: `old_${site.node}`, name: "ann's old #1", kind: 'ws', role: 'broker', version: '1' };
      const old = await Peer.open(site.stage.url, String((await site.api('POST', '/v1/nodes', node)).data.token));
      await old.ask({ ...site.registerFrame(), node_id: node.node_id });
      const id = await site.agent(old, 'ann');
      await site.post('waits');
      const peer = await site.bound();
      const list = () => site.inventory(peer, [{ id, name: 'ann' }]);
      await list();
      expect(await shown('ann')).not.toHaveProperty('stuck');
      await site.rows(`UPDATE agents SET stuck_seq = ${mark}, stuck_since = ${mark} WHERE id = ?`, id);
      await old.ask({ type: 'node.deregister' });
      old.cut();
      await list();
      await list();
      expect(await shown('ann')).toMatchObject({ stuck: { seq: 1 }, location_node_id: node.node_id });
      expect(await followAdvice(id)).toContain('Only if that node is gone for good');
      await list();
      await peer.delivered('ann', [1]);
      expect(await shown('ann')).not.toHaveProperty('stuck');
    });

    it('the mark goes when the agent is bound, or its node returns, so that a later cause gets its own warning', async () => {
      const node = { node_id: `new_${site.node}`, name: 'new', kind: 'ws', role: 'broker', version: '1' };
      const other = await Peer.open(site.stage.url, String((await site.api('POST', '/v1/nodes', node)).data.token));
      await other.ask({ ...site.registerFrame(), node_id: node.node_id });
      const own = await registered();
      const agents = [
        { name: 'ann', id: await site.agent(own, 'ann') },
        { name: 'bob', id: String((await site.api('POST', '/v1/agents', { name: 'bob' })).data.id) },
      ];
      const stuck = () => Promise.all(agents.map(async ({ name }) => 'stuck' in (await shown(name))));
      await own.ask({ type: 'node.deregister' });
      await site.post('waits');
      await site.inventory(other, agents);
      other.cut();
      expect(await stuck()).toEqual([true, true]);
      await site.inventory(await registered(), []);
      await site.api('POST', '/v1/nodes/new/agents', { agent_name: 'bob' });
      expect(await stuck()).toEqual([false, false]);
    });
  });
});
