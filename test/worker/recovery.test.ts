/** What an outage leaves behind, and the ways out of it, on both servers. */
import { describe, expect, it } from 'vitest';
import { roomy } from './support/bounds.ts';
import { openInProcess } from './support/in-process-stage.ts';
import { CURSOR, type Peer } from './support/peer.ts';
import type { Site } from './support/site.ts';
import { siteEach } from './support/site-each.ts';
import { openWorkerd } from './support/workerd-stage.ts';

const RELAY = { 'x-relaycast-origin-client': 'test' };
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
});
