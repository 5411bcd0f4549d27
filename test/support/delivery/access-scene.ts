/** A member whose access a test changes, with a post in each place that the daemon gives posts out from. */
import { nuid } from '@nats-io/nats-core';
import { vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { buckets, railSubject, replyPrefix } from '../../../src/domain/wire/subjects.ts';
import { ServingPeriod } from '../../../src/services/daemon/period.ts';
import { writeRow } from '../../../src/services/nats/rows/rows.ts';
import { startMesh } from '../mesh.ts';
import { until } from '../until.ts';
import { Agent, texts } from './agent.ts';
import { startInProcess } from './daemon.ts';
import { freeName, owedTo, passOver, retire } from './store.ts';

/** The ids of a scene's posts. `entered`: it has an entry, but no copy yet. */
export const POSTS = ['parked', 'retried', 'passed-over', 'copied', 'entered'];
export const contentOf = (id: string) => `the content of ${id}`;
/** The id of the child job that the member has asked. The post `outcome` is its reply. */
export const CHILD = `child-${'0'.repeat(24)}`;

const LIVE = 'team.lobby';

/** One mesh and daemon for all scenes, which follow each other. */
export async function startScenes() {
  const mesh = await startMesh();
  const opening = vi.spyOn(ServingPeriod.prototype, 'open');
  const env = { COTAL_DELIVERY_SURVEY_MS: '3600000', COTAL_DELIVERY_GIVE_UP_SPACING_MS: '5' };
  const running = await startInProcess(mesh, env);
  const [period] = opening.mock.contexts;
  opening.mockRestore();
  const [sender, third, manager, delivery] = await Promise.all([
    Agent.add(mesh, 'sender', { direct: true }),
    Agent.add(mesh, 'third', { direct: true }),
    mesh.connect('manager'),
    mesh.connect('delivery'),
  ]);
  const [connection, value] = [await mesh.connect('provisioner'), { deliveryClass: 'live' }];
  await writeRow({ connection, bucket: buckets(mesh.space).channels, key: LIVE, value, timeoutMs: 30_000 });
  await until(() => period.index.classOf(LIVE) === 'live', running.state);
  let count = 0;
  return {
    next: () => startScene({ mesh, running, period, sender, third, manager, delivery }, `member${++count}`),
    /** An agent that may read every channel, and has the name of a retired one. Each has got one direct post. */
    async successor() {
      const name = `member${++count}`;
      const add = async (id: string) => {
        const agent = await Agent.add(mesh, name, { direct: true });
        const fields = { direct: { uid: sender.member.uid } };
        const seq = await sender.post(`to.${name}`, { id, text: contentOf(id), fields });
        await until(() => period.fanout.isSettled(seq), running.state);
        return agent;
      };
      const { member } = await add('for-predecessor');
      await retire(mesh, member);
      await freeName(mesh, member);
      return add('for-successor');
    },
    dispose: () => running.stop().then(() => mesh.dispose()),
  };
}

async function startScene({ mesh, running, period, sender, third, manager, delivery }, name: string) {
  const { members, ports } = period;
  const agent = await Agent.add(mesh, name, { read: ['team.>', 'other.>'], direct: true });
  const { member } = agent;
  const [key, channel, ownChannel] = [memberKey(member), `team.${name}`, `to.${name}`];
  await agent.join(channel);

  const post = async (id: string, { from = sender, to = channel, ...fields } = {}) => {
    // Scenes use the same ids, so the broker must not see them.
    const mentions = id === 'entered' ? [name] : undefined;
    const seq = await from.post(to, { id: '', text: contentOf(id), mentions, fields: { id, ...fields } });
    await until(() => period.fanout.isSettled(seq), running.state);
    return seq;
  };
  const postAndTake = async (id: string, to = channel) => {
    await post(id, { to });
    return (await agent.take(1, 30_000))[0];
  };
  const postAndPark = async (id: string, to = channel) => {
    const { seq, message } = await postAndTake(id, to);
    await agent.asked('parkPost', { seq, copySeq: message.seq, reason: id });
    return { channel: to, seq, id };
  };
  const postOutcome = () =>
    post('outcome', { to: ownChannel, replyTo: CHILD, direct: { uid: sender.member.uid, reply: true } });
  const atRest = () => until(() => ['unknown', 'idle'].includes(members.find(key)?.phase ?? 'unknown'), running.state);
  const range = { member, after: 0, limit: POSTS.length };
  const parked = async () => (await ports.parked.page(range)).posts.filter(({ entry }) => entry.channel === channel);

  // The child's parent is on a channel that stays readable, since its end would remove the outcome too.
  await agent.join(`other.${name}`);
  const parent = { ...(await postAndPark('parent', `other.${name}`)), above: [agent.principal], request: 'parent' };
  const childSeq = await post(CHILD, { from: agent, to: 'to.sender', parent, direct: { uid: member.uid } });
  await post('of-others', { from: third, to: 'to.sender', direct: { uid: third.member.uid } });
  await atRest();

  return {
    ...{
      mesh,
      agent,
      member,
      key,
      channel,
      ownChannel,
      post,
      postOutcome,
      atRest,
      parked,
      parent,
      childSeq,
    },
    index: period.index,
    postMention: () => post('mentioned', { to: LIVE, mentions: [name] }),

    async askAsManager(op: string, args: object) {
      const subject = railSubject(mesh.space, 'delivery-admin', 'local.manager');
      const how = { timeout: 30_000, noMux: true, reply: replyPrefix(subject) + nuid.next() };
      return (await manager.request(subject, JSON.stringify({ op, args }), how)).json();
    },

    /** Makes all posts but `entered`, and brings each to its place. */
    async placePosts() {
      await agent.asked('confirmPost', { seq: await postOutcome() });
      for (const id of ['parked', 'retried']) await postAndPark(id);
      const replies = [(await postAndTake('passed-over')).message.reply];
      await passOver({ space: mesh.space, member, manager, agent: agent.connection, replies });
      await post('copied');
      await atRest();
    },

    /** Meanwhile the member waits for its lane, as in a busy daemon: nothing is handed off or taken back. */
    async whileQueued(work: () => Promise<void>) {
      const lanes = vi.spyOn(members.forLane, 'announce').mockReturnValue();
      members.of(key).doubt();
      try {
        await work();
      } finally {
        lanes.mockRestore();
        members.forLane.announce();
      }
    },

    /** Retries the post `retried`, has the copy that was passed over repaired, and reads all copies that there are then. */
    async readCopies() {
      const retried = (await parked()).find(({ note }) => note.reason === 'retried');
      if (retried !== undefined) await agent.ask('unparkPost', { key: retried.key, retry: true });
      await atRest();
      await period.survey.make({ all: false });
      await period.survey.make({ all: false });
      await atRest();
      const { pending } = await ports.copies.consumerInfo({ member });
      return pending === 0 ? [] : texts(await agent.read(pending, 30_000));
    },

    /** How many messages the stores have for the member. */
    stored: async () => ({ ...(await owedTo(mesh, delivery, member)), parked: (await parked()).length }),
    hasCopies: async () => (await ports.copies.held({ member })).copies.some((copy) => copy.channel === channel),
    keptOutcomes: async () => (await ports.kept.outcomes(range)).items.length,
  };
}
