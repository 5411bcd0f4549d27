/** Large posts for members that are away: what the store holds, and what each kind of client gets when it comes back. */
import { expect, it } from 'vitest';
import { streams } from '../../../src/domain/wire/subjects.ts';
import { connectAsAccount, fixtureOfEachTest, joinDurably, readAll, textOf } from '../../support/agents.ts';
import { Agent as StockAgent } from '../../support/delivery/agent.ts';
import { countIn, owedTo } from '../../support/delivery/store.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const CHANNEL = 'team.logs';
/** Three of these fit into the bound. */
const textFor = (n: number) => `${n} `.padEnd(300_000, 'x');
const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, n) => from + n);
const numberOf = (text: unknown) =>
  text === textFor(Number.parseInt(String(text), 10)) ? Number.parseInt(String(text), 10) : -1;

/** Bob and Carol joined with our client and went away; then Alice posted so many. */
async function away(posts: number) {
  await fixture.serve();
  const { mesh } = fixture;
  const [bob, carol] = [await StockAgent.add(mesh, 'bob'), await StockAgent.add(mesh, 'carol')];
  const connect = (agent: StockAgent) => fixture.connect(agent as never);
  for (const agent of [bob, carol]) {
    const client = await connect(agent);
    await joinDurably(client, CHANNEL);
    await client.close();
  }
  const alice = await fixture.connect(await fixture.add('alice'));
  const post = async (which: number[]) => {
    for (const n of which) await alice.post({ channel: CHANNEL, text: textFor(n) });
  };
  const store = await connectAsAccount(mesh);
  const has = ({ member }: StockAgent, entries: number, copies: number) =>
    until(
      async () => {
        const owed = await owedTo(mesh, store, member);
        return owed.entries === entries && owed.copies === copies;
      },
      () => owedTo(mesh, store, member),
    );
  const restart = async () => {
    await fixture.unserve();
    await fixture.serve();
  };
  await post(numbers(posts));
  for (const agent of [bob, carol]) await has(agent, posts, 3);
  return {
    bob,
    carol,
    connect,
    post,
    has,
    restart,
    inInbox: (filter?: string) => countIn(store, streams('main').inbox, filter),
  };
}

it('a member that was away gets all 40 large pending posts in one read, also after a daemon restart', async () => {
  const { bob, carol, connect, post, has, restart, inInbox } = await away(40);
  expect(await inInbox('cotal.main.dinbox.=body')).toBe(40);
  await restart();
  const back = await connect(bob);
  expect((await readAll(back, { idleMs: 0 })).map(textOf).map(numberOf)).toEqual(numbers(40));
  await post(numbers(6, 40));
  await has(bob, 6, 3);
  await has(carol, 46, 3);
  for (const agent of [back, await connect(carol)]) await agent.leave(CHANNEL);
  await until(async () => (await inInbox()) === 0, inInbox);
});

it('peek() and take() also return the large posts that were not handed off while their member was away', async () => {
  const { bob, connect, has } = await away(20);
  const back = await connect(bob);
  const seen = [];
  for (let page = await back.peek(); ; page = await back.peek({ after: page.after })) {
    seen.push(...page.items.map((item) => numberOf(textOf({ message: item.msg } as never))));
    if (!page.more) break;
  }
  expect(seen).toEqual(numbers(20));
  await has(bob, 20, 3);
  for await (const post of back.read({ limit: 4 })) await post.retryLater({ delayMs: 60_000 });
  const batch = await back.take({ limit: 6 });
  expect(batch.posts.map(textOf).map(numberOf)).toEqual(numbers(6, 4));
  await batch.confirm();
  expect((await back.pendingCount()).handedOff).toBeLessThan(16);
});

it('the 1 MiB limit on an offline member’s copies is lifted while the member is reading', async () => {
  const { bob, connect, post, has } = await away(3);
  const read = (await connect(bob)).openRead();
  expect(await read.take({ limit: 4 })).toHaveLength(3);
  await post(numbers(4, 3));
  await has(bob, 7, 4);
  expect((await read.take()).map(textOf).map(numberOf)).toEqual(numbers(4, 3));
  await read.end();
});

it('the 1 MiB limit on an offline member’s copies does not apply to a member that joined with a plain NATS client', async () => {
  const { bob, carol, post, has, restart } = await away(12);
  await bob.join(CHANNEL);
  expect((await bob.asked('pendingCount', {})).handedOff).toBe(12);
  await restart();
  await post([12]);
  await has(bob, 13, 13);
  await has(carol, 13, 3);
});

it('the 1 MiB limit on an offline member’s copies is lifted once the member confirms with a plain NATS client', async () => {
  const { bob, has } = await away(12);
  await bob.read(1);
  await has(bob, 11, 11);
});

it('a post held back by a member’s 1 MiB limit on copies is handed off once it leaves the channel that filled the limit', async () => {
  const { bob, connect, has } = await away(4);
  const back = await connect(bob);
  await joinDurably(back, 'team.other');
  await (await fixture.connect(await fixture.add('dave'))).post({ channel: 'team.other', text: textFor(0) });
  await has(bob, 5, 3);
  await back.leave(CHANNEL);
  await has(bob, 1, 1);
});
