/**
 * One agent asks for the history of a channel with 40 posts of 1 MB, 50 times at once. The figures are the daemon's
 * highest resident set, and how much longer another agent's join and reads take meanwhile than on the idle mesh.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { connectAgent } from '../src/client/client.ts';
import { railSubject } from '../src/domain/wire/subjects.ts';
import { credsText } from '../src/services/credential.ts';
import { requestOnRail } from '../src/services/nats/rails/rail-client.ts';
import type { Bench } from './bench.ts';
import { startDaemon } from './child.ts';
import { median, mib, rounded } from './figures.ts';
import { heldBy } from './processes.ts';
import { connectAllowed, openSpace, postAll, posts, TIMEOUT_MS } from './space.ts';

const CALLS = 50;
const POST_BYTES = 1_000_000;
const IDLE_SAMPLES = 20;
const GAP_MS = 10;

type Times = Record<'join' | 'history' | 'pendingCount', number>;

export const bench: Bench = {
  run: async ({ quick, at }) => {
    const space = await openSpace({ durability: 'strict' });
    const daemon = await startDaemon(space.mesh);
    const add = async (name: string) => (await space.mesh.addAgent({ name, read: ['>'] })).credential;
    const other = await connectAgent({ url: space.mesh.url, creds: credsText(await add('other')) });
    const [principal, connection] = ['local.careless', await space.mesh.connect(await add('careless'))];
    const subject = railSubject(space.mesh.space, 'delivery', principal);
    // Its answers are not parsed, because that would hold up the other agent in this process.
    const history = async (): Promise<void> => {
      const asked = { op: 'readHistory', args: { channel: 'large' }, timeoutMs: TIMEOUT_MS };
      const { data } = await requestOnRail({ connection, subject, principal, ...asked });
      if (data.length < POST_BYTES) throw new Error(new TextDecoder().decode(data));
    };
    try {
      const sender = await connectAllowed(space, [`cotal.${space.mesh.space}.chat.>`]);
      await postAll(sender, posts(space.mesh.space, { channel: 'small', count: 20, bytes: 200 }));
      for (const post of posts(space.mesh.space, { channel: 'large', count: 40, bytes: POST_BYTES })) {
        await postAll(sender, [post]);
      }
      const rss = (): number => mib(heldBy(daemon.process.pid ?? 0).rss);
      const sample = async (): Promise<Times> => {
        const join = await timed(() => other.join('small'));
        await other.leave('small');
        return {
          join,
          history: await timed(() => other.history('small')),
          pendingCount: await timed(() => other.pendingCount()),
        };
      };
      const [idle, busy]: [Times[], Times[]] = [[], []];
      const [rounds, bursts] = [quick ? 1 : 10, [] as number[]];
      for (let n = 0; n < IDLE_SAMPLES; n++) await sample();
      const idleMiB = rss();
      let peakMiB = idleMiB;
      for (let round = 0; round < rounds; round++) {
        for (let n = 0; n < IDLE_SAMPLES; n++) idle.push(await sample());
        const watching = setInterval(() => (peakMiB = Math.max(peakMiB, rss())), GAP_MS);
        const burst = timed(() => Promise.all(Array.from({ length: CALLS }, history)));
        const ended = burst.then((ms) => bursts.push(ms));
        while (bursts.length === round) busy.push(await Promise.race([pause(GAP_MS), ended]).then(sample));
        clearInterval(watching);
        at((round + 1) / rounds);
      }
      const ratio = (verb: keyof Times): number =>
        rounded(median(busy.map((times) => times[verb])) / median(idle.map((times) => times[verb])));
      return {
        idleMiB,
        peakMiB,
        burstMs: Math.round(median(bursts)),
        idleJoinMs: rounded(median(idle.map(({ join }) => join))),
        slowestJoinMs: Math.round(Math.max(...busy.map(({ join }) => join))),
        joinRatio: ratio('join'),
        historyRatio: ratio('history'),
        pendingCountRatio: ratio('pendingCount'),
      };
    } finally {
      await other.close();
      await daemon.stop();
      await space.mesh.dispose();
    }
  },
};

async function timed(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}
