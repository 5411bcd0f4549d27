/**
 * Random lives of a node with two providers, checked against a model: connect, half-open, conflict, register, inventory,
 * ack, post, hibernation, crash. Whatever the order: nothing is delivered before it is ready, what is delivered on a
 * connection begins right above the cursor it was given and goes up by one, an ack counts only for what was sent to its
 * provider, what was acknowledged never comes again, nothing is lost, no gap is left for ever, and nobody is stamped
 * default. A run is repeated by its seed.
 */
import { CURSOR, GUIDANCE, type Heard } from '../support/peer.ts';
import { strayAck } from './model-acks.ts';
import { type Agent, Connection, Life, type Provider, type World } from './model-life.ts';

const STEPS = 30;
/** After a post with one of these reasons, its row stays queued until its agent is declared. */
const UNDECLARED = ['no_provider', 'unbound', 'not_ready'];

/** Small, fast, and the same everywhere: mulberry32. */
export function randomOf(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296;
  };
}

async function perhapsStrayAck(life: Life, connection: Connection | undefined): Promise<void> {
  if (life.random() < life.world.strayShare) await strayAck(life, connection);
}

async function open(life: Life, provider: Provider): Promise<Connection> {
  const connection = new Connection(await life.world.connect(), provider);
  life.all.push(connection);
  return connection;
}

const registerFrame = (node: string, provider: Provider, instance: string) => ({
  type: 'node.register',
  name: node,
  node_id: node,
  provider: { name: provider, instance_id: instance },
  capabilities: provider === 'old' ? [] : [{ name: CURSOR }, { name: GUIDANCE }],
  max_agents: 10,
  tags: [],
  version: '1.0.0',
});

async function register(life: Life, connection: Connection, instance: string): Promise<Heard | undefined> {
  const { provider } = connection;
  for (const agent of provider === 'old' ? life.agentsOf(provider) : []) {
    connection.declare(agent);
    connection.next.set(agent, agent.cursor + 1);
  }
  const answer = await life.ask(connection, registerFrame(life.world.node, provider, instance));
  connection.registration = answer?.type === 'reply' ? 'bound' : 'refused';
  if (connection.registration === 'refused') return answer;
  for (const other of life.all) if (other !== connection && other.provider === provider) other.declared.clear();
  connection.instance = instance;
  connection.peer.beat();
  life.current[provider] = connection;
  return answer;
}

/** Registers on one new connection after the other, and waits as long as each conflict asks. */
async function bound(life: Life, provider: Provider, instance: string): Promise<Connection> {
  for (let tries = 0; tries < 30; tries += 1) {
    const connection = await open(life, provider);
    const answer = await register(life, connection, instance);
    if (answer?.type === 'reply') return connection;
    connection.peer.close();
    if (answer === undefined) continue;
    if (answer.code !== 'provider_instance_conflict') throw new Error(`not registered: ${JSON.stringify(answer)}`);
    await life.world.pause(Number(answer.retry_after_ms));
  }
  throw new Error('thirty conflicts in a row');
}

async function declare(life: Life, connection: Connection, agents: readonly Agent[]): Promise<Heard | undefined> {
  for (const agent of agents) connection.declare(agent);
  const listed = agents.map(({ id, name }) => ({ agent_id: id, name }));
  const answer = await life.ask(connection, { type: 'inventory.sync', agents: listed });
  if (answer?.type === 'reply')
    for (const agent of connection.declared.keys()) if (!agents.includes(agent)) connection.declared.delete(agent);
  return answer;
}

async function connect(life: Life): Promise<string> {
  const connection = await open(life, 'broker');
  await perhapsStrayAck(life, connection);
  const instance = life.oneOf(['i0', 'i1', 'i2']);
  const answer = await register(life, connection, instance);
  await perhapsStrayAck(life, connection);
  if (answer?.type !== 'reply') connection.peer.close();
  return `register ${instance}: ${String(answer?.code ?? answer?.type)}`;
}

/** The ack follows the inventory at once, so it may be handled before the replay's first page. */
async function inventory(life: Life): Promise<string> {
  const { broker } = life.current;
  if (broker?.isUsable !== true) return 'nobody';
  const [answer] = await Promise.all([declare(life, broker, life.agentsOf('broker')), perhapsStrayAck(life, broker)]);
  return `inventory: ${answer?.type}`;
}

async function withdraw(life: Life): Promise<string> {
  const { broker } = life.current;
  if (broker?.isUsable !== true) return 'nobody';
  const kept = life.oneOf(life.agentsOf('broker'));
  const answer = await declare(life, broker, [kept]);
  await strayAck(life, broker);
  return `inventory of ${kept.name} alone: ${answer?.type}`;
}

/** The connection still holds its provider after that, but speaks for nobody. */
async function failRegister(life: Life): Promise<string> {
  const { broker } = life.current;
  if (broker?.isUsable !== true) return 'nobody';
  await life.ask(broker, registerFrame('another', 'broker', 'i0'));
  broker.registration = 'refused';
  await strayAck(life, broker);
  broker.peer.close();
  return 'register for another node';
}

async function post(life: Life): Promise<string> {
  const recipients = await life.world.post('x');
  for (const agent of life.agents) {
    const { seq, reason = '' } = recipients.find((each) => each.agent === agent.name) ?? {};
    if (seq !== agent.posted + 1) throw new Error(`${agent.name} got number ${seq} after ${agent.posted}`);
    agent.posted = seq;
    if (UNDECLARED.includes(reason)) continue;
    for (const connection of life.all) if (connection.declared.has(agent)) connection.declare(agent);
  }
  return `post: ${recipients.map(({ agent, seq, state, reason }) => `${agent} ${seq} ${reason ?? state}`).join(', ')}`;
}

async function ack(life: Life): Promise<string> {
  const agent = life.oneOf(life.agents);
  const connection = life.current[agent.provider];
  const upTo = life.oneOf(connection?.peer.seqs(agent.name) ?? []);
  if (connection === undefined || upTo === undefined) return 'nothing to ack';
  return `ack ${agent.name} ${upTo}${(await life.acknowledge(connection, agent, upTo)) ? '' : ': not known'}`;
}

/** Leads through the stages that single steps seldom reach: a short replay, and then more posts than a small window holds. */
async function reconnect(life: Life): Promise<string> {
  const { broker } = life.current;
  if (broker?.isUsable !== true || !(await drain(life, broker))) return 'nobody';
  for (let count = 0; count < 2; count += 1) life.log.push(await post(life));
  const next = await bound(life, 'broker', broker.instance);
  life.log.push(await inventory(life));
  for (let count = 0; count < 2; count += 1) {
    await strayAck(life, next);
    life.log.push(await post(life));
  }
  await strayAck(life, next);
  return 'reconnected';
}

type Step = (life: Life) => Promise<string>;

const named =
  (title: string, act: (life: Life) => unknown): Step =>
  async (life) => {
    await act(life);
    return title;
  };

const weighted: readonly (readonly [weight: number, step: Step])[] = [
  [6, post],
  [1, reconnect],
  [5, ack],
  [4, connect],
  [4, inventory],
  [1, withdraw],
  [1, failRegister],
  [1, named('register old', (life) => bound(life, 'old', 'i0'))],
  [1, named('half-open', ({ current }) => current.broker?.freeze())],
  [1, named('close', ({ current }) => current.broker?.peer.close())],
  [1, named('cut', ({ current }) => current.broker?.peer.cut())],
  [2, named('hibernate', ({ world }) => world.hibernate())],
  [1, named('crash', ({ world }) => world.reset())],
];
const steps = weighted.flatMap(([weight, step]) => Array.from({ length: weight }, () => step));

/** The agents are registered by whoever lives long enough for it. */
async function born(life: Life, provider: Provider): Promise<void> {
  const { world } = life;
  const agents = life.agentsOf(provider);
  while (agents.some(({ id }) => id === '')) {
    const connection = await bound(life, provider, 'i0');
    for (const agent of agents) {
      connection.declare(agent);
      await life.ask(connection, { type: 'agent.register', name: agent.name });
    }
    const rows = await world.rows('SELECT id, name FROM agents WHERE workspace_id = ?', world.workspace);
    for (const agent of agents) agent.id = String(rows.find(({ name }) => name === agent.name)?.id ?? '');
  }
}

/**
 * One life by its seed. Returns which stray acks it has tried. Rejects with the seed, what was done, and what was broken.
 * @param goesOn asked before each step, with the number of steps and the stray acks so far
 */
export async function liveOnce(
  world: World,
  seed: number,
  goesOn = (count: number, _tried: ReadonlySet<string>) => count < STEPS,
): Promise<ReadonlySet<string>> {
  const life = new Life(world, randomOf(seed));
  try {
    await born(life, 'broker');
    await born(life, 'old');
    for (let count = 0; goesOn(count, life.tried); count += 1) {
      life.log.push(await life.oneOf(steps)(life));
      await perhapsStrayAck(life, life.current[life.oneOf(life.agents).provider]);
      await world.tick?.();
    }
    await settle(life);
    for (const connection of life.all) life.checkFrames(connection);
    return life.tried;
  } catch (error) {
    throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : String(error)}\n${life.log.join('\n')}`);
  } finally {
    await world.leave();
  }
}

/** However it ended: a new connection gets everything that is owed, once, and then nothing is owed. */
async function settle(life: Life): Promise<void> {
  const { world } = life;
  for (let tries = 0; !(await settledOnce(life)); tries += 1)
    if (tries === 5) throw new Error('five last connections in a row were lost');
  const stamped = await world.rows(
    "SELECT id FROM agents WHERE workspace_id = ? AND provider_name = 'default'",
    world.workspace,
  );
  if (stamped.length > 0) throw new Error('an agent was stamped default');
}

/** False when a connection was lost on the way, as on a machine that is busy with other things. */
async function settledOnce(life: Life): Promise<boolean> {
  for (const connection of life.all) connection.freeze();
  if (!(await drain(life, await bound(life, 'old', 'i0')))) return false;
  return drain(life, await bound(life, 'broker', 'last'));
}

/** Declares the provider's agents, and acknowledges what they hear until nothing is owed. */
async function drain(life: Life, connection: Connection): Promise<boolean> {
  const { peer, provider } = connection;
  if (provider === 'broker') await declare(life, connection, life.agentsOf(provider));
  for (const agent of life.agentsOf(provider)) {
    const heard = () => peer.seqs(agent.name).at(-1) ?? 0;
    await life.readRows(agent);
    while (agent.cursor < agent.posted) {
      await life.world.until(
        () => heard() > agent.cursor || !peer.isOpen,
        () => ({ agent, got: peer.seqs(agent.name) }),
      );
      if (!(await life.acknowledge(connection, agent, heard()))) return false;
    }
  }
  return true;
}

/** Runs the seeds, some at a time, each in a world of its own. */
export async function liveAll(
  make: () => Promise<World>,
  seeds: readonly number[],
  atATime: number,
): Promise<readonly string[]> {
  const failures: string[] = [];
  const waiting = [...seeds];
  const work = async (): Promise<void> => {
    for (let seed = waiting.shift(); seed !== undefined; seed = waiting.shift())
      await liveOnce(await make(), seed).catch((error: unknown) => failures.push(String(error)));
  };
  await Promise.all(Array.from({ length: atATime }, work));
  return failures;
}
