/** Stores a post as it is stored once the broker has forgotten its id, which takes two hours. */
import { readFileSync } from 'node:fs';
import { readCreds } from '../../src/services/credential.ts';
import { agentCredsPath } from '../../src/services/local/keys/mint.ts';
import { connectOnce } from '../../src/services/nats/connection/connect.ts';

/** Repeats the agent's newest post on the channel with another text. Without `Nats-Msg-Id`, the broker cannot tell the repeat. */
export async function postAgain(mesh, agent, channel: string, text: string) {
  const { msg } = (await agent.history(channel, { from: agent.name })).items.at(-1);
  const file = agentCredsPath({ root: mesh.ws.root, space: 'main' }, agent.principal);
  const stock = await connectOnce({
    url: mesh.url,
    name: 'test',
    credential: readCreds(readFileSync(file, 'utf8'), file),
  });
  const post = JSON.stringify({ ...msg, ts: msg.ts + 1, parts: [{ kind: 'text', text }] });
  await stock
    .request(`cotal.main.chat.${agent.principal}.${channel}`, post, { timeout: 30_000 })
    .finally(() => stock.close());
}
