/** What an outage leaves behind, and the ways out of it, on both servers. */
import { describe, expect, it } from 'vitest';
import { roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import { Linked } from './support/linked.ts';
import { CURSOR, Peer } from './support/peer.ts';
import { Site } from './support/site.ts';
import { siteEach } from './support/site-each.ts';
import { openWorkerd } from './support/workerd-stage.ts';

const RELAY = { 'x-relaycast-origin-client': 'test' };
const as = (token: unknown) => ({ authorization: `Bearer ${token}` });
const bounds = { ...roomy, HOSTED_RETRY_MS: '200' };
const texts = (peer: Peer): string[] =>
  peer.deliveries.map(({ payload }) => (payload as { data: { text: string } }).data.text);

describe.each([
  ['Node.js', openInProcess],
  ['workerd', openWorkerd],
])('on %s', (_, open) => {
  let site: Site;
  siteEach(
    () => open({ bounds }),
    (given) => {
      site = given;
    },
  );

  it.each(['1.0.0', 'relay-broker/12.4.1'])('half a surrogate pair reaches a peer %s as U+FFFD', async (version) => {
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
  });

  describe('the release of an agent whose provider cannot hear it', () => {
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

    it('reaches the next connection while the name is free', async () => {
      const id = await releasedUnheard();
      const next = await site.bound({ capabilities });
      expect(await next.heard(({ type }) => type === 'action.invoke', 'the release')).toMatchObject({ agent_id: id });
    });

    it('is cancelled once another agent has the name', async () => {
      await releasedUnheard();
      await site.api('POST', '/v1/agents', { name: 'w' });
      const next = await site.bound({ capabilities });
      await site.inventory(next, []);
      expect(next.frames.map(({ type }) => type)).toEqual(['reply', 'reply']);
      expect(await invocations()).toEqual([{ status: 'cancelled' }]);
    });
  });

  it('the workspace key replaces the token of a node, which ends the old one and its sockets', async () => {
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

  it('the workspace key removes a node, and a link without its token gets the waiting posts', async (test) => {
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
});
