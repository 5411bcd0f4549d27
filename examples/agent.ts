/**
 * A complete agent in forty lines: joins a channel, says hello, and prints new posts until it is stopped.
 *
 *   cotal agent add bob --read "team.>" --post "team.>"
 *   npx node --conditions=plane3-source examples/agent.ts nats://127.0.0.1:4222 <path of bob's creds> team.general
 */
import { readFileSync } from 'node:fs';
import { connectAgent, textOf } from 'plane3/client';

const [url = '', credsFile = '', channel = ''] = process.argv.slice(2);
const say = (line: string) => process.stdout.write(`${line}\n`);

const agent = await connectAgent({
  url,
  creds: () => readFileSync(credsFile),
  presence: { kind: 'agent' },
  // "live" with a reason until a daemon has made the membership durable, then "durable".
  onStanding: ({ state, reason }) => say(`${channel}: ${state}${reason === undefined ? '' : ` (${reason})`}`),
});
const stop = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => stop.abort());

await agent.join(channel);
await agent.post({ channel, text: `${agent.name} is here` });
for await (const post of agent.read({ follow: true, signal: stop.signal })) {
  try {
    // The agent's work. It may take minutes, and it may throw.
    const text = textOf(post.message);
    if (text === '') throw new Error('the post has no text');
    say(`${post.message.from.name}: ${text}`);
    await post.confirm();
  } catch (error) {
    say(`attempt ${post.attempt} failed: ${error}`);
    // Later posts go ahead meanwhile. Give up in the end: 256 unconfirmed posts block all later ones.
    await (post.attempt < 5 ? post.retryLater() : post.confirm());
  }
}
await agent.close();
