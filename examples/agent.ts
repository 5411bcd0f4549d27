/**
 * A complete agent: joins a channel, says hello, and prints new posts until it is stopped.
 *
 *   cotal agent add bob --read "team.>" --post "team.>"
 *   node --conditions=plane3-source examples/agent.ts nats://127.0.0.1:4222 <path of bob's creds> team.general
 */
import { readFileSync } from 'node:fs';
import { connectAgent, ParkNowError, textOf } from 'plane3/client';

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
await agent.work(
  // The agent's work. It may take minutes, and it may throw. A text that it returns is posted as the reply.
  ({ message }) => {
    const text = textOf(message);
    if (text === '') throw new ParkNowError('the post has no text');
    say(`${message.from.id}: ${text}`);
  },
  { signal: stop.signal, drainMs: 10_000 },
);
await agent.close();
