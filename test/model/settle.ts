/** The only wait for deliveries: afterwards every running agent has got all that it is owed, and nothing is pending. */
import type { Agent } from '../../src/client/client.ts';
import type { Mesh } from './mesh.ts';
import { CHANNELS, type Channel, type Model, NAMES, type Name, SMALL } from './model.ts';
import { client } from './product.ts';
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
  // A mark that waited for a stopped agent would use up the allowance of its sender.
  const mentions = [...mesh.running.keys()];
  await mesh.as('sync', (sender) => sender.post({ channel: SYNC, text: mark, mentions }));
  await Promise.all([mesh.questions.settle(), ...mentions.map((name) => settleAgent(model, mesh, name, mark))]);
  if (mentions.length > 0) for (const post of model.history) post.isFannedOut = true;
  await checkHistory(model, mesh);
  for (const channel of CHANNELS) await checkMembers(model, mesh, channel);
}

/** `cotal members` lists those as members that get the posts. */
async function checkMembers(model: Model, mesh: Mesh, channel: Channel): Promise<void> {
  const { durable } = (await mesh.ws.run(['members', channel, '--json'])).json<{ durable: string[] }>();
  for (const name of NAMES) {
    const { member, read } = model.agents[name];
    const expected = read.includes(channel) ? member[channel] : 'no';
    const said = durable.includes(`local.${name}`) ? 'yes' : 'no';
    if (expected !== 'maybe' && said !== expected)
      throw new Error(`is ${name} listed as a member of ${channel}: ${said}`);
  }
}

/** The history has every post that no limit and no purge names. */
async function checkHistory(model: Model, mesh: Mesh): Promise<void> {
  const { state } = await mesh.atBroker(({ streams }) => streams.info('CHAT_main', { subjects_filter: '>' }));
  const left = { ...state.subjects };
  const since = model.limits.has('retain') ? Date.now() - SMALL.retainMs : 0;
  for (const { text, channel, sender } of model.history.filter(({ at }) => at > since).reverse()) {
    const subject = `cotal.main.chat.local.${sender}.${channel}`;
    if (!(left[subject]-- > 0)) throw new Error(`the history has lost ${text}`);
  }
}

/** The keys of the agent's parked posts, by their texts. @throws if one is missing. */
export async function parkedKeys(model: Model, name: Name, agent: Agent): Promise<Map<string, number>> {
  const expected = model.agents[name].texts('parked');
  const keys = new Map<string, number>();
  for (let page = { items: [], after: 0, more: expected.length > 0 }; page.more;) {
    page = await agent.parked({ after: page.after });
    for (const { key, msg } of page.items) keys.set(client.textOf(msg).trimEnd(), key);
  }
  const lost = expected.filter((text) => !keys.has(text));
  if (lost.length > 0) throw new Error(`${name} has parked ${lost.join(', ')}, which its list lacks`);
  return new Map(expected.map((text) => [text, keys.get(text)]));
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
      const owed = [...expected.texts('owed'), ...(mesh.running.get(name)?.seen.includes(mark) ? [] : [mark])];
      if (owed.length > 0) return `${name} never got ${owed.join(', ')}`;
      const { pending } = await agent.pendingCount();
      return pending === 0 ? undefined : `${pending} posts stay pending for ${name}`;
    });
  await (expected.isSteady ? drain() : mesh.withShortAckWait(agent, drain));
  await parkedKeys(model, name, agent);
  expected.isSteady = true;
  expected.pending = [];
  expected.change(['confirmed'], 'closed');
  expected.change(['allowed'], 'barred', ({ channel }) => !expected.read.includes(channel));
}
