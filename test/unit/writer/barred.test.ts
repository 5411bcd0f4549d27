/** A member whose grant does not cover its channel, and a wider grant that the writer has not heard of yet. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { chatSubject } from '../../../src/domain/wire/subjects.ts';
import { StoredBefore } from '../../../src/services/writer/stored-before.ts';
import { SPACE } from '../../support/period.ts';
import { ann, bob, startReader, turn } from '../../support/reader.ts';

/** Ann and bob are members of ops, which ann may not read. The writer has received a post there. */
async function posted({ isWidened }: { isWidened: boolean }) {
  let [news, tell] = [Promise.resolve(), () => {}];
  const world = await startReader({
    pace: async (verb, leg) => (verb === 'rowWatch.follow' && leg === 'news' ? news : undefined),
  });
  const { fanout } = world.serving;
  for (const member of [ann, bob]) world.writeRow('ops', {}, member);
  world.grant(ann, ['other']);
  await turn();
  await fanout.open();
  const heard = new Promise<void>((waiting) => fanout.subscribe({ waiting, lost: () => {} }));
  news = new Promise((resolve) => (tell = resolve));
  if (isWidened) world.grant(ann, ['ops']);
  const post = { seq: 1, subject: chatSubject(SPACE, 'local.zoe', 'ops'), data: world.post('local.zoe', 'ops', 'p1') };
  world.broker.chat.publish(post);
  await heard;
  return { ...world, fanout, tell, post };
}

it.each([
  ['gets no entry', false, []],
  ['gets its entry if a wider grant was stored before the post, and is told after it', true, [1]],
])('a member that could not read its channel %s', async (_, isWidened, expected) => {
  const { fanout, tell, entries } = await posted({ isWidened });
  const routed = fanout.route();
  await turn().then(tell);
  await routed;
  await fanout.storeRound();
  expect([entries(ann), entries(bob)]).toEqual([expected, [1]]);
});

it('a join catches up on a post although the writer has not heard of the grant that allows the join', async () => {
  const { fanout, post } = await posted({ isWidened: true });
  expect(await fanout.entriesFor([post], memberKey(ann), new StoredBefore())).toHaveLength(1);
});
