/** The broker writes a consumer's state up to 100 ms late, so one that is killed forgets its last deliveries. */
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ParkNowError, textOf } from '../../../src/client/client.ts';
import { deliveryConsumer } from '../../../src/domain/wire/subjects.ts';
import { fixtureOfEachTest, joinDurably } from '../../support/agents.ts';
import { until } from '../../support/until.ts';

const fixture = fixtureOfEachTest();
const channel = 'team.jobs';

async function stage() {
  await fixture.serve();
  const { mesh } = fixture;
  const alice = await fixture.connect(await fixture.add('alice'));
  const added = await fixture.add('bob');
  const bob = await fixture.connect(added, { timeoutMs: 2_000, preferDurableMs: 60_000 });
  await joinDurably(bob, channel);
  const post = (text) => until(() => alice.post({ channel, text, id: text }), 'the post is not stored');
  await post('zero');
  await (await bob.take({ waitMs: 60_000 })).confirm();

  /** Returns a crash, after which the broker knows no delivery from now on. */
  async function checkpoint() {
    await mesh.stopBroker();
    const [file] = globSync(join(mesh.root, '.cotal/**', deliveryConsumer(bob.member), 'o.dat'));
    const state = readFileSync(file);
    await mesh.startBroker();
    return async () => {
      await mesh.killBroker();
      writeFileSync(file, state);
      await mesh.startBroker();
    };
  }

  const [runs, outcomes] = [[], []];
  const gate = Promise.withResolvers();
  const work = (options, end = () => {}) =>
    bob.work(
      async ({ message }) => {
        runs.push(textOf(message));
        await gate.promise;
        end(textOf(message));
      },
      { ...options, onOutcome: ({ id, outcome }) => outcomes.push(`${id} ${outcome}`) },
    );
  const running = async (text) => {
    await post(text);
    await until(() => runs.includes(text), `${text} does not run`);
  };
  const ended = (count) =>
    until(
      () => outcomes.length === count,
      () => outcomes,
    );
  const copiesLeft = async () => (await until(() => bob.pendingCount(), 'no daemon answers')).handedOff;
  return { bob, added, post, checkpoint, work, running, finish: gate.resolve, ended, runs, outcomes, copiesLeft };
}

it.each([
  ['confirms', 'confirmed'],
  ['parks', 'parked'],
])('a worker with one slot %s a forgotten job without another run, and takes the next', async (_, outcome) => {
  const { post, checkpoint, work, running, finish, ended, runs, outcomes, copiesLeft } = await stage();
  const crash = await checkpoint();
  const working = work({ limit: 2 }, (text) => {
    if (text === 'one' && outcome === 'parked') throw new ParkNowError('hopeless');
  });
  await running('one');
  await crash();
  finish();
  await ended(1);
  expect(await copiesLeft()).toBe(0);
  await post('two');
  await working;
  expect([runs, outcomes]).toEqual([
    ['one', 'two'],
    [`one ${outcome}`, 'two confirmed'],
  ]);
});

it('a job that the broker remembers is really confirmed, although a later one was delivered anew', async () => {
  const { checkpoint, work, running, finish, runs, copiesLeft } = await stage();
  const working = work({ concurrency: 3, limit: 3 });
  await running('remembered');
  const crash = await checkpoint();
  await running('forgotten');
  await crash();
  await running('new');
  finish();
  await working;
  expect([runs, await copiesLeft()]).toEqual([['remembered', 'forgotten', 'new'], 0]);
});

it('the confirmation of a forgotten job counts no delivery of another job', async () => {
  const { bob, added, post, checkpoint, copiesLeft } = await stage();
  const crash = await checkpoint();
  await post('good');
  await post('done');
  await until(async () => (await copiesLeft()) === 2, 'no copies');
  const other = await fixture.connect(added);
  const [good] = await other.openRead().take({ limit: 1, waitMs: 60_000 });
  const [done] = await bob.openRead().take({ limit: 1, waitMs: 60_000 });
  await other.close();
  await crash();
  await copiesLeft();
  await until(async () => (await done.confirm()).kind !== 'unanswered', 'it is not confirmed');
  const [next] = (await (await fixture.connect(added)).take({ waitMs: 60_000 })).posts;
  expect([next.seq, next.attempt, await copiesLeft()]).toEqual([good.seq, 1, 1]);
});

it('a reader that only repeats its confirmation gets an answer, also without a daemon', async () => {
  const { bob, post, checkpoint } = await stage();
  const crash = await checkpoint();
  await post('one');
  const [held] = await bob.openRead().take({ waitMs: 60_000 });
  expect(held.durable).toBe(true);
  await fixture.unserve();
  await crash();
  expect((await held.confirm()).kind).toBe('unanswered');
  await until(async () => (await held.confirm()).kind === 'confirmed', 'it is not confirmed');
});
