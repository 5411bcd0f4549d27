/** What an outage leaves behind, and the ways out of it, on both servers. */
import { RelayCast } from '@relaycast/sdk';
import { describe, expect, it } from 'vitest';
import { until } from '../support/until.ts';
import { roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import { Linked } from './support/linked.ts';
import { CURSOR, Peer } from './support/peer.ts';
import { plantRows, upTo } from './support/rows.ts';
import { Site } from './support/site.ts';
import { siteEach } from './support/site-each.ts';
import { openWorkerd } from './support/workerd-stage.ts';

const RELAY = { 'x-relaycast-origin-client': 'test' };
const as = (token: unknown) => ({ authorization: `Bearer ${token}` });
const bounds = { ...roomy, HOSTED_RETRY_MS: '200', HOSTED_STUCK_MS: '1' };
const texts = (peer: Peer): string[] =>
  peer.deliveries.map(({ payload }) => (payload as { data: { text: string } }).data.text);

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

  it.each(['1.0.0', 'relay-broker/12.4.1'])(
    'a lone UTF-16 surrogate in a post is delivered as U+FFFD to a provider of version %s',
    async (version) => {
      const half = 'build passed 🎉'.slice(0, 14);
      const whole = 'a backslash, \\ud83c, and 🎉 stay';
      const id = await site.agent(await site.bound(), 'ann');
      for (const text of [half, whole]) await site.post(text);
      const peer = await site.open();
      await peer.ask({ ...site.registerFrame(), version });
      await site.inventory(peer, [{ id, name: 'ann' }]);
      await peer.delivered('ann', [2]);
      const posted = await site.api('POST', '/v1/dm', { to: 'ann', text: '\\\udf89' }, RELAY);
      await peer.delivered('ann', [3]);
      expect(texts(peer)).toEqual(['build passed \ufffd', whole, '\\\ufffd']);
      expect(posted.data.message).toMatchObject({ text: '\\\ufffd' });
      const refusal = await peer.ask({ type: 'agent.register', name: 'bob', [half]: 1 });
      expect(refusal.message).toContain('build passed \ufffd');
    },
  );

  describe('an agent is removed while its provider is unreachable', () => {
    const capabilities = [{ name: CURSOR }, { name: 'release' }];
    const invocations = () => site.rows('SELECT status FROM action_invocations WHERE node_id = ?', site.node);

    async function releasedUnheard(): Promise<string> {
      const { peer, proxy } = await site.openThroughProxy();
      await peer.ask(site.registerFrame({ capabilities }));
      const id = await site.agent(peer, 'w');
      proxy.hold('toBroker', 'toClient');
      await site.api('POST', '/v1/agents/release', { name: 'w' });
      return id;
    }

    it('the order to stop the agent is sent when the provider reconnects', async () => {
      const id = await releasedUnheard();
      const next = await site.bound({ capabilities });
      expect(await next.heard(({ type }) => type === 'action.invoke', 'the release')).toMatchObject({ agent_id: id });
    });

    it('the undelivered order to stop the agent is cancelled once a new agent has its name', async () => {
      await releasedUnheard();
      await site.api('POST', '/v1/agents', { name: 'w' });
      const next = await site.bound({ capabilities });
      await site.inventory(next, []);
      expect(next.frames.map(({ type }) => type)).toEqual(['reply', 'reply']);
      expect(await invocations()).toEqual([{ status: 'cancelled' }]);
    });
  });

  it('rotating a node’s token needs the workspace key, invalidates the old token and closes its sockets', async () => {
    const old = await site.bound();
    const id = await site.agent(old, 'ann');
    await site.post('waits');
    const path = `/v1/nodes/${site.node}/rotate-token`;
    expect((await site.api('POST', path, {}, as(site.token))).status).toBe(403);
    expect((await (await Site.make(site.stage)).api('POST', path)).status).toBe(404);
    const { data } = await site.api('POST', path);
    expect(await old.gone()).toEqual({ code: 4003, reason: 'revoked' });
    await expect(site.open()).rejects.toThrow('refused: 401');
    const next = await Peer.open(site.stage.url, String(data.token));
    await next.ask(site.registerFrame());
    await site.inventory(next, [{ id, name: 'ann' }]);
    await next.delivered('ann', [1]);
    next.cut();
  });

  it('a socket that is just connecting when its token is rotated does not stay open', async () => {
    const { workspace, node } = site;
    await site.stage.rotateWhileConnecting({ workspace, node });
    const end = await site.open().then(
      (peer) => peer.gone(),
      (error) => error.message,
    );
    // The Worker checks again before it answers the upgrade.
    expect(end).toEqual(site.stage.kind === 'workerd' ? 'refused: 401' : { code: 4003, reason: 'revoked' });
  });

  it('the waiting posts of a deleted node’s agent are delivered once a provider creates the node again', async (test) => {
    const old = await site.bound({ capabilities: [{ name: CURSOR }, { name: 'release' }] });
    for (const name of ['ann', 'gone']) await site.agent(old, name);
    await site.post('before');
    await site.api('POST', '/v1/agents/release', { name: 'gone' });
    const path = `/v1/nodes/${site.node}`;
    expect((await site.api('DELETE', path, undefined, as(site.token))).status).toBe(403);
    expect((await site.api('DELETE', path)).data).toEqual({ id: site.node, name: site.node });
    expect([(await old.gone()).code, (await site.api('DELETE', path)).status]).toEqual([4003, 404]);
    await site.post('after');
    const store = { read: () => undefined, write: async ({ token }: { token: string }) => token };
    const token = { kind: 'made', workspaceKey: site.key, store } as const;
    const link = new Linked({ url: site.stage.url, node: site.node, token, agents: ['ann'] });
    test.onTestFinished(() => link.leave());
    await site.caughtUp();
    expect(link.seqs('ann')).toEqual([1, 2]);
  });

  it('a hosted agent that leaves a channel still gets its earlier posts, but no later ones', async () => {
    const id = await site.agent(await site.bound(), 'ann');
    const peer = await site.bound();
    await site.post('before');
    for (const time of ['first', 'second'])
      expect((await site.api('POST', '/v1/channels/general/leave', { agent_name: 'ann' })).status, time).toBe(200);
    expect((await site.api('POST', '/v1/channels/none/leave', { agent_name: 'ann' })).status).toBe(404);
    expect(await site.post('after')).toEqual([]);
    await site.api('POST', '/v1/dm', { to: 'ann', text: 'last' });
    await site.inventory(peer, [{ id, name: 'ann' }]);
    await peer.delivered('ann', [2]);
    expect(texts(peer)).toEqual(['before', 'last']);
  });

  it('an agent that left a channel before it first connected gets its direct messages, but none of that channel’s posts', async (test) => {
    const relay = new RelayCast({ apiKey: site.key, baseUrl: site.stage.url });
    const { token } = await relay.agents.register({ name: 'ann' });
    const post = (text: string) => site.api('POST', '/v1/channels/general/messages', { text, idempotency_key: text });
    for (const text of ['one', 'two']) {
      await site.api('POST', '/v1/dm', { to: 'ann', text });
      await post(text);
    }
    await relay.as(token).channels.leave('general');
    await relay.as(token).channels.leave('general');
    expect((await post('one')).data.recipients).toMatchObject([{ state: 'dead_lettered', reason: 'left' }]);
    await site.api('POST', '/v1/dm', { to: 'ann', text: 'three' });
    const link = new Linked({ url: site.stage.url, node: site.node, token: site.token, agents: ['ann'] });
    test.onTestFinished(() => link.leave());
    await site.caughtUp();
    expect(link.deliveries.map(({ seq, payload }) => [seq, payload.data])).toEqual(
      ['one', 'two', 'three'].map((text, index) => [5 + index, { to: 'ann', from: 'workspace', text }]),
    );
  });

  it('an agent profile set with the Relaycast SDK keeps its other fields when one of them is updated or cleared', async () => {
    const { agents } = new RelayCast({ apiKey: site.key, baseUrl: site.stage.url });
    const profile = { persona: 'reviews "tests"', skills: [{ name: 'review' }], capabilities: { files: true } };
    await agents.register({ name: 'ann', ...profile });
    expect(await agents.update('ann', { metadata: { a: 1 } })).toMatchObject(profile);
    await agents.update('ann', { persona: null });
    expect(await agents.get('ann')).toMatchObject({ ...profile, persona: null });
    await expect(agents.register({ name: 'bob', persona: 'x'.repeat(20_000) })).rejects.toThrow('persona');
  });

  it('the hosted API refuses an agent profile that is nested more than 100 levels deep', async () => {
    const nested = (depth: number): object => (depth === 1 ? {} : { a: nested(depth - 1) });
    for (const profile of [{ capabilities: nested(1_200) }, { skills: [nested(1_200)] }]) {
      const { error } = await site.api('POST', '/v1/agents', { name: 'ann', ...profile });
      expect(error).toMatchObject({ message: `${Object.keys(profile)}: must be nested at most 100 deep` });
    }
    await site.api('POST', '/v1/agents', { name: 'ann', capabilities: nested(100) });
    expect((await site.api('PATCH', '/v1/agents/ann', { status: 'offline' })).status).toBe(200);
  });

  describe('an agent that does not acknowledge a post', () => {
    const ann = async () => (await site.api('GET', '/v1/agents/ann')).data;
    const skip = (body: object, headers = {}) => site.api('POST', '/v1/agents/ann/skip', body, headers);
    const logged = (event: string, id: unknown): string[] =>
      site.stage
        .logs()
        .split('\n')
        .filter((line) => line.includes(event) && line.includes(String(id)));

    it('the agent’s status reports that post as stuck until an operator skips it', async (test) => {
      const link = new Linked({ url: site.stage.url, ...site.at, token: site.token, agents: ['ann'], confirms: false });
      test.onTestFinished(() => link.leave());
      await link.certified('ann');
      for (const text of ['never confirmed', 'two', 'three']) await site.post(text);
      await link.surfaced('ann', [3]);
      for (const delivery of link.deliveries.slice(1)) delivery.confirm();
      expect(await until(async () => (await ann()).stuck, ann)).toEqual({ seq: 1, since: expect.any(Number) });
      await site.stage.hibernate(site.at);
      const { data } = await skip({ seq: 1, actor: 'ops', reason: 'it crashes ann' });
      await site.caughtUp();
      expect(await ann()).not.toHaveProperty('stuck');
      expect(await site.statuses(String(data.agent_id))).toEqual(['dead_lettered', 'acked', 'acked']);
      expect(await site.rows('SELECT type, detail FROM workspace_events WHERE id = ?', String(data.audit_id))).toEqual([
        { type: 'delivery.skipped', detail: '{"seq":1,"through":1,"actor":"ops","reason":"it crashes ann"}' },
      ]);
      await until(() => logged('delivery.skipped', data.audit_id).length === 1, site.stage.logs);
      expect(logged('cursor.stuck', data.agent_id).filter((line) => /seq\W+1,/.test(line))).toHaveLength(1);
    });

    it('a post that is never sent, because the connected provider does not list the agent, is reported as stuck', async () => {
      const id = await site.agent(await site.bound(), 'ann');
      const peer = await site.bound();
      await site.post('never sent');
      expect(await until(async () => (await ann()).stuck, ann)).toEqual({ seq: 1, since: expect.any(Number) });
      expect(await site.statuses(id)).toEqual(['queued']);
      expect(await until(() => logged('cursor.stuck', id)[0], site.stage.logs)).toContain('has not listed the agent');
      // Once it is listed, it is stuck for another reason.
      await site.inventory(peer, [{ id, name: 'ann' }]);
      expect(await until(() => logged('cursor.stuck', id)[1], site.stage.logs)).toContain('check the agent');
      peer.send({ type: 'delivery.ack', agent: 'ann', up_to_seq: 1 });
      await site.caughtUp();
      expect(await ann()).not.toHaveProperty('stuck');
    });

    it('the post is reported as stuck although the clock was set back since the agent became ready', async () => {
      const peer = await site.bound();
      const id = await site.agent(peer, 'ann');
      await site.rows('UPDATE agents SET last_seen_at = unixepoch() + 3600 WHERE id = ?', id);
      await site.post('never confirmed');
      const { seq, since } = await until(async () => (await ann()).stuck, ann);
      expect(seq).toBe(1);
      expect(since * 1000).toBeLessThanOrEqual(Date.now());
    });

    it('an operator’s request to skip posts is refused if it does not start at the oldest unacknowledged post', async () => {
      const peer = await site.bound();
      const id = await site.agent(peer, 'ann');
      await plantRows(site, id, 600);
      await site.marked(id, [...Array(500).fill('delivered'), ...Array(100).fill('queued')]);
      expect((await skip({ seq: 1 }, as(site.token))).status).toBe(403);
      for (const [body, message] of [
        [{ seq: 2 }, 'seq: the delivery after the cursor is 1'],
        [{ seq: 2, through: 1 }, 'through: must not be below seq'],
        [{ seq: 1, through: 501 }, 'through: has not been sent yet, and the agent is online'],
        [{ seq: 1, through: 601 }, 'through: the last delivery is 600'],
      ] as const)
        expect((await skip(body)).error).toMatchObject({ message });
      expect([await site.cursor(id), (await site.statuses(id))[0]]).toEqual([0, 'delivered']);
      expect([(await skip({ seq: 1, through: 500 })).status, (await skip({ seq: 1 })).status]).toEqual([200, 409]);
      await peer.delivered('ann', [600]);
      expect(peer.seqs('ann')).toEqual(upTo(600));
    });
  });
});
