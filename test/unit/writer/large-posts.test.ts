/** Posts of a megabyte: what is sent at once stays small, however many there are and however many members get them. */
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { BATCH_BYTES } from '../../../src/domain/wire/batches.ts';
import { buckets, chatSubject, keySubject, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import type { MemoryStream } from '../../support/memory/stream.ts';
import { bench, memberNamed, SPACE } from '../../support/period.ts';
import { until } from '../../support/until.ts';

/** The post's text is its id, so it is in there twice. */
const HALF_A_MEGABYTE = 500_000;

/** The size of the largest batch that the stream gets, in bytes. */
function largestOf(stream: MemoryStream): () => number {
  const { mock } = vi.spyOn(stream, 'batch');
  const sizeOf = (messages: readonly { data: Uint8Array }[]) =>
    messages.reduce((sum, { data }) => sum + data.length, 0);
  return () => Math.max(...mock.calls.map(([messages]) => sizeOf(messages)));
}

/** A writer that has received this many posts on a channel with this many members. */
async function writing(of: { posts: number; members: number }) {
  const world = bench();
  const members = Array.from({ length: of.members }, (_, i) => memberNamed(`m${i}`));
  for (const member of members) {
    world.grant(member);
    const row = { channel: 'ops', owner: `local.${member.actor}`, lifecycleUid: member.uid, state: 'active' };
    world.broker.members.publish({
      subject: keySubject(buckets(SPACE).members, memberRowKey('ops', member)),
      data: encodeRow({ ...row, joinCursor: 0, generation: 1, writerIdentity: 'w', updatedAt: 1 }),
    });
  }
  const { fanout, lanes } = await world.period();
  await fanout.open();
  fanout.hear({ waiting: () => {}, lost: () => {} });
  const subject = chatSubject(SPACE, 'local.bob', 'ops');
  for (let i = 0; i < of.posts; i++)
    world.broker.chat.publish({ subject, data: world.post('local.bob', 'ops', `${i}`.padEnd(HALF_A_MEGABYTE)) });
  await until(() => fanout.position >= of.posts, 'the posts are received');
  /** Copies everything that waits, and answers in how many rounds. */
  const copyAll = async () => {
    for (let rounds = 0; ; rounds++) {
      if ((await fanout.route()) === undefined) return rounds;
      expect(await fanout.storeRound()).toEqual({ kind: 'stored' });
      await fanout.settle();
    }
  };
  return { ...world, fanout, lanes, copyAll, keys: members.map(memberKey) };
}

it('one that many members get is stored in several batches', async () => {
  const { broker, copyAll } = await writing({ posts: 1, members: 18 });
  const largest = largestOf(broker.inbox);
  expect(await copyAll()).toBe(1);
  expect(broker.inbox.size).toBe(18);
  expect(largest()).toBeLessThanOrEqual(BATCH_BYTES);
});

it('its entries are counted once each, also if only some of the batches are stored at first', async () => {
  const { fanout, faults, tally } = await writing({ posts: 1, members: 18 });
  await fanout.route();
  const answer = faults.hold('entries.storeAll', 1);
  faults.silent('entries.storeAll', 1);
  const storing = fanout.storeRound();
  answer();
  expect(await storing).toMatchObject({ kind: 'silent' });
  expect(await fanout.storeRound()).toEqual({ kind: 'duplicate' });
  expect(await fanout.storeEach()).toEqual({ kind: 'stored' });
  expect(tally.get('copies.stored')).toBe(18);
});

it('many for one member are copied in several rounds, and handed off in several batches', async () => {
  const { broker, lanes, copyAll, keys } = await writing({ posts: 18, members: 1 });
  const [key = ''] = keys;
  await lanes.recover(key);
  await lanes.authorize(key, 1);
  expect(await copyAll()).toBe(2);
  const largest = largestOf(broker.dlv);
  while ((await lanes.authorize(key, 1)).type === 'batch.authorized') {
    await lanes.handOff(key);
    await lanes.markHandedOff(key);
  }
  expect(broker.dlv.size).toBe(18);
  expect(largest()).toBeLessThanOrEqual(BATCH_BYTES);
});
