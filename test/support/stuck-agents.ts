/** A program with agents in each kind of trouble, and some that only look so. Its arguments: the broker, and the folder of credentials. */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { connectAgent, NotNowError } from '../../src/client/client.ts';

// A step of the shifted wall clock then ages the runs too.
const began = Date.now();
performance.now = () => Date.now() - began;

const [url, folder] = process.argv.slice(2);
const as = (name: string) => connectAgent({ url, creds: readFileSync(`${folder}/local.${name}.creds`, 'utf8') });
const hang = ({ signal }) => new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));

const boss = await as('boss');
for (const to of ['hung', 'hung', 'hung', 'poison', 'ratelim', 'deaf', 'frozen', 'quick']) {
  await boss.post({ to, text: 'secret words' });
}
await boss.post({ to: 'parent', text: 'secret words', id: `-it's ${'long '.repeat(50)}` });
await boss.post({ channel: 'team.build', text: 'secret words', id: 'build' });
for (let n = 0; n < 600; n++) await boss.post({ channel: 'team.news', text: 'secret words' });
await boss.post({ to: 'steady', text: 'secret words' });
await boss.post({ to: 'looping', text: 'secret words' });
await boss.post({ channel: 'team.mail', text: 'secret words' });

function advance(job) {
  setInterval(() => job.progress(`secret ${Date.now()}`), 1_000);
  return hang(job);
}
const handlers = {
  steady: advance,
  mailer: advance,
  hung: (job) => {
    job.progress('secret \u001b[31mnote');
    return hang(job);
  },
  builder: hang,
  parent: (job) => job.ask({ to: 'frozen', text: 'secret words' }),
  poison: () => Promise.reject(new Error('secret error')),
  ratelim: () => Promise.reject(new NotNowError('secret error', { delayMs: 3_600_000 })),
  later: () => Promise.reject(new NotNowError('secret error', { delayMs: 3_600_000 })),
  quick: () => 'done',
  busy: () => new Promise((resolve) => setTimeout(resolve, 1_000)),
};
for (const [name, handler] of Object.entries(handlers)) {
  void (await as(name)).work(handler, { attempts: 1 });
}
// Its waits are too short for a report.
void (await as('looping')).work(
  async ({ progress }) => {
    for (const step of ['fetching', 'parsing']) {
      progress(step);
      await pause(1_000);
    }
    throw new NotNowError('secret error', { delayMs: 1 });
  },
  { backoffMs: 1 },
);
for await (const post of (await as('deaf')).read({ follow: true })) await post.retryLater({ delayMs: 3_600_000 });
