import { describe, expect, it } from 'vitest';
import { buckets, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { writeRow } from '../../../src/services/nats/rows/rows.ts';
import { fixtureOfEachTest, joinDurably, readAll, textOf, untilHandedOff } from '../../support/agents.ts';

const fixture = fixtureOfEachTest();
const CHANNEL = 'team.general';

describe('a leave', () => {
  it('after a leave, the client does not surface a live post that was still waiting for its copy', async () => {
    await fixture.serve();
    const alice = await fixture.connect(await fixture.add('alice'));
    const bob = await fixture.connect(await fixture.add('bob'), { preferDurableMs: 50 });
    await joinDurably(bob, CHANNEL);
    await joinDurably(bob, 'team.other');
    // Without a daemon no copy comes, and what is durable stays so.
    await fixture.unserve();
    await alice.post({ channel: CHANNEL, text: 'left' });
    // Bob's connection has it before it has the answer to this.
    await bob.post({ channel: CHANNEL, text: 'own' });
    expect(await bob.leave(CHANNEL)).toMatchObject({ left: false });
    await alice.post({ channel: 'team.other', text: 'after' });
    expect((await readAll(bob, { limit: 1, idleMs: 60_000 })).map(textOf)).toEqual(['after']);
  });

  it.each(['answered', 'unanswered'])(
    'after an %s leave, the client surfaces none of the copies it had prefetched',
    async (how) => {
      await fixture.serve();
      const [alice, added] = [await fixture.connect(await fixture.add('alice')), await fixture.add('bob')];
      await joinDurably(await fixture.connect(added), CHANNEL);
      await Promise.all(Array.from({ length: 40 }, () => alice.post({ channel: CHANNEL, text: 'post' })));
      const bob = await fixture.connect(added);
      await untilHandedOff(bob, 40);
      if (how === 'unanswered') await fixture.unserve();
      let seen = 0;
      for await (const post of bob.read()) {
        await post.confirm();
        if (++seen === 20) expect(await bob.leave(CHANNEL)).toMatchObject({ left: how === 'answered' });
      }
      expect(seen).toBe(20);
    },
  );

  it('a leave reports failure, with the reason, when the membership row cannot be read', async () => {
    await fixture.serve();
    const bob = await fixture.add('bob');
    await joinDurably(await fixture.connect(bob), CHANNEL);
    await fixture.unserve();
    const connection = await fixture.mesh.connect('delivery');
    const row = { connection, bucket: buckets(fixture.mesh.space).members, key: memberRowKey(CHANNEL, bob.member) };
    await writeRow({ ...row, value: { state: 'nonsense' } });
    await fixture.serve();
    const again = await fixture.connect(bob);
    expect(await again.leave(CHANNEL)).toEqual({
      channel: CHANNEL,
      left: false,
      dropped: 0,
      reason: 'the row of this membership cannot be read',
    });
  });

  it('after a leave, the client does not surface the channel history that it had already requested', async () => {
    await fixture.serve();
    const alice = await fixture.connect(await fixture.add('alice'));
    for (const text of ['old one', 'old two']) await alice.post({ channel: CHANNEL, text });
    const joined = Promise.withResolvers<void>();
    const bob = await fixture.connect(await fixture.add('bob'), {
      onStanding: () => joined.resolve(),
    });
    const joining = bob.join(CHANNEL, { backfill: 10 });
    await joined.promise;
    // The history is asked for now; no answer can be here yet.
    await Promise.all([joining, bob.leave(CHANNEL)]);
    expect((await readAll(bob, { idleMs: 0 })).map(textOf)).toEqual([]);
  });
});
