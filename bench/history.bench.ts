/**
 * Reads a history of 200,000 posts. The figures are what a page costs at its worst depth, compared with one at the end; a
 * search of everything, compared with a bare client that reads and searches the same stream; the daemon's memory meanwhile;
 * and how much longer another agent's question takes beside such searches. `history/costs.ts` adds a search by a grant of 40
 * channels, and skips behind a post that stays.
 */
import { jetstreamManager } from '@nats-io/jetstream';
import { connectAgent, textOf } from '../src/client/client.ts';
import { credsText } from '../src/services/credential.ts';
import { until } from '../test/support/until.ts';
import type { Bench } from './bench.ts';
import { startDaemon } from './child.ts';
import { median, mib, rounded, timed } from './figures.ts';
import { searchCost, skipCost } from './history/costs.ts';
import { heldBy } from './processes.ts';
import { connectAllowed, openSpace, postAll, posts, streams, TIMEOUT_MS } from './space.ts';

const POSTS = 200_000;
const POST_BYTES = 400;
const [CHANNELS, SENDERS] = [10, 20];
const BATCH = 1_000;
const PAGE = 100;
/** Shares of the history that lie behind a page. */
const DEPTHS = [0, 0.1, 0.25, 0.5, 0.75, 1];
const ABSENT = 'no post has this';

export const bench: Bench = {
  run: async ({ quick, say }) => {
    const reading = await readingFigures({ quick, say });
    const scale = quick ? 1 : 4;
    say('searching by a grant of 40 channels');
    const grant = {
      small: await searchCost({ count: 4_000 * scale, bytes: 2_000 }),
      large: await searchCost({ count: 80 * scale, bytes: 300_000 }),
    };
    say('skipping');
    return { ...reading, grant, skip: await skipCost(5_000 * scale) };
  },
};

async function readingFigures({ quick, say }) {
  const [count, rounds] = quick ? [POSTS / 10, 2] : [POSTS, 5];
  const space = await openSpace({ durability: 'relaxed' });
  const { mesh } = space;
  const daemon = await startDaemon(mesh);
  const add = async (name: string) => {
    const { credential } = await mesh.addAgent({ name, read: ['team.>'], direct: true });
    return connectAgent({ url: mesh.url, creds: credsText(credential), timeoutMs: TIMEOUT_MS });
  };
  const agents = [await add('reader'), await add('asker'), await add('expert')];
  const [reader, asker, expert] = agents;
  try {
    say('filling the history');
    await fill(space, count);
    void expert.work(({ message }) => textOf(message));
    const question = () => asker.ask({ to: 'expert', text: 'well?' });
    await until(() => question().catch(() => undefined), 'the writer does not catch up', 600_000);

    say('reading pages');
    const pages = {
      channel: await pageFigures(reader, 'team.c0', count, 6 * rounds),
      pattern: await pageFigures(reader, 'team.>', count, 6 * rounds),
    };

    say('searching');
    const search = async (filters = {}) => {
      const { items, more } = await reader.history('team.>', { search: ABSENT, ...filters });
      if (items.length > 0 || more) throw new Error('the search has not ended empty');
    };
    const rss = () => mib(heldBy(daemon.process.pid).rss);
    const memory = { liveBeforeMiB: mib(await daemon.liveHeap()), idleMiB: rss(), peakMiB: 0 };
    const watching = setInterval(() => (memory.peakMiB = Math.max(memory.peakMiB, rss())), 50);
    const turns = [];
    while (turns.length < rounds) {
      const bare = await timed(() => bareSearch(space, count));
      turns.push({ bare, backwards: await timed(search), forwards: await timed(() => search({ after: 0 })) });
    }
    clearInterval(watching);
    const liveAfterMiB = mib(await daemon.liveHeap());
    const ratioOf = (way) => rounded(median(turns.map((turn) => turn[way] / turn.bare)));

    say('asking beside searches');
    const [idle, busy] = [[], []];
    for (let round = 0; round < rounds; round++) {
      for (let n = 0; n < PAGE; n++) idle.push(await timed(question));
      let isSearching = true;
      const searching = search().finally(() => (isSearching = false));
      while (isSearching) busy.push(await timed(question));
      await searching;
    }
    return {
      posts: count,
      pages,
      search: {
        bareMs: Math.round(median(turns.map(({ bare }) => bare))),
        backwardsRatio: ratioOf('backwards'),
        forwardsRatio: ratioOf('forwards'),
      },
      memory: { ...memory, liveAfterMiB },
      question: { idleMs: rounded(median(idle)), ratio: rounded(median(busy) / median(idle)) },
    };
  } finally {
    await Promise.all(agents.map((agent) => agent.close()));
    await daemon.stop();
    await mesh.dispose();
  }
}

/** Channels and senders take turns, post by post. */
async function fill(space, count: number): Promise<void> {
  const name = space.mesh.space;
  const sender = await connectAllowed(space, [`cotal.${name}.chat.>`]);
  const postAt = (n) => {
    const [channel, from] = [`team.c${n % CHANNELS}`, `bench.s${Math.floor(n / CHANNELS) % SENDERS}`];
    return posts(name, { channel, from, count: 1, bytes: POST_BYTES }).map(({ msgId: _, ...post }) => post);
  };
  for (let done = 0; done < count; done += BATCH) {
    await postAll(sender, Array.from({ length: BATCH }, (_, n) => postAt(done + n)).flat());
  }
}

/** For each way to name a place: the time of a page at the end, and the worst ratio of another depth to that. */
async function pageFigures(reader, channel: string, count: number, samples: number) {
  const span = 2 * PAGE * CHANNELS;
  const places = await Promise.all(
    DEPTHS.map(async (depth) => {
      const after = Math.round((count - span) * (1 - depth));
      const { items } = await reader.history(channel, { after, limit: 2 * PAGE });
      const [first, last] = [items[0], items.at(-1)];
      return { after, before: last.seq, since: first.storedAt, until: last.storedAt };
    }),
  );
  const figures = {};
  for (const way of ['after', 'before', 'since', 'until']) {
    const times = places.map(() => []);
    for (let n = 0; n < samples; n++) {
      for (const [at, place] of places.entries()) {
        times[at].push(await timed(() => reader.history(channel, { [way]: place[way], limit: PAGE })));
      }
    }
    const [endMs, ...others] = times.map(median);
    figures[way] = { endMs: rounded(endMs, 1), worstRatio: rounded(Math.max(...others) / endMs) };
  }
  return figures;
}

/** The stock client, with the daemon's permissions. It parses each post and looks for the text, in lower case. */
async function bareSearch({ mesh, delivery }, count: number): Promise<void> {
  const { direct } = await jetstreamManager(delivery, { checkAPI: false });
  for (let seq = 1; seq <= count;) {
    for await (const message of await direct.getBatch(streams(mesh.space).chat, { seq, batch: BATCH })) {
      if (textOf(message.json()).toLowerCase().includes(ABSENT)) throw new Error('the bare client has found the text');
      seq = message.seq + 1;
    }
  }
}
