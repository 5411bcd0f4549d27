/** Whose posts a member at its quota still gets. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { buckets, chatSubject, keySubject, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { OwedCounts } from '../../../src/services/writer/owed.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { bench, memberNamed, SPACE } from '../../support/period.ts';
import { until } from '../../support/until.ts';

const ann = memberNamed('ann');
const key = memberKey(ann);

/** Writers, one after the other, that copy the posts of a channel to ann. */
async function writing(of: { quota: number; batchSize?: number }) {
  const world = bench(of);
  world.grant(ann);
  const join = () => {
    const row = { channel: 'ops', owner: 'local.ann', lifecycleUid: ann.uid, state: 'active', joinCursor: 0 };
    const subject = keySubject(buckets(SPACE).members, memberRowKey('ops', ann));
    world.broker.members.publish({
      subject,
      data: encodeRow({ ...row, generation: 1, writerIdentity: 'w', updatedAt: 1 }),
    });
  };
  let [period, pull, posted] = [undefined, undefined, 0];
  const restart = async () => {
    await pull?.stop();
    period = await world.period(period?.close());
    await period.fanout.open();
    pull = period.fanout.subscribe({ waiting: () => {}, lost: () => {} });
  };
  const send = async (senders: string[]) => {
    for (const sender of senders) {
      const from = `local.${sender}`;
      world.broker.chat.publish({
        subject: chatSubject(SPACE, from, 'ops'),
        data: world.post(from, 'ops', `${++posted}`),
      });
    }
    await until(() => period.fanout.position >= posted, 'the posts are received');
  };
  const fanOut = async () => {
    while ((await period.fanout.route()) !== undefined) {
      await period.fanout.storeRound();
      await period.fanout.settle();
    }
  };
  const post = (senders: string[]) => send(senders).then(fanOut);
  const pending = () =>
    world.broker.inbox.all().map(({ data }) => JSON.parse(Buffer.from(data).toString()).msg.from.id.slice(6));
  return { ...world, join, restart, send, fanOut, post, pending, period: () => period };
}

const times = (count: number, sender: string): string[] => Array(count).fill(sender);

it('a sender that fills a quota loses its own posts, and each other sender gets a hundredth of it, also over restarts', async () => {
  const { join, restart, post, pending, journal } = await writing({ quota: 300 });
  join();
  await restart();
  await post([...times(305, 'loop'), 'bob', 'loop', 'bob']);
  await restart();
  await post(['loop', 'bob', 'bob', ...times(4, 'carol')]);
  expect(pending()).toEqual([...times(300, 'loop'), ...times(3, 'bob'), ...times(3, 'carol')]);
  const told = { member: key, quota: 300, filledBy: 'local.loop', count: 300 };
  expect(journal.told('quota.reached')).toEqual([told, told]);
});

it('however posts fall into rounds and daemons, a member gets those that fit its quota or their sender’s allowance', async () =>
  await fc.assert(
    fc.asyncProperty(
      fc.integer({ min: 1, max: 6 }),
      fc.integer({ min: 1, max: 4 }),
      fc.array(fc.tuple(fc.boolean(), fc.array(fc.constantFrom('loop', 'loop', 'bob', 'carol', 'dave')))),
      async (quota, batchSize, bursts) => {
        const { join, restart, post, pending } = await writing({ quota, batchSize });
        join();
        await restart();
        const expected: string[] = [];
        for (const [isRestarted, senders] of bursts) {
          if (isRestarted) await restart();
          await post(senders);
          for (const sender of senders)
            if (expected.length < quota || !expected.includes(sender)) expected.push(sender);
        }
        expect(pending()).toEqual(expected);
      },
    ),
    { numRuns: 20 },
  ));

it('the posts that a join catches up with keep to the quota and the allowances, also if it is repeated', async () => {
  const { join, restart, post, pending, period } = await writing({ quota: 2 });
  await restart();
  await post(['loop', 'loop', 'loop', 'bob', 'bob']);
  join();
  await until(() => period().index.membership('ops', ann) !== undefined, 'the row is known');
  for (let attempt = 0; attempt < 2; attempt++)
    expect(await period().memberships.catchUp(memberRowKey('ops', ann), 0)).toMatchObject({ copies: 3 });
  expect(pending()).toEqual(['loop', 'loop', 'bob']);
});

it('a post is admitted while the senders of a member at its quota cannot be counted', async () => {
  const { join, restart, post, pending, faults } = await writing({ quota: 2 });
  join();
  await restart();
  await post(['loop', 'loop']);
  const lift = faults.silent('entries.page');
  await post(['loop']);
  lift();
  await post(['bob']);
  await post(['loop']);
  expect(pending()).toEqual(['loop', 'loop', 'loop', 'bob']);
});

it('an entry no longer counts for its sender once it is confirmed or removed, also while the senders are read', async () => {
  const { join, restart, post, period } = await writing({ quota: 10 });
  join();
  await restart();
  await post([...times(6, 'loop'), 'bob', 'bob', 'carol']);
  const owed = new OwedCounts();
  owed.add(key, 9);
  const counting = owed.countSenders(period().ports.entries, key);
  owed.add(key, -1, [7]);
  await counting;
  owed.add(key, -1, [9]);
  expect(Object.fromEntries(owed.bySender(key, [1, 2]))).toEqual({ 'local.loop': 4, 'local.bob': 1 });
  owed.add(key, -1);
  expect(owed.bySender(key, [])).toBeUndefined();
});
