/**
 * What agents and operators may do next. An operation loosens the model before it acts, and tightens it afterwards,
 * because posts surface at any moment. None waits for a delivery, except `settle`. To add one, add it to `operations`.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import type { Agent } from '../../src/client/client.ts';
import type { Mesh } from './mesh.ts';
import {
  AgentModel,
  CHANNELS,
  type Channel,
  type Claim,
  type Limit,
  type Model,
  NAMES,
  type Name,
  SMALL,
} from './model.ts';
import type { Kind, Party } from './questions.ts';
import { HARD, HOPELESS, SYNC } from './running-agent.ts';
import { parkedKeys, settle, untilJoined } from './settle.ts';

export interface Operation<Args extends unknown[]> {
  /** How often it is drawn, compared with the others. */
  readonly weight: number;
  readonly args: fc.Arbitrary<Args>;
  /** It is passed over unless this holds. */
  when?(model: Model, ...args: Args): boolean;
  run(model: Model, mesh: Mesh, ...args: Args): Promise<void>;
}
const operation = <Args extends unknown[]>(definition: Operation<Args>): Operation<Args> => definition;

// Faults need several operations on one membership, so one is drawn more often.
const anyName = fc.constantFrom(...NAMES, 'slow', 'slow');
const anyChannel = fc.constantFrom(...CHANNELS, 'a');
const none = fc.tuple();
const hasDaemon = (model: Model): boolean => !model.stopped.has('delivery');
const runs = (model: Model, name: Name): boolean => model.agents[name].process !== undefined;
const mayRead = (model: Model, name: Name, channel: Channel): boolean => model.agents[name].read.includes(channel);
const on =
  (channel: Channel) =>
  (claim: Claim): boolean =>
    claim.channel === channel;
const isDurable = (agent: Agent, channel: Channel): boolean =>
  agent.standings().some((each) => each.channel === channel && each.state === 'durable');
const nextText = (model: Model, channel: Channel): string => `${channel}${model.posts.length + 1}`;
/** Every third post is large enough to be stored once for all members; a few of them fill an absent member's bytes. */
function padded({ posts: { length } }: Model, text: string): string {
  return text.padEnd(length % 12 === 0 ? 300_000 : length % 3 === 0 ? 3_000 : 0);
}
const backupOf = (mesh: Mesh): string => join(mesh.ws.folder, 'main.backup');

async function up(model: Model, mesh: Mesh): Promise<void> {
  await mesh.up();
  model.stopped.clear();
}

async function start(model: Model, mesh: Mesh, name: Name): Promise<void> {
  model.agents[name].process = { joined: new Set(), heard: new Set(), hasOldCredential: false };
  await mesh.start(name, model.agents[name]);
}

async function stop(model: Model, mesh: Mesh, name: Name): Promise<void> {
  const agent = model.agents[name];
  const { isSteady } = agent;
  agent.cut();
  await mesh.stop(name);
  agent.change(['confirmed'], 'allowed');
  agent.process = undefined;
  // It has given back what it had, so later posts come in order.
  agent.isSteady = isSteady;
}

/** Adds an agent, and starts it. */
export async function add(model: Model, mesh: Mesh, name: Name): Promise<void> {
  model.agents[name] = new AgentModel();
  await mesh.add(name);
  await start(model, mesh, name);
}

/** The store forgets some of what was confirmed. */
function rewind(model: Model): void {
  for (const agent of model.all) {
    agent.cut();
    agent.change(['confirmed', 'closed'], 'allowed');
    // It is not modelled where a parked post is then, nor what the limits allow.
    agent.mayLose(({ wasParked }) => wasParked || model.limits.size > 0);
    agent.pending.push(...Array(SMALL.quota).fill('sender'), 'quiet');
  }
}

const LIMIT_FLAGS: Record<Limit, string> = {
  quota: `--quota=${SMALL.quota}`,
  history: `--history=${SMALL.history}`,
  retain: `--retain=${SMALL.retainMs / 1_000}s`,
};

/** While daemon or manager are down, a sender that gets too far ahead is refused. Otherwise it only has to wait. */
async function posting(model: Model, text: string, send: () => Promise<unknown>): Promise<void> {
  await send().catch((error) => {
    const mayRefuse = model.limits.has('history') && model.stopped.size > 0;
    if (!mayRefuse || error.code !== 'post.refused') throw error;
    model.refuse(text);
  });
}

export const operations = {
  /** The last but four of the posts is hard. */
  post: operation({
    weight: 12,
    args: fc.tuple(anyChannel, fc.constantFrom(1, 3, 24)),
    run: (model, mesh, channel, count) =>
      mesh.as('sender', async (sender) => {
        for (let left: number = count; left > 0; left--) {
          const text = `${nextText(model, channel)}${left === 5 ? HARD : ''}`;
          model.post(text, channel);
          await posting(model, text, () => sender.post({ channel, text: padded(model, text) }));
        }
      }),
  }),

  /** More posts at once than a small history and its slack hold. Those that have to wait can be overtaken. */
  burst: operation({
    weight: 4,
    args: fc.tuple(anyChannel),
    when: (model) => model.limits.has('history'),
    run: (model, mesh, channel) =>
      mesh.as('sender', async (sender) => {
        const posts = Array.from({ length: 2 * (SMALL.history + SMALL.slack) }, () => {
          const text = nextText(model, channel);
          model.post(text, channel);
          for (const { claims } of model.all) Object.assign(claims.get(text) ?? {}, { isExact: false });
          if (model.limits.has('quota')) for (const agent of model.all) agent.mayLose((_, each) => each === text);
          return posting(model, text, () => sender.post({ channel, text }));
        });
        await Promise.all(posts);
      }),
  }),

  mention: operation({
    weight: 3,
    args: fc.tuple(anyChannel, anyName),
    async run(model, mesh, channel, name) {
      const text = `${nextText(model, channel)}${HARD}`;
      model.post(text, channel, { mention: name });
      const post = { channel, text: padded(model, text), mentions: [name] };
      await posting(model, text, () =>
        mesh.as('sender', async (sender) => {
          const { seq } = await sender.post(post);
          // A small history may have lost the post already.
          if (!hasDaemon(model) || model.limits.size > 0) return;
          const { unreached } = await sender.recipients(channel, seq);
          const fault = model.agents[name].toldOf(text, !unreached.includes(name));
          if (fault !== undefined) throw new Error(`the sender is told that ${name} ${fault}`);
        }),
      );
    },
  }),

  /** Its sender has little pending, so it gets past a quota. */
  postQuietly: operation({
    weight: 4,
    args: fc.tuple(anyChannel),
    async run(model, mesh, channel) {
      const text = nextText(model, channel);
      model.post(text, channel, { sender: 'quiet' });
      await posting(model, text, () => mesh.as('quiet', (sender) => sender.post({ channel, text })));
    },
  }),

  park: operation({
    weight: 4,
    args: fc.tuple(anyChannel),
    async run(model, mesh, channel) {
      const text = `${nextText(model, channel)}${HOPELESS}`;
      model.post(text, channel);
      await posting(model, text, () => mesh.as('sender', (each) => each.post({ channel, text: padded(model, text) })));
    },
  }),

  retry: operation({
    weight: 4,
    args: fc.tuple(anyName),
    when: hasDaemon,
    async run(model, mesh, name) {
      const agent = model.agents[name];
      if (agent.texts('parked').length === 0) return;
      // A retried post may take the place of one that is not fanned out yet.
      const unsure = model.history.filter(({ isFannedOut }) => !isFannedOut).map(({ text }) => text);
      if (model.limits.has('quota')) agent.change(['owed'], 'allowed', (_, text) => unsure.includes(text));
      await mesh.as(name, async (other) => {
        for (const [text, key] of await parkedKeys(model, name, other)) {
          agent.change(['parked'], 'owed', (_, each) => each === text);
          agent.pending.push('sender');
          if (!(await other.retryParked(key))) throw new Error(`${name} could not retry ${text}`);
        }
      });
    },
  }),

  purge: operation({
    weight: 2,
    args: fc.tuple(anyChannel),
    when: hasDaemon,
    async run(model, mesh, channel) {
      for (const agent of model.all) agent.mayLose(on(channel));
      model.history = model.history.filter((post) => post.channel !== channel);
      await mesh.cotal('purge', '--channel', channel, '--yes');
      // A client may have fetched some of them already.
      for (const agent of model.all.filter(({ process }) => process === undefined))
        agent.change(['allowed', 'barred'], 'closed', on(channel));
    },
  }),

  /** The mesh gets small limits, and keeps them. */
  limit: operation({
    weight: 3,
    args: fc.tuple(fc.subarray<Limit>(['quota', 'history', 'retain'], { minLength: 1 })),
    when: (model, limits) => limits.some((each) => !model.limits.has(each)),
    async run(model, mesh, limits) {
      model.backup = undefined;
      // A lower --history is refused while posts are not fanned out.
      if (limits.includes('history')) await settle(model, mesh);
      for (const each of limits) model.limits.add(each);
      model.trimHistory();
      await mesh.up(...limits.map((each) => LIMIT_FLAGS[each]));
      model.stopped.clear();
    },
  }),

  postStock: operation({
    weight: 3,
    args: fc.tuple(anyChannel, fc.constantFrom('usedId', 'nulls')),
    async run(model, mesh, channel, how) {
      const text = nextText(model, channel);
      const nulls = { id: text, ts: new Date().toISOString(), replyTo: null, mentions: null };
      model.post(text, channel);
      const isStored = await mesh.postStock({
        channel,
        parts: [{ kind: 'text', text }],
        ...(how === 'nulls' ? nulls : { id: 'nightly' }),
      });
      if (!isStored && !model.limits.has('history')) throw new Error(`${text} was refused`);
      if (!isStored) model.refuse(text);
    },
  }),

  join: operation({
    weight: 5,
    args: fc.tuple(anyName, anyChannel),
    when: (model, name, channel) => runs(model, name) && mayRead(model, name, channel),
    async run(model, mesh, name, channel) {
      const agent = model.agents[name];
      const isGranted = hasDaemon(model) && model.classOf(channel) === 'durable';
      if (agent.process?.hasOldCredential) agent.cut();
      agent.process?.joined.add(channel);
      agent.process?.heard.add(channel);
      if (agent.member[channel] === 'no') agent.member[channel] = 'maybe';
      await mesh.agent(name).join(channel);
      await untilJoined(mesh, mesh.agent(name), channel, isGranted ? 'durable' : 'live');
      // A client that has not noticed yet that its connection is gone answers from memory.
      if (isGranted && agent.isSteady) agent.member[channel] = 'yes';
    },
  }),

  leave: operation({
    weight: 3,
    args: fc.tuple(anyName, anyChannel),
    when: runs,
    async run(model, mesh, name, channel) {
      const agent = model.agents[name];
      agent.mayLose(on(channel));
      agent.process?.joined.delete(channel);
      const { left, reason } = await mesh.agent(name).leave(channel);
      if (!left && hasDaemon(model) && agent.isSteady) throw new Error(`${name} could not leave ${channel}: ${reason}`);
      agent.process?.heard.delete(channel);
      agent.member[channel] = left ? 'no' : 'maybe';
      if (left)
        agent.change(['allowed', 'barred'], 'closed', (claim) => on(channel)(claim) && claim.as !== 'mentioned');
    },
  }),

  /** By another process of the agent. */
  joinElsewhere: operation({
    weight: 2,
    args: fc.tuple(anyName, anyChannel),
    when: (model, name, channel) =>
      hasDaemon(model) && mayRead(model, name, channel) && model.classOf(channel) === 'durable',
    async run(model, mesh, name, channel) {
      const { member } = model.agents[name];
      await mesh.as(name, (other) => other.join(channel).then(() => untilJoined(mesh, other, channel, 'durable')));
      if (member[channel] === 'no') member[channel] = 'yes';
    },
  }),

  leaveElsewhere: operation({
    weight: 2,
    args: fc.tuple(anyName, anyChannel),
    when: (model, name, channel) => hasDaemon(model) && model.agents[name].member[channel] === 'yes',
    async run(model, mesh, name, channel) {
      const agent = model.agents[name];
      agent.mayLose(on(channel));
      // A join that the running process is still asking for may come after this leave.
      const isAsking =
        agent.process?.joined.delete(channel) === true && !(agent.isSteady && isDurable(mesh.agent(name), channel));
      const { left, reason } = await mesh.as(name, (other) => other.leave(channel));
      if (!left) throw new Error(`${name} could not leave ${channel}: ${reason}`);
      agent.member[channel] = isAsking ? 'maybe' : 'no';
    },
  }),

  grant: operation({
    weight: 4,
    args: fc.tuple(anyName, fc.constantFrom<Channel[]>(['a', 'b'], ['a'], ['b'])),
    when: hasDaemon,
    async run(model, mesh, name, read) {
      const agent = model.agents[name];
      // Who may connect after a restore is not modelled.
      model.backup = undefined;
      agent.cut();
      agent.change(['barred'], 'allowed', ({ channel }) => read.includes(channel));
      agent.mayLose(({ channel }) => !read.includes(channel));
      if (agent.process !== undefined) agent.process.hasOldCredential = true;
      await mesh.cotal(
        'agent',
        'grant',
        name,
        '--read',
        read.length === CHANNELS.length ? '>' : [...read, SYNC].join(),
      );
      agent.read = read;
    },
  }),

  retireAndAdd: operation({
    weight: 1,
    args: fc.tuple(anyName),
    when: hasDaemon,
    async run(model, mesh, name) {
      model.backup = undefined;
      mesh.running.get(name)?.mayEnd();
      await mesh.cotal('agent', 'retire', name);
      await mesh.stop(name);
      await add(model, mesh, name);
    },
  }),

  /** The agent is started again with its new key. */
  rotate: operation({
    weight: 2,
    args: fc.tuple(anyName),
    when: hasDaemon,
    async run(model, mesh, name) {
      const isRunning = runs(model, name);
      model.backup = undefined;
      model.agents[name].cut();
      mesh.running.get(name)?.mayEnd();
      await mesh.cotal('agent', 'rotate', name);
      if (!isRunning) return;
      await stop(model, mesh, name);
      await start(model, mesh, name);
    },
  }),

  setClass: operation({
    weight: 4,
    args: fc.tuple(fc.constantFrom(...CHANNELS, 'a', '=defaults'), fc.constantFrom('live', 'durable')),
    async run(model, mesh, channel, deliveryClass) {
      for (const agent of model.all) agent.change(['owed'], 'allowed', ({ as }) => as === 'listener');
      await mesh.cotal('channel', 'set', channel, '--class', deliveryClass);
      model.classes = { ...model.classes, [channel]: deliveryClass };
    },
  }),

  look: operation({
    weight: 2,
    args: fc.tuple(anyName),
    async run(model, mesh, name) {
      // Without a daemon, a look has to pull.
      if (!hasDaemon(model)) model.agents[name].cut();
      const { code, stdout, stderr } = await mesh.ws.run(['inbox', '--no-confirm', '--as', name, '--json']);
      // If it then finds nothing, it does not know whether anything is pending.
      if (code !== 0 && (hasDaemon(model) || !stdout.includes('"rail.silent"')))
        throw new Error(`a look of ${name} failed: ${stdout}${stderr}`);
      for (const line of stdout.split('\n').filter((each) => each !== '')) {
        const { channel, parts } = JSON.parse(line);
        if (CHANNELS.includes(channel) && !model.agents[name].claims.has(parts[0].text.trimEnd()))
          throw new Error(`a look of ${name} shows ${parts[0].text.trimEnd()}, which is not meant for it`);
      }
    },
  }),

  stopAgent: operation({ weight: 2, args: fc.tuple(anyName), when: runs, run: stop }),

  startAgent: operation({ weight: 5, args: fc.tuple(anyName), when: (model, name) => !runs(model, name), run: start }),

  down: operation({
    weight: 3,
    args: fc.tuple(fc.constantFrom('delivery', 'delivery', 'manager')),
    when: (model, part) => !model.stopped.has(part),
    async run(model, mesh, part) {
      model.stopped.add(part);
      await mesh.cotal('down', part);
    },
  }),

  up: operation({ weight: 3, args: none, when: (model) => model.stopped.size > 0, run: up }),

  /** Hardly anything is possible without a broker, so it is started again at once. */
  restart: operation({
    weight: 2,
    args: fc.tuple(fc.constantFrom('all', 'broker')),
    async run(model, mesh, part) {
      for (const agent of model.all) agent.cut();
      await (part === 'all' ? mesh.cotal('down') : mesh.signal('broker', 'SIGTERM'));
      await up(model, mesh);
    },
  }),

  kill: operation({
    weight: 3,
    args: fc.tuple(fc.constantFrom('delivery', 'manager', 'broker')),
    when: (model, part) => part === 'broker' || !model.stopped.has(part),
    async run(model, mesh, part) {
      for (const agent of part === 'manager' ? [] : model.all) {
        agent.cut();
        agent.change(['confirmed'], 'allowed');
      }
      await mesh.signal(part, 'SIGKILL');
      if (part === 'broker') return up(model, mesh);
      model.stopped.add(part);
      await mesh.expireLease(part);
    },
  }),

  backup: operation({
    weight: 3,
    args: none,
    when: (model) => model.backup === undefined,
    async run(model, mesh) {
      const members = new Map(model.all.map((agent) => [agent, { ...agent.member }]));
      model.backup = { classes: model.classes, posts: new Set(model.posts), members };
      await mesh.cotal('backup', backupOf(mesh));
    },
  }),

  restore: operation({
    weight: 5,
    args: none,
    when: (model) => model.backup !== undefined,
    async run(model, mesh) {
      const { classes = {}, posts, members } = model.backup ?? {};
      rewind(model);
      for (const agent of model.all) {
        for (const channel of CHANNELS) {
          if (agent.member[channel] !== members?.get(agent)?.[channel]) agent.member[channel] = 'maybe';
        }
        agent.change(
          ['owed'],
          'allowed',
          ({ channel }, text) => !posts?.has(text) || agent.member[channel] === 'maybe',
        );
      }
      model.classes = classes;
      model.history = model.history.filter(({ text }) => posts?.has(text) && !model.limits.has('history'));
      model.backup = undefined;
      await mesh.cotal('down');
      rmSync(join(mesh.ws.root, '.cotal'), { recursive: true });
      await mesh.cotal('restore', backupOf(mesh), '--keep-credentials');
      await up(model, mesh);
    },
  }),

  /** A stream is lost, and `cotal up` rebuilds it. */
  rebuild: operation({
    weight: 2,
    args: fc.tuple(fc.constantFrom('INBOX_main', 'DLV_main', 'CHAT_main', 'KV_cotal_lanes_main')),
    async run(model, mesh, stream) {
      rewind(model);
      if (stream === 'CHAT_main') {
        for (const agent of model.all) agent.change(['owed'], 'allowed');
        model.history = [];
      }
      await mesh.atBroker(({ streams }) => streams.delete(stream));
      await up(model, mesh);
    },
  }),

  ask: operation({
    weight: 8,
    args: fc.tuple(fc.constantFrom(1, 3, 24), fc.constantFrom<Kind>('plain', 'hopeless', 'late')),
    run: (model, mesh, count, kind) => mesh.questions.ask(count, kind, !hasDaemon(model)),
  }),

  /** Its questions stay pending until `settle`. */
  pauseOracle: operation({ weight: 2, args: none, run: (_, mesh) => mesh.questions.pause() }),

  retryQuestions: operation({ weight: 3, args: none, when: hasDaemon, run: (_, mesh) => mesh.questions.retry() }),

  purgeQuestions: operation({
    weight: 2,
    args: none,
    when: hasDaemon,
    run: async (_, mesh) => void (await mesh.cotal('purge', '--channel', 'to.oracle', '--yes')),
  }),

  retireParty: operation({
    weight: 2,
    args: fc.tuple(fc.constantFrom<Party>('asker', 'oracle')),
    when: hasDaemon,
    async run(model, mesh, party) {
      model.backup = undefined;
      await mesh.questions.retire(party);
    },
  }),

  settle: operation({ weight: 6, args: none, run: settle }),
};
