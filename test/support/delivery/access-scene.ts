/** A member whose access a test changes, with a post in each place that the daemon gives posts out from. */
import { vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { ServingPeriod } from '../../../src/services/daemon/period.ts';
import { startMesh } from '../mesh.ts';
import { until } from '../until.ts';
import { Agent, texts } from './agent.ts';
import { startInProcess } from './daemon.ts';
import { owedTo, passOver } from './store.ts';

/** The ids of a scene's posts. `entered`: it has an entry, but no copy yet. */
export const POSTS = ['parked', 'retried', 'passed-over', 'copied', 'entered'];
export const contentOf = (id: string) => `the content of ${id}`;

/** One mesh and daemon for all scenes, which follow each other. */
export async function startScenes() {
  const mesh = await startMesh();
  const opening = vi.spyOn(ServingPeriod.prototype, 'open');
  const env = { COTAL_DELIVERY_SURVEY_MS: '3600000', COTAL_DELIVERY_GIVE_UP_SPACING_MS: '5' };
  const running = await startInProcess(mesh, env);
  const [period] = opening.mock.contexts;
  opening.mockRestore();
  const [sender, manager, delivery] = await Promise.all([
    Agent.add(mesh, 'sender'),
    mesh.connect('manager'),
    mesh.connect('delivery'),
  ]);
  let count = 0;
  return {
    next: () => startScene({ mesh, running, period, sender, manager, delivery }, `member${++count}`),
    dispose: () => running.stop().then(() => mesh.dispose()),
  };
}

async function startScene({ mesh, running, period, sender, manager, delivery }, name: string) {
  const { members, ports } = period;
  const agent = await Agent.add(mesh, name, { read: ['team.>', 'other'] });
  const { member } = agent;
  const [key, channel] = [memberKey(member), `team.${name}`];
  await agent.join(channel);

  const post = async (id: string) => {
    const seq = await sender.post(channel, { id, text: contentOf(id) });
    await until(() => period.fanout.isSettled(seq), running.state);
  };
  const postAndTake = async (id: string) => {
    await post(id);
    return (await agent.take(1, 30_000))[0];
  };
  const atRest = () => until(() => ['unknown', 'idle'].includes(members.find(key)?.phase ?? 'unknown'), running.state);
  const parked = async () => (await ports.parked.page({ member, after: 0, limit: POSTS.length })).posts;

  return {
    ...{ mesh, agent, member, key, channel, post, atRest },
    index: period.index,

    /** Makes all posts but `entered`, and brings each to its place. */
    async placePosts() {
      for (const id of ['parked', 'retried']) {
        const { seq, message } = await postAndTake(id);
        await agent.asked('parkPost', { seq, copySeq: message.seq, reason: id });
      }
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
  };
}
