/**
 * Two costs, each in a space of its own, as ratios within one run: a search by a grant that lists its channels, compared with one
 * by a wildcard; and a skip behind a post that stays, compared with one behind none. Beside each, another agent asks questions.
 */
import { connectAgent, textOf } from '../../src/client/client.ts';
import { credsText } from '../../src/services/credential.ts';
import { until } from '../../test/support/until.ts';
import { startDaemon } from '../child.ts';
import { median, quantile, rounded, timed } from '../figures.ts';
import { connectAllowed, openSpace, postAll, posts, TIMEOUT_MS } from '../space.ts';

const CHANNELS = Array.from({ length: 40 }, (_, n) => `team.c${n}`);
const IDLE_QUESTIONS = 100;

export function searchCost({ count, bytes }: { count: number; bytes: number }) {
  return inSpace({ durability: 'relaxed' }, async ({ add, post, beside }) => {
    const [wildcard, listed] = [await add('wildcard'), await add('listed', CHANNELS)];
    for (let done = 0; done < count; done += CHANNELS.length) {
      await Promise.all(CHANNELS.map((channel) => post(channel, 1, bytes)));
    }
    const search = (agent) => () => agent.history('team.>', { search: 'no post has this' });
    await search(wildcard)();
    const [wildcardMs, listedMs] = [await timed(search(wildcard)), await timed(search(listed))];
    return {
      posts: count,
      wildcardMs: Math.round(wildcardMs),
      listedRatio: rounded(listedMs / wildcardMs),
      questionBesideWildcard: await beside(search(wildcard)),
      questionBesideListed: await beside(search(listed)),
    };
  });
}

export function skipCost(count: number) {
  return inSpace({}, async ({ add, post, beside }) => {
    const writer = await add('writer');
    /** Makes the backlog of a new member, and returns the function that skips it. */
    const backlog = async (name: string, older?: (channel: string) => object) => {
      const [member, channel] = [await add(name), `team.${name}`];
      for (const each of [channel, `${channel}.other`]) await member.join(each);
      if (older) await writer.post({ text: 'stays', ...older(channel) });
      for (let done = 0; done < count; done += 1_000) await post(channel, 1_000, 400);
      const isThere = async () => (await member.pendingCount()).pending === count + (older ? 1 : 0);
      await until(isThere, 'the writer does not catch up', 600_000);
      return async () => {
        const { skipped } = await member.skip(channel, Number.MAX_SAFE_INTEGER);
        if (skipped !== count) throw new Error(`${skipped} of ${count} posts were skipped`);
      };
    };
    const bestMs = await timed(await backlog('best'));
    const otherMs = await timed(await backlog('other', (channel) => ({ channel: `${channel}.other` })));
    const mentionMs = await timed(await backlog('alone', (channel) => ({ channel, mentions: ['alone'] })));
    return {
      posts: count,
      bestMs: Math.round(bestMs),
      behindOtherChannelRatio: rounded(otherMs / bestMs),
      behindMentionRatio: rounded(mentionMs / bestMs),
      questionBesideMention: await beside(await backlog('busy', (channel) => ({ channel, mentions: ['busy'] }))),
    };
  });
}

async function inSpace(options, measure) {
  const space = await openSpace(options);
  const { mesh } = space;
  const daemon = await startDaemon(mesh);
  const agents = [];
  const add = async (name: string, read = ['team.>']) => {
    const { credential } = await mesh.addAgent({ name, read, post: ['team.>'], direct: true });
    const journal = { tell: () => {} };
    agents.push(await connectAgent({ url: mesh.url, creds: credsText(credential), timeoutMs: TIMEOUT_MS, journal }));
    return agents.at(-1);
  };
  try {
    const sender = await connectAllowed(space, [`cotal.${mesh.space}.chat.>`]);
    const post = (channel, count, bytes) => postAll(sender, posts(mesh.space, { channel, count, bytes }));
    const [asker, expert] = [await add('asker'), await add('expert')];
    void expert.work(({ message }) => textOf(message));
    const question = () => timed(() => asker.ask({ to: 'expert', text: 'well?' }, { waitMs: 600_000 }));
    /** How much longer a question takes beside the work than just before it. */
    const beside = async (work: () => Promise<unknown>) => {
      const [idle, busy] = [[], []];
      await question();
      while (idle.length < IDLE_QUESTIONS) idle.push(await question());
      let isWorking = true;
      const working = work().finally(() => (isWorking = false));
      while (isWorking) busy.push(await question());
      await working;
      const ratioAt = (share) => rounded(quantile(busy, share) / quantile(idle, share));
      return { idleMs: rounded(median(idle)), ratio: ratioAt(0.5), p90Ratio: ratioAt(0.9) };
    };
    return await measure({ add, post, beside });
  } finally {
    await Promise.all(agents.map((agent) => agent.close()));
    await daemon.stop();
    await mesh.dispose();
  }
}
