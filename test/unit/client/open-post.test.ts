/** Posts on an open mesh, which stores nothing, over a broker that answers when it is told to. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type Agent, connectAgent } from '../../../src/client/client.ts';
import { type ScriptedBroker, scriptedBroker } from '../../support/scripted-broker.ts';
import { until } from '../../support/until.ts';

const CHANNEL = 'team.general';
let broker: ScriptedBroker;
let agent: Agent;
beforeEach(async () => {
  broker = await scriptedBroker();
  agent = await connectAgent({ url: broker.url, open: { space: 'main', name: 'bob' } });
});
afterEach(async () => {
  broker.answers(true);
  await agent.close();
  await broker.close();
});

it('posting fails with post.unanswered when the connection is lost before the broker answers', async () => {
  broker.answers(false);
  const unanswered = expect(agent.post({ channel: CHANNEL, text: 'lost' })).rejects.toMatchObject({
    code: 'post.unanswered',
  });
  await until(
    () => broker.lines.some((line) => line.startsWith('PUB ')),
    () => broker.lines,
  );
  broker.cut();
  await unanswered;
});

it('the client refuses a post that is too large and sends nothing', async () => {
  const text = 'x'.repeat(1_048_576);
  await expect(agent.post({ channel: CHANNEL, text })).rejects.toMatchObject({ code: 'post.refused' });
  expect(broker.lines.some((line) => line.startsWith('PUB '))).toBe(false);
});
