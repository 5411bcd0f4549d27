/**
 * A worker of the model of trees, with default options but for its slots. A job's text is its path, such as `3/0/1`. Above the
 * last level, a job asks two children; a job of a `hasty` request takes the first answer.
 * One of an `impatient` request waits again after each timeout. The test ends the runs of the last level, unless their request is `passing`.
 */
import { readFileSync } from 'node:fs';
import { client } from './product.ts';

const [url, credsPath, below] = process.argv.slice(2);
const report = (event: string, path: string): Promise<unknown> =>
  new Promise((sent) => process.send({ event, path }, sent));
const gates = new Map<string, (how: string) => void>();
process.on('message', ({ path, how }) => gates.get(path)?.(how));
process.on('disconnect', () => process.exit(1));
const stop = new AbortController();
process.on('SIGTERM', () => stop.abort());

async function answer(path: string, { ask, signal }): Promise<string> {
  if (path.startsWith('passing')) return below ? client.textOf(await ask({ to: below, text: `${path}/0` })) : path;
  if (below === undefined) {
    const how = await new Promise((resolve, reject) => {
      gates.set(path, resolve);
      signal.addEventListener('abort', () => reject(signal.reason));
    });
    if (how === 'park') throw new client.ParkNowError('hopeless');
    return path;
  }
  const options = path.startsWith('impatient') ? { waitMs: 1_000 } : {};
  const replyTo = (question) =>
    ask(question, options).catch((error) => {
      if (error.code !== 'ask.timeout') throw error;
      void report('timed out', path);
      return replyTo({ ...question, id: error.facts.id });
    });
  const answers = [0, 1].map(async (n) => client.textOf(await replyTo({ to: below, text: `${path}/${n}` })));
  return path.startsWith('hasty') ? Promise.race(answers) : (await Promise.all(answers)).join(' ');
}

const agent = await client.connectAgent({ url, creds: () => readFileSync(credsPath), timeoutMs: 15_000 });
const paths = new Map<string, string>();
await agent.work(
  async (job) => {
    const path = client.textOf(job.message);
    paths.set(job.message.id, path);
    const answering = answer(path, job);
    void report('started', path);
    try {
      const text = await answering;
      // The test has to know of a success before anything follows from it.
      await report('succeeded', path);
      return text;
    } finally {
      void report('ended', path);
    }
  },
  {
    concurrency: 64,
    signal: stop.signal,
    onOutcome: ({ outcome, id }) => void (paths.has(id) && report(outcome, paths.get(id))),
  },
);
await agent.close();
process.exit(0);
