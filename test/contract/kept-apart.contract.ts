import { describe, expect, it } from 'vitest';
import { directChannel } from '../../src/domain/client/direct.ts';
import { memberKey } from '../../src/domain/names.ts';
import { entryOf, type Fixture } from './fixture.ts';

/** Parked posts and the outcomes of child jobs share INBOX with the entries. No removal of one kind takes another. */
export function keptApartContract(on: () => Fixture): void {
  /** Two members, each with an entry, two parked posts on `ops` and one on `dev`, and an outcome of two jobs. */
  async function scene() {
    const fixture = on();
    const { entries, parked, kept } = await fixture.ports();
    const members = [await fixture.member(), await fixture.member()];
    for (const member of members) {
      for (const [i, channel] of ['ops', 'ops', 'dev'].entries()) {
        await parked.store({ ...entryOf(fixture.space, member, { channel, seq: i + 1 }), note: { reason: 'failed' } });
      }
      const outcomes = ['a', 'b'].map((job, i) => {
        const { data } = entryOf(fixture.space, member, { channel: directChannel(member.actor), seq: i + 4 });
        return { kept: 'outcome', member, job, data, id: `${memberKey(member)}/${job}` };
      });
      await entries.storeAll({ entries: [...outcomes, entryOf(fixture.space, member, { channel: 'ops', seq: 6 })] });
    }
    const postsOf = async (member) => {
      const all = { member, after: 0, limit: 10 };
      const held = [
        (await parked.page(all)).posts,
        (await kept.outcomes(all)).items,
        (await entries.page(all)).entries,
      ];
      return held.flatMap((each) => each.map(({ entry }) => entry.seq)).join('');
    };
    const upTo = (await entries.counts({})).lastSeq;
    return { entries, parked, kept, member: members[0], upTo, left: () => Promise.all(members.map(postsOf)) };
  }

  describe('parked posts and kept outcomes', () => {
    it('a purge of parked posts takes those of one membership up to its sequence, and a removal takes one', async () => {
      const { parked, member, upTo, left } = await scene();
      const [first, , third] = (await parked.page({ member, after: 0, limit: 3 })).posts;
      const group = { member, channel: 'ops', generation: 1 };
      await parked.purge({ group: { ...group, generation: 2 }, upTo });
      await parked.purge({ group, upTo: first.key });
      expect(await left()).toEqual(['23456', '123456']);
      await parked.purge({ group, upTo });
      expect(await left()).toEqual(['3456', '123456']);
      await parked.remove(third);
      expect(await left()).toEqual(['456', '123456']);
    });

    it('a purge of outcomes takes those of one job of one member', async () => {
      const { kept, member, upTo, left } = await scene();
      await kept.purge({ member, job: 'a', upTo });
      expect(await left()).toEqual(['12356', '123456']);
    });

    it('a purge of entries takes neither, for one member or for all', async () => {
      const { entries, member, upTo, left } = await scene();
      await entries.purge({ member, upTo });
      expect(await left()).toEqual(['12345', '123456']);
      await entries.purgeOfAll({ channel: undefined, upTo, seqs: [upTo] });
      expect(await left()).toEqual(['12345', '12345']);
    });
  });
}
