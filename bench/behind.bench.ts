/**
 * Whether a member that is 50,000 posts behind delays ten others: their latency without it, while it is away, and while it
 * reads its backlog as fast as it can. The last two take turns, and the figures are medians.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { connectAgent } from '../src/client/client.ts';
import { credsText } from '../src/services/credential.ts';
import { until } from '../test/support/until.ts';
import type { Bench } from './bench.ts';
import { startDaemon } from './child.ts';
import { median, rounded } from './figures.ts';
import { Load } from './soak/load.ts';
import { type Readers, startReaders } from './soak/readers.ts';
import { openSpace, postAll, posts } from './space.ts';

/** Posts at a time, so that the writer is never further behind than the history reaches. */
const PART = 1_000;
const OTHERS = 10;
const POSTS_PER_SECOND = 12;
const TURN_MS = 1_500;
const PATIENCE_MS = 300_000;

export const bench: Bench = {
  async run({ quick, say }) {
    const [backlog, turns] = quick ? [5_000, 1] : [50_000, 5];
    const space = await openSpace({ durability: 'strict' });
    const { mesh } = space;
    const daemon = await startDaemon(mesh);
    const credsOf = async (name: string): Promise<string> =>
      credsText((await mesh.addAgent({ name, read: ['>'], post: ['>'] })).credential);
    const all: Readers[] = [];
    const start = async (channel: string, count: number): Promise<Readers> => {
      const creds = await Promise.all(Array.from({ length: count }, (_, n) => credsOf(`${channel}${n}`)));
      all.unshift(await startReaders({ url: mesh.url, channel, creds }));
      return all[0] as Readers;
    };
    try {
      const [others, behind] = [await start('current', OTHERS), await start('backlog', 1)];
      const sender = await connectAgent({ url: mesh.url, creds: await credsOf('sender') });
      const load = new Load({ sender, readers: [others], members: OTHERS, channel: 'current' });
      const latency = async (forMs: number): Promise<number> => {
        await load.keep(POSTS_PER_SECOND, AbortSignal.timeout(forMs));
        await load.drain(PATIENCE_MS);
        return median(load.took());
      };
      await load.measure(2 * TURN_MS, () => {});
      await latency(TURN_MS);
      const aloneMs = await latency(turns * TURN_MS);

      process.kill(behind.pid, 'SIGSTOP');
      const stored = async (): Promise<number> => (await daemon.ask()).tally['copies.stored'] ?? 0;
      const before = await stored();
      const { credential, principal: from } = await mesh.addAgent({ name: 'filler', post: ['>'] });
      const filler = await mesh.connect(credential);
      for (let count = PART; count <= backlog; count += PART) {
        await postAll(filler, posts(mesh.space, { channel: 'backlog', count: PART, bytes: 200, from }));
        await until(async () => (await stored()) >= before + count, stored, PATIENCE_MS);
      }
      const pairs: { awayMs: number; readingMs: number }[] = [];
      while (pairs.length < turns) {
        await pause(TURN_MS);
        const awayMs = await latency(TURN_MS);
        process.kill(behind.pid, 'SIGCONT');
        pairs.push({ awayMs, readingMs: await latency(TURN_MS) });
        const { surfaced } = await behind.ask();
        process.kill(behind.pid, 'SIGSTOP');
        say(`${JSON.stringify(pairs.at(-1))}, ${surfaced} read`);
      }
      process.kill(behind.pid, 'SIGCONT');
      const { surfaced } = await behind.ask();
      await sender.close();
      const [awayMs, readingMs] = [
        median(pairs.map((pair) => pair.awayMs)),
        median(pairs.map((pair) => pair.readingMs)),
      ];
      return {
        awayRatio: rounded(awayMs / aloneMs),
        readingRatio: rounded(readingMs / aloneMs),
        aloneMs: rounded(aloneMs),
        backlogPerSecond: Math.round((surfaced * 1_000) / (turns * TURN_MS)),
      };
    } finally {
      for (const { pid } of all) process.kill(pid, 'SIGCONT');
      for (const each of all) await each.stop();
      await daemon.stop();
      await mesh.dispose();
    }
  },
};
