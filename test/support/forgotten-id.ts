/** Stores a post as it is stored once the broker has forgotten its id, which takes two hours. */
import { readFileSync } from 'node:fs';
import { connect, credsAuthenticator } from '@nats-io/transport-node';
import { agentCredsPath } from '../../src/services/local/keys/mint.ts';

/** Repeats the agent's newest post on the channel with another text. Without `Nats-Msg-Id`, the broker cannot tell the repeat. */
export async function postAgain(mesh, agent, channel: string, text: string) {
  const { msg } = (await agent.history(channel, { from: agent.name })).items.at(-1);
  const file = agentCredsPath({ root: mesh.ws.root, space: 'main' }, agent.principal);
  const authenticator = credsAuthenticator(readFileSync(file));
  const stock = await connect({ servers: mesh.url, authenticator, inboxPrefix: `_INBOX_${authenticator().nkey}` });
  const post = JSON.stringify({ ...msg, ts: msg.ts + 1, parts: [{ kind: 'text', text }] });
  await stock
    .request(`cotal.main.chat.${agent.principal}.${channel}`, post, { timeout: 30_000 })
    .finally(() => stock.close());
}
