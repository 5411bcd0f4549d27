/**
 * What the history costs a question with an id of its own, a child job, and `job()` for an answered job. Two teams on one mesh
 * take turns: one begins without a history, and the other has 10,000 questions and answers of 4 KB behind it.
 */
import { randomUUID } from 'node:crypto';
import { type Agent, textOf } from 'plane3/client';
import type { Asked } from '../bench.ts';
import { median, rounded } from '../figures.ts';

const POSTS = 10_000;
const FILLING_LANES = 100;
const TURNS = 100;

async function timed(call: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await call();
  return performance.now() - began;
}

async function team(add: (name: string) => Promise<Agent>, name: string, posts: number) {
  const [user, planner, expert] = [
    await add(`${name}_user`),
    await add(`${name}_planner`),
    await add(`${name}_expert`),
  ];
  const to = expert.name;
  void expert.work(({ message }) => textOf(message), { concurrency: FILLING_LANES });
  let left = posts;
  const fill = async (): Promise<void> => {
    while (left-- > 0) await planner.ask({ to, text: 'x'.repeat(4_000) });
  };
  await Promise.all(Array.from({ length: FILLING_LANES }, fill));
  await planner.pendingCount();
  void planner.work(async ({ ask }) => String(await timed(() => ask({ to, text: 'well?' }))));

  return async (): Promise<Record<string, number>> => {
    const id = randomUUID();
    return {
      ownId: await timed(() => planner.ask({ to, id, text: 'well?' })),
      job: await timed(() => planner.job({ to, id })),
      child: Number(textOf(await user.ask({ to: planner.name, text: 'ask the expert' }))),
      randomId: await timed(() => planner.ask({ to, text: 'well?' })),
    };
  };
}

export async function inFullHistory(add: (name: string) => Promise<Agent>, { quick, say }: Asked) {
  say('filling a history');
  const posts = quick ? POSTS / 20 : POSTS;
  const teams = { full: await team(add, 'full', posts), empty: await team(add, 'empty', 0) };
  const first = { full: await teams.full(), empty: await teams.empty() };
  const turns: (typeof first)[] = [];
  while (turns.length < (quick ? 5 : TURNS)) {
    say(`turn ${turns.length + 1} in a full history`);
    const order = turns.length % 2 === 0 ? ['full', 'empty'] : ['empty', 'full'];
    const turn = { ...first };
    for (const each of order) turn[each] = await teams[each]();
    turns.push(turn);
  }
  const figuresOf = (call: string) => {
    const [fullMs, emptyMs] = ['full', 'empty'].map((each) => median(turns.map((turn) => turn[each][call])));
    return { ratio: rounded(fullMs / emptyMs), fullMs: rounded(fullMs, 1), emptyMs: rounded(emptyMs, 1) };
  };
  return {
    posts,
    firstReadMs: Math.round(first.full.ownId),
    ...Object.fromEntries(Object.keys(first.full).map((call) => [call, figuresOf(call)])),
  };
}
