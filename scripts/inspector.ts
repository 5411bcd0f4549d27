/**
 * `npm run generate -- inspector` takes `docs/inspector.png`: the overview of a temporary mesh after a minute of posts, with
 * members that keep up, one that is slow and two that are away. It needs Chromium.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { type Agent, connectAgent } from '../src/client/client.ts';
import { addAgent, openWorkstation } from '../src/manager/embed.ts';
import { joinDurably } from '../test/support/agents.ts';
import { openChromium } from '../test/support/chromium.ts';
import { Workstation } from '../test/support/workstation.ts';

const PLOT_MS = 62_000;
/** `busyMs`: how long the member works on a post. Without it, the member is away. */
const MEMBERS: Readonly<Record<string, { channels: string[]; busyMs?: number }>> = {
  researcher: { channels: ['team.plan', 'team.review'] },
  pager: { channels: ['ops.alerts'] },
  reviewer: { channels: ['team.review'], busyMs: 2_500 },
  builder: { channels: ['team.build'], busyMs: 0 },
  coder: { channels: ['team.build', 'team.plan'], busyMs: 0 },
  deployer: { channels: ['ops.alerts', 'team.build'], busyMs: 0 },
  planner: { channels: ['team.plan'], busyMs: 0 },
  tester: { channels: ['team.build'], busyMs: 0 },
};
const CHANNELS = [...Array(7).fill('team.build'), 'team.plan', 'team.plan', 'team.review', 'team.review', 'ops.alerts'];

async function work(agent: Agent, busyMs: number): Promise<void> {
  for await (const post of agent.read({ follow: true })) {
    await pause(busyMs);
    await post.confirm();
  }
}

const workspace = new Workstation({}, { scaled: false });
const closing: { close(): Promise<unknown> }[] = [];
try {
  const up = await workspace.run(['up', '--detach', '--port', 0, '--inspect', '--json']);
  const { url } = up.json<{ broker: { url: string } }>().broker;
  const station = await openWorkstation({ root: workspace.root, space: 'main', url });
  const browser = await openChromium();
  closing.push(station, browser);
  const connect = async (name: string) => {
    const { creds } = await addAgent(station, { name, read: ['>'], post: ['>'] });
    const agent = await connectAgent({ url, creds });
    closing.push(agent);
    return agent;
  };
  for (const [name, { channels, busyMs }] of Object.entries(MEMBERS)) {
    const agent = await connect(name);
    for (const channel of channels) await joinDurably(agent, channel);
    if (busyMs === undefined) await agent.close();
    else void work(agent, busyMs).catch(() => {});
  }
  const sender = await connect('sender');
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  await page.goto((await workspace.run(['inspect', '--no-open', '--json'])).json<{ url: string }>().url);
  for (let n = 0, end = Date.now() + PLOT_MS; Date.now() < end; n++) {
    await sender.post({ channel: CHANNELS[n % CHANNELS.length], text: `post ${n}` });
    await pause(70 + 40 * Math.sin(n / 40));
  }
  await page.screenshot({ path: 'docs/inspector.png' });
} finally {
  await Promise.allSettled(closing.map((each) => each.close()));
  await workspace.dispose();
}
process.stdout.write('docs/inspector.png written\n');
