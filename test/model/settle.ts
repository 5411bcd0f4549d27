/** The only wait for deliveries: afterwards every running agent has got all that it is owed, and nothing is pending. */
import type { Agent } from '../../src/client/client.ts';
import type { Mesh } from './mesh.ts';
import { type Model, NAMES, type Name } from './model.ts';
import { SYNC } from './running-agent.ts';

/** Waits until the client says that it follows the channel. */
export function untilJoined(mesh: Mesh, agent: Agent, channel: string, how: 'durable' | 'live'): Promise<void> {
  return mesh.until(() => {
    const standing = agent.standings().find((each) => each.channel === channel);
    if (standing?.state === 'durable' || standing?.state === how) return undefined;
    return `${agent.name} is not ${how} on ${channel}: ${JSON.stringify(standing)}`;
  });
}

let rounds = 0;

export async function settle(model: Model, mesh: Mesh): Promise<void> {
  if (model.stopped.has('delivery')) {
    await mesh.up();
    model.stopped.clear();
  }
  const mark = `settled ${++rounds}`;
  await mesh.as('sender', (sender) => sender.post({ channel: SYNC, text: mark, mentions: NAMES }));
  await Promise.all([...mesh.running.keys()].map((name) => settleAgent(model, mesh, name, mark)));
}

async function settleAgent(model: Model, mesh: Mesh, name: Name, mark: string): Promise<void> {
  const [expected, agent] = [model.agents[name], mesh.agent(name)];
  for (const channel of expected.read.filter((each) => expected.process?.joined.has(each))) {
    const how = model.classOf(channel);
    if (how === 'durable') {
      await mesh.until(async () => {
        const isMember = (await agent.memberships()).some((row) => row.channel === channel && row.state === 'active');
        return isMember ? undefined : `${name} has joined ${channel} and is no member`;
      });
      expected.member[channel] = 'yes';
    } else await mesh.until(() => agent.pendingCount().then(() => undefined));
    await untilJoined(mesh, agent, channel, how);
  }
  const drain = (): Promise<void> =>
    mesh.until(async () => {
      const owed = [...expected.owed(), ...(mesh.running.get(name)?.seen.includes(mark) ? [] : [mark])];
      if (owed.length > 0) return `${name} never got ${owed.join(', ')}`;
      const { pending } = await agent.pendingCount();
      return pending === 0 ? undefined : `${pending} posts stay pending for ${name}`;
    });
  await (expected.isSteady ? drain() : mesh.withShortAckWait(name, drain));
  expected.isSteady = true;
  expected.change(['confirmed'], 'closed');
  expected.change(['allowed'], 'barred', ({ channel }) => !expected.read.includes(channel));
}
