/** The HTTP API and the sockets of both servers, as the relay SDK and raw peers of either dialect see them. */
import { RelayCast } from '@relaycast/sdk';
import { describe, expect, it } from 'vitest';
import { hashToken } from '../../src/provider/engine/keys.ts';
import { roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import { Peer } from './support/peer.ts';
import { plantAgents } from './support/rows.ts';
import { Site } from './support/site.ts';
import { siteEach } from './support/site-each.ts';
import { openWorkerd } from './support/workerd-stage.ts';

const RELAY = { 'x-relaycast-origin-client': 'test' };
const as = (token: unknown) => ({ authorization: `Bearer ${token}` });
/** No alarm comes to the help of a replay. One large post fills a page and an agent's share of the window. */
const bounds = {
  ...roomy,
  HOSTED_UNBOUND_MS: '600000',
  HOSTED_RETRY_MS: '600000',
  HOSTED_AGAIN_MS: '600000',
  HOSTED_PAGE_BYTES: '20000',
  HOSTED_WINDOW_BYTES: '175000',
};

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
  const create = async (name: string) => (await site.api('POST', '/v1/agents', { name })).data;
  const bind = async (name: string) =>
    (await site.api('POST', `/v1/nodes/${site.node}/agents`, { agent_name: name })).data;

  describe('lists', () => {
    const names = (items) => items.map(({ name }) => name);
    async function pages(path: string, headers = {}) {
      const all = [];
      for (let next = ''; next !== null;) {
        const { data, cursor } = await site.api('GET', `${path}&cursor=${next}`, undefined, headers);
        expect(cursor.has_more).toBe(cursor.next !== null);
        all.push(data);
        next = cursor.next;
      }
      return all;
    }

    it.each([{}, RELAY])('the agents of a workspace are listed as they are shown singly, with %j', async (headers) => {
      await site.agent(await site.bound(), 'bob');
      await site.api('POST', '/v1/agents', { name: 'ann', persona: 'reviews', auto_join_general: false });
      await create('gone');
      await site.api('POST', '/v1/agents/release', { name: 'gone' });
      await (await Site.make(site.stage)).api('POST', '/v1/agents', { name: 'foreign' });
      await site.post('behind');
      const get = async (path: string) => (await site.api('GET', `/v1/agents${path}`, undefined, headers)).data;
      expect(await get('')).toEqual([await get('/ann'), await get('/bob')]);
      expect(await get('?status=online')).toMatchObject([{ name: 'bob', delivery_seq: 1, delivery_ack_seq: 0 }]);
    });

    it('the nodes are listed with their status and without tokens, also by the SDK', async () => {
      await site.agent(await site.bound({ capabilities: [{ name: 'release' }] }), 'ann');
      const node = { name: 'down', kind: 'ws', role: 'broker', version: '1' };
      await site.api('POST', '/v1/nodes', { ...node, node_id: `down_${site.node}` });
      const idle = { handlers_live: 0, load: null, active_agents: 0, max_agents: 0, last_heartbeat_at: null };
      expect((await site.api('GET', '/v1/nodes?status=offline')).data).toEqual([
        { ...node, ...idle, id: `down_${site.node}`, status: 'offline', created_at: expect.any(Number) },
      ]);
      expect((await pages('/v1/nodes?limit=1')).map(names)).toEqual([['down'], [site.node]]);
      const { agents, nodes } = new RelayCast({ apiKey: site.key, baseUrl: site.stage.url });
      expect(await nodes.list()).toMatchObject([
        { name: 'down', live: false, lastHeartbeatAt: null },
        { name: site.node, live: true, lastHeartbeatAt: expect.stringMatching(/Z$/) },
      ]);
      expect(names(await nodes.list({ name: 'down' }))).toEqual(['down']);
      expect(names(await nodes.list({ capability: 'release' }))).toEqual([site.node]);
      expect(await agents.list()).toEqual([await agents.get('ann')]);
      expect(await agents.list({ status: 'away' })).toEqual([]);
    });

    it('a page has up to 1,000 items, and its cursor can be put into a URL as it is', async () => {
      const planted = names(await plantAgents(site, 1_001)).sort();
      expect((await pages('/v1/agents?status=all', RELAY)).map(names)).toEqual([
        planted.slice(0, 1_000),
        planted.slice(1_000),
      ]);
      const other = await Site.make(site.stage);
      const odd = ['a b', 'a&b', 'a+b', 'a,', 'grün'];
      for (const name of odd) await other.api('POST', '/v1/agents', { name });
      site = other;
      expect((await pages('/v1/agents?limit=1')).flatMap(names)).toEqual(odd);
    });

    it('pages of large agents end at about 4 MiB, and leave none out', async () => {
      const planted = names(await plantAgents(site, 300)).sort();
      const large = "UPDATE agents SET metadata = json_object('a', hex(zeroblob(8000))) WHERE workspace_id = ?";
      await site.rows(large, site.workspace);
      const all = await pages('/v1/agents?status=all', RELAY);
      expect(all.flatMap(names)).toEqual(planted);
      expect(all.map((page) => Math.round(JSON.stringify(page).length / 2 ** 20))).toEqual([4, 1]);
    });

    it.each(['/v1/agents', '/v1/nodes'])('%s needs the workspace’s key, and names a wrong parameter', async (path) => {
      for (const token of [site.token, (await create('ann')).token])
        expect((await site.api('GET', path, undefined, as(token))).status).toBe(403);
      for (const query of ['limit=0', 'limit=1001', 'limit=x', 'cursor=ann', 'status=down', 'page=2'])
        expect(await site.api('GET', `${path}?${query}`)).toMatchObject({
          status: 400,
          error: { message: expect.stringContaining(query.split('=')[0]) },
        });
    });
  });

  it('messages sent with the third-party Relaycast SDK arrive once, even if repeated with the same idempotency key', async () => {
    const peer = await site.bound();
    await site.agent(peer, 'bob');
    const relay = new RelayCast({ apiKey: site.key, baseUrl: site.stage.url });
    const { token, createdAt } = await relay.agents.register({ name: 'ann' });
    expect(new Date(createdAt).toISOString()).toBe(createdAt);
    const ann = relay.as(token);
    await ann.channels.create({ name: 'plan', topic: 'what is next' });
    expect(await ann.channels.list()).toMatchObject([{ name: 'general' }, { name: 'plan', topic: 'what is next' }]);
    const [first, again] = await Promise.all([1, 2].map(() => ann.dm('bob', 'psst', { idempotencyKey: 'k' })));
    expect(again?.message).toEqual({ ...first?.message, text: 'psst' });
    expect(await ann.send('#general', 'hello', { idempotencyKey: 'k' })).toMatchObject({
      agentName: 'ann',
      text: 'hello',
    });
    await peer.delivered('bob', [1, 2]);
    expect(peer.deliveries.map(({ payload }) => payload)).toEqual([
      { type: 'message', data: { to: 'bob', from: 'ann', text: 'psst' } },
      { type: 'message', data: { channel: 'general', from: 'ann', text: 'hello' } },
    ]);
  });

  it('a provider that registers as the third-party "relay-broker" gets posts converted to that product’s payload format', async () => {
    const native = await site.bound();
    const id = await site.agent(native, 'bob');
    await site.post('before');
    const relay = await site.open();
    await relay.ask({ ...site.registerFrame(), version: 'relay-broker/12.4.1' });
    await site.inventory(relay, [{ id, name: 'bob' }]);
    await relay.delivered('bob', [1]);
    await site.stage.hibernate(site.at);
    await site.api('POST', '/v1/dm', { to: 'bob', from: 'ops', text: 'after' });
    await relay.delivered('bob', [2]);
    expect(relay.deliveries.map(({ payload }) => payload)).toMatchObject([
      { type: 'message.created', data: { agent_name: 'workspace', channel_name: 'general', text: 'before' } },
      { type: 'dm.received', data: { agent_name: 'ops', text: 'after' } },
    ]);
    const deregister = { type: 'agent.deregister', agent_id: id };
    expect([await relay.ask(deregister), await relay.ask(deregister)]).toMatchObject([{ ok: true }, { ok: true }]);
    expect(await (await site.bound()).ask(deregister)).toMatchObject({ code: 'agent_not_found' });
  });

  it('a late request to remove a hosted agent does not remove a newer agent with the same name', async () => {
    const late = { name: 'ann', expected_token_hash: await hashToken(String((await create('ann')).token)) };
    const release = (body: object, headers = {}) => site.api('POST', '/v1/agents/release', body, headers);
    await release(late);
    expect((await release({ name: 'ann' })).status).toBe(404);
    expect((await release({ name: 'ann' }, RELAY)).data.status).toBe('completed');
    const { id } = await create('ann');
    expect((await release(late)).data.status).toBe('completed');
    expect((await site.api('GET', '/v1/agents/ann')).data.id).toBe(id);
  });

  it.each(['takeover', 'rotate-token'])(
    'POST /v1/agents/NAME/%s needs the workspace key, and replaces the agent’s token while keeping its id',
    async (verb) => {
      const { id, token } = await create('ann');
      const body = verb === 'takeover' ? { expected_agent_id: id } : {};
      expect((await site.api('POST', `/v1/agents/ann/${verb}`, body, as(token))).status).toBe(403);
      const { data } = await site.api('POST', `/v1/agents/ann/${verb}`, body);
      expect((await site.api('GET', '/v1/agent', undefined, as(token))).status).toBe(401);
      expect((await site.api('GET', '/v1/agent', undefined, as(data.token))).data.id).toBe(id);
    },
  );

  it('the hosted API refuses bad input, names the field, and writes nothing', async () => {
    await create('ann');
    const before = await site.dump();
    for (const [method, path, body, status, field] of [
      ['POST', 'dm', { text: 'x' }, 400, 'to'],
      ['POST', 'dm', { to: 'nobody', text: 'x' }, 404, 'to'],
      ['POST', 'dm', { to: 'ann', text: 1 }, 400, 'text'],
      ['POST', 'dm', { to: 'ann', text: 'x', attachments: ['f'] }, 400, 'attachments'],
      ['POST', 'dm', Buffer.from('{"to": "ann", "text": "café"}', 'latin1'), 400, 'not text in UTF-8'],
      ['POST', 'channels', { name: 'c', topic: 1 }, 400, 'topic'],
      ['PATCH', 'agents/ann', { status: 'asleep' }, 400, 'status'],
      ['POST', 'agents/ann/takeover', {}, 400, 'expected_agent_id'],
      ['POST', 'agents/ann/takeover', { expected_agent_id: 'other' }, 409, 'expected_agent_id'],
      ['POST', 'agents/release', { name: 'ann', expected_token_hash: 'x' }, 400, 'expected_token_hash'],
      ['POST', 'agents/release', { name: 'ann', expected_token_hash: '0'.repeat(64) }, 409, 'expected_token_hash'],
      ['POST', `nodes/${site.node}/agents`, { agent_name: 'ann', priority: 'high' }, 400, 'priority'],
    ] as const)
      expect(await site.api(method, `/v1/${path}`, body, RELAY)).toMatchObject({
        status,
        error: { message: expect.stringContaining(field) },
      });
    expect((await site.api('GET', '/health')).status).toBe(200);
    expect(await site.dump()).toBe(before);
  });

  it('a HEAD is answered as a GET is, with the same check of the token and without a body', async () => {
    const head = async (path, headers = {}) => {
      const response = await fetch(`${site.stage.url}${path}`, { method: 'HEAD', headers });
      return [response.status, await response.text()];
    };
    expect(await head('/health?x=1')).toEqual([200, '']);
    expect(await head('/v1/workspace', as(site.key))).toEqual([200, '']);
    expect(await head('/v1/workspace')).toEqual([401, '']);
    expect(await head('/v1/dm', as(site.key))).toEqual([405, '']);
  });

  it('an agent added to a node is assigned to the provider named "default" only if the node has no other provider', async () => {
    for (const name of ['ann', 'bob', 'cy']) await create(name);
    const peer = await site.open();
    expect(await peer.ask({ ...site.oldRegisterFrame(), node_id: 'other' })).toMatchObject({ ok: false });
    expect((await bind('ann')).provider).toBe('broker');
    await peer.ask(site.oldRegisterFrame());
    expect((await bind('bob')).provider).toBe('default');
    await site.post('one');
    await peer.delivered('bob', [1]);
    await site.bound({ provider: 'named' });
    expect((await bind('cy')).provider).toBe('named');
  });

  it('one agent’s large unacknowledged posts do not block the delivery of another agent’s backlog', async () => {
    const agents = [];
    for (const name of ['ann', 'bob']) {
      agents.push({ name, id: String((await create(name)).id) });
      await bind(name);
    }
    for (const text of '一二三') await site.api('POST', '/v1/dm', { to: 'ann', text: text.repeat(20_000) });
    for (const text of 'abc') await site.api('POST', '/v1/dm', { to: 'bob', text: text.repeat(21_000) });
    const peer = await site.bound();
    await site.inventory(peer, agents);
    await peer.delivered('bob', [1, 2, 3]);
    peer.acks = true;
    peer.send({ type: 'delivery.ack', agent: 'ann', up_to_seq: 1 });
    await peer.delivered('ann', [3]);
    expect([peer.seqs('ann'), peer.seqs('bob')]).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ]);
  });

  it.each([1000, 1001, 4321])(
    'the hosted server echoes a provider’s WebSocket close code %i while another provider is still connected',
    async (code) => {
      await site.bound({ provider: 'other' });
      const peer = await site.bound();
      peer.close(code);
      expect((await peer.gone()).code).toBe(code);
    },
  );

  it.each([' leading', 'trailing ', '节点 a+b&c=%20#'])(
    'a hosted node with the unusual id "%s" registers and gets posts',
    async (id) => {
      const node = { node_id: id, name: 'odd', kind: 'ws', role: 'broker', version: '1' };
      const peer = await Peer.open(site.stage.url, String((await site.api('POST', '/v1/nodes', node)).data.token));
      expect(await peer.ask({ ...site.registerFrame(), node_id: id })).toMatchObject({ data: { id } });
      await site.agent(peer, 'ann');
      await site.post('one');
      await peer.delivered('ann', [1]);
      peer.cut();
    },
  );
});
