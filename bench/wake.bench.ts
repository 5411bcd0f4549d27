/**
 * Listeners. The figures are the time from a post to its notice, beside the time in which a read loop gets a post; the messages
 * that an idle listener sends, beside those of polling; and how much longer another agent's question takes beside 100 listeners.
 */
import { EventEmitter, once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { addressedPages } from '../src/cli/posts/inbox-addressed.ts';
import { connectAgent, textOf } from '../src/client/client.ts';
import { Listener } from '../src/connectors/listen/listener.ts';
import { credsText } from '../src/services/credential.ts';
import { countedWayTo } from '../test/support/sent-messages.ts';
import type { Bench } from './bench.ts';
import { startDaemon } from './child.ts';
import { median, quantile, rounded } from './figures.ts';
import { openSpace } from './space.ts';

const TARGETS = { noticeMs: 500, messagesPerMinute: 20, questionRatio: 1.2 };
const LISTENERS = 100;
/** That of the command, by which a listener times its requests. */
const TIMEOUT_MS = 10_000;
const RENEWAL_MS = 4_000;

export const bench: Bench = {
  run: async ({ quick, say }) => {
    const { mesh } = await openSpace({ durability: 'relaxed' });
    const daemon = await startDaemon(mesh);
    const agents = [];
    const add = async (name: string, url = mesh.url) => {
      const { credential } = await mesh.addAgent({ name, read: ['team.>'], direct: true });
      agents.push(await connectAgent({ url, creds: credsText(credential), timeoutMs: TIMEOUT_MS }));
      return agents.at(-1);
    };
    try {
      say('timing notices');
      const notice = await noticeFigures(add, quick ? 5 : 100);
      say('counting the messages of an idle listener');
      const idle = await idleFigures(add, mesh.url, quick ? 12_000 : 60_000);
      say('asking beside listeners');
      const question = await questionFigures(add, quick ? { rounds: 1, ms: 1_000 } : { rounds: 8, ms: RENEWAL_MS });
      const met = {
        noticeMs: notice.medianMs <= TARGETS.noticeMs,
        messagesPerMinute: idle.messagesPerMinute <= TARGETS.messagesPerMinute,
        questionRatio: question.ratio <= TARGETS.questionRatio,
      };
      return { notice, idle, question, targets: TARGETS, met };
    } finally {
      await Promise.all(agents.map((agent) => agent.close()));
      await daemon.stop();
      await mesh.dispose();
    }
  },
};

/** Resolves once the listener is ready, with the function that stops it. */
async function listen(agent, onNotice = () => {}): Promise<() => Promise<void>> {
  const [stop, events] = [new AbortController(), new EventEmitter()];
  const remark = () => events.emit('ready');
  const listener = new Listener({ withAgent: (work) => work(agent), onNotice, remark, maxWakes: 1_000 });
  const running = listener.run(stop.signal);
  await Promise.race([once(events, 'ready'), running]);
  return () => {
    stop.abort();
    return running;
  };
}

async function noticeFigures(add, samples: number) {
  const [sender, sleeper, reader] = [await add('sender'), await add('sleeper'), await add('reader')];
  const arrivals = new EventEmitter();
  const stop = await listen(sleeper, () => void arrivals.emit('sleeper'));
  const reading = new AbortController();
  const loop = (async () => {
    for await (const post of reader.read({ follow: true, signal: reading.signal })) {
      arrivals.emit('reader');
      await post.confirm();
    }
  })();
  const arrival = (to: string) => timed(() => Promise.all([once(arrivals, to), sender.post({ to, text: 'well?' })]));
  const [notices, reads] = [[], []];
  for (let n = 0; n < samples; n++) {
    notices.push(await arrival('sleeper'));
    await sleeper.confirmAddressed((await sleeper.addressed()).items);
    reads.push(await arrival('reader'));
  }
  reading.abort();
  await Promise.all([stop(), loop]);
  return {
    medianMs: Math.round(median(notices)),
    p95Ms: Math.round(quantile(notices, 0.95)),
    readLoopMs: rounded(median(reads), 1),
  };
}

/** Counts everything that each sends to the broker, pings included. Polling is that of `inbox --addressed --follow`. */
async function idleFigures(add, url: string, ms: number) {
  const ways = [await countedWayTo(url), await countedWayTo(url)];
  const stop = await listen(await add('idle', ways[0].url));
  const agent = await add('polling', ways[1].url);
  for (const way of ways) way.reset();
  await addressedPages(
    { agent, follow: true, waitMs: 0, stop: AbortSignal.timeout(ms), remark: () => {} },
    false,
  ).next();
  const [messagesPerMinute, pollingPerMinute] = ways.map((way) =>
    Math.round((Object.values(way.sent()).reduce((sum, count) => sum + count, 0) * 60_000) / ms),
  );
  await stop();
  for (const way of ways) way.close();
  return { messagesPerMinute, pollingPerMinute };
}

/** Rounds with and without the listeners take turns. In each, every listener renews its request once. */
async function questionFigures(add, { rounds, ms }) {
  const [asker, expert, sessions] = [await add('asker'), await add('expert'), []];
  void expert.work(({ message }) => textOf(message));
  while (sessions.length < LISTENERS) sessions.push(await add(`session${sessions.length}`));
  const meanOfQuestions = async () => {
    const began = performance.now();
    let count = 0;
    for (; performance.now() - began < ms; count++) await asker.ask({ to: 'expert', text: 'well?' });
    return (performance.now() - began) / count;
  };
  await meanOfQuestions();
  const turns = [];
  while (turns.length < rounds) {
    const alone = await meanOfQuestions();
    const stops = await Promise.all(
      sessions.map((agent, at) => pause((at * ms) / LISTENERS).then(() => listen(agent))),
    );
    turns.push({ alone, beside: await meanOfQuestions() });
    await Promise.all(stops.map((stop) => stop()));
  }
  return {
    listeners: LISTENERS,
    aloneMs: rounded(median(turns.map(({ alone }) => alone))),
    ratio: rounded(median(turns.map(({ alone, beside }) => beside / alone))),
  };
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}
