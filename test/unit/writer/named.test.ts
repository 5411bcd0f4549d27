/** A post that names somebody, and the grant of whoever is named, which was written before and is told after. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { buckets, chatSubject, keySubject } from '../../../src/domain/wire/subjects.ts';
import { encodeRow } from '../../support/memory/rows.ts';
import { bench, memberNamed, SPACE } from '../../support/period.ts';

const ann = memberNamed('ann');

/** A daemon that has heard a post on a live channel that names ann, and before it one that names nobody. */
async function mentioned() {
  let news = Promise.resolve();
  const world = bench({ pace: async (verb, leg) => (verb === 'rowWatch.follow' && leg === 'news' ? news : undefined) });
  const live = keySubject(buckets(SPACE).channels, 'lobby');
  world.broker.channels.publish({ subject: live, data: encodeRow({ deliveryClass: 'live' }) });
  const { fanout } = await world.period();
  await fanout.open();
  const post = (id: string, mentions: string[]) =>
    world.broker.chat.publish({
      subject: chatSubject(SPACE, 'local.bob', 'lobby'),
      data: encodeRow({ ...JSON.parse(new TextDecoder().decode(world.post('local.bob', 'lobby', id))), mentions }),
    });
  const heard = new Promise<void>((resolve) => {
    let count = 0;
    const waiting = () => (++count === 2 ? resolve() : undefined);
    fanout.subscribe({ waiting, lost: () => {} });
  });
  let tell = () => {};
  news = new Promise((resolve) => (tell = resolve));
  world.grant(ann, ['lobby']);
  post('p1', []);
  post('p2', ['ann']);
  await heard;
  return { ...world, fanout, tell };
}

it('the writer waits for earlier permission changes before it routes a mention, so a newly permitted agent gets it', async () => {
  const { fanout, broker, tell } = await mentioned();
  expect(await fanout.route()).toMatchObject({ posts: 1, entries: 0 });
  await fanout.settle();
  const routed = fanout.route();
  tell();
  expect(await routed).toMatchObject({ posts: 1, entries: 1 });
  await fanout.storeRound();
  expect(broker.inbox.all().map(({ subject }) => subject.includes(memberKey(ann)))).toEqual([true]);
});

it('the writer does not drop a mention while its check for permission changes times out, and routes it afterwards', async () => {
  const { fanout, faults, tally, tell } = await mentioned();
  tell();
  await fanout.route();
  await fanout.settle();
  const lift = faults.silent('rowWatch.caughtUp');
  for (let i = 0; i < 3; i++) expect(await fanout.route()).toMatchObject({ kind: 'silent' });
  lift();
  expect(await fanout.route()).toMatchObject({ entries: 1 });
  faults.silent('rowWatch.caughtUp');
  expect(await fanout.route()).toMatchObject({ entries: 1 });
  expect(tally.get('mentions.missed', 'nobody')).toBe(0);
});
