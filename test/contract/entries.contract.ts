import { beforeAll, describe, expect, it } from 'vitest';
import { type Member, memberKey } from '../../src/domain/names.ts';
import { MEMBER_HEADER, WRITER_HEADER } from '../../src/domain/wire/entry.ts';
import { entriesOf } from '../../src/domain/wire/subjects.ts';
import type { Entries } from '../../src/services/ports.ts';
import { entryOf, type Fixture, freshChannel, json, text } from './fixture.ts';

/** The pending entries. */
export function entriesContract(on: () => Fixture): void {
  describe('entries', () => {
    let entries: Entries;
    let fixture: Fixture;
    beforeAll(async () => {
      fixture = on();
      entries = (await fixture.ports()).entries;
    });
    const of = (member: Member, seq: number, more: Partial<Parameters<typeof entryOf>[2]> = {}) =>
      entryOf(fixture.space, member, { channel: 'ops', seq, ...more });
    const store = async (...all: ReturnType<typeof of>[]) => {
      const outcome = await entries.storeAll({ entries: all });
      if (outcome.kind !== 'stored') throw new Error(JSON.stringify(outcome));
      return outcome.lastSeq;
    };
    const seqsOf = async (member: Member, after = 0, limit = 100) => {
      const page = await entries.page({ member, after, limit });
      if (page.kind !== 'read') throw new Error(JSON.stringify(page));
      return page.entries.map(({ seq }) => seq);
    };

    it('storing a batch of entries keeps their order and returns the sequence of the last one', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const last = await store(of(ann, 1), of(bob, 1), of(ann, 2));
      expect(await seqsOf(ann)).toEqual([last - 2, last]);
      expect(await seqsOf(bob)).toEqual([last - 1]);
    });

    it('a batch of entries with an already stored id is refused whole, but storing them one by one adds the new ones', async () => {
      const ann = await fixture.member();
      await store(of(ann, 1, { id: `${memberKey(ann)}/1` }));
      const again = [of(ann, 2), of(ann, 1, { id: `${memberKey(ann)}/1` })];
      expect(await entries.storeAll({ entries: again })).toEqual({ kind: 'duplicate' });
      expect(await seqsOf(ann)).toHaveLength(1);
      expect(await entries.storeEach({ entries: again })).toEqual({ kind: 'stored', known: [1], refused: [] });
      expect(await seqsOf(ann)).toHaveLength(2);
      expect(await entries.storeEach({ entries: again })).toEqual({ kind: 'stored', known: [0, 1], refused: [] });
      expect(await seqsOf(ann)).toHaveLength(2);
    });

    it('when a batch is refused for a duplicate, storing its entries one by one gives each member exactly one entry', async () => {
      const members = [await fixture.member(), await fixture.member(), await fixture.member()];
      const round = members.map((member) => of(member, 1, { id: `${memberKey(member)}/1` }));
      await store(...round.slice(1, 2));
      expect(await entries.storeAll({ entries: round })).toEqual({ kind: 'duplicate' });
      expect(await entries.storeEach({ entries: round })).toMatchObject({ kind: 'stored', refused: [] });
      for (const member of members) expect(await seqsOf(member)).toHaveLength(1);
    });

    it('a batch of entries that has the same id twice is refused as a duplicate', async () => {
      const ann = await fixture.member();
      const twice = () => of(ann, 1, { id: `${memberKey(ann)}/twice` });
      expect(await entries.storeAll({ entries: [twice(), twice()] })).toEqual({ kind: 'duplicate' });
      expect(await seqsOf(ann)).toEqual([]);
    });

    it('entries without an id are never deduplicated', async () => {
      const ann = await fixture.member();
      await store(of(ann, 1, { id: null }), of(ann, 2, { id: null }));
      await store(of(ann, 1, { id: null }));
      expect(await seqsOf(ann)).toHaveLength(3);
    });

    it('storing an entry again is refused as a duplicate, even after the first one was removed', async () => {
      const ann = await fixture.member();
      const seq = await store(of(ann, 1, { id: `${memberKey(ann)}/gone` }));
      await entries.remove({ seqs: [seq] });
      expect(await entries.storeAll({ entries: [of(ann, 1, { id: `${memberKey(ann)}/gone` })] })).toEqual({
        kind: 'duplicate',
      });
    });

    it('an entry that is too large fails its whole batch, but only itself when entries are stored one by one', async () => {
      const ann = await fixture.member();
      const large = of(ann, 2, { body: 'x'.repeat((await fixture.ports()).maxPayload()) });
      expect(await entries.storeAll({ entries: [of(ann, 1), large] })).toMatchObject({
        kind: 'refused',
        code: '10054',
      });
      expect(await seqsOf(ann)).toEqual([]);
      expect(await entries.storeEach({ entries: [of(ann, 1), large, of(ann, 3)] })).toEqual({
        kind: 'stored',
        known: [],
        refused: [{ index: 1, code: '10054' }],
      });
      expect(await seqsOf(ann)).toHaveLength(2);
      expect(await entries.storeEach({ entries: [large] })).toEqual({
        kind: 'stored',
        known: [],
        refused: [{ index: 0, code: '10054' }],
      });
    });

    it('the entries of all members are read in pages, each with its member', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const last = await store(of(ann, 1), of(bob, 2), of(ann, 3), of(bob, 4));
      const page = await entries.pageOfAll({ after: last - 4, limit: 3 });
      expect(page).toMatchObject({ kind: 'read', more: true, upTo: last - 1 });
      if (page.kind !== 'read') return;
      expect(page.held.map(({ key, held }) => [key, held.seq, held.entry?.seq])).toEqual([
        [memberKey(ann), last - 3, 1],
        [memberKey(bob), last - 2, 2],
        [memberKey(ann), last - 1, 3],
      ]);
      expect(await entries.pageOfAll({ after: last - 1, limit: 3 })).toMatchObject({ upTo: last, more: false });
      expect(await entries.pageOfAll({ after: last, limit: 3 })).toEqual({
        ...{ kind: 'read', held: [], upTo: last, more: false },
      });
    });

    it('a member’s entries are read in ascending pages above a sequence, with their posts unchanged', async () => {
      const ann = await fixture.member();
      const all = Array.from({ length: 7 }, (_, n) => of(ann, n + 1));
      const last = await store(...all);
      const first = last - 6;
      const page = await entries.page({ member: ann, after: first, limit: 3 });
      expect(page).toMatchObject({ kind: 'read', more: true, left: 3 });
      if (page.kind !== 'read') return;
      expect(page.entries.map(({ seq }) => seq)).toEqual([first + 1, first + 2, first + 3]);
      expect(page.entries[0]?.entry).toEqual({ channel: 'ops', seq: 2, reason: 'durable-channel', generation: 1 });
      expect(Buffer.from(page.entries[0]?.post ?? []).toString()).toBe(Buffer.from(all[1]?.post ?? []).toString());
      expect(page.entries[0]?.storedAt).toBeGreaterThan(1_700_000_000_000);
      expect(await entries.page({ member: ann, after: first + 3, limit: 3 })).toMatchObject({ more: false });
      expect(await entries.page({ member: ann, after: last, limit: 3 })).toEqual({
        kind: 'read',
        entries: [],
        more: false,
        left: 0,
      });
    });

    it.each<[how: string, between: number]>([
      ['a few', 1],
      ['hundreds of', 250],
    ])(
      'reading a member’s entries by sequence leaves out a removed one, when %s entries of another member lie in between',
      async (_how, between) => {
        const [ann, bob] = [await fixture.member(), await fixture.member()];
        const others = () => Array.from({ length: between }, (_, n) => of(bob, n + 1));
        const first = await store(of(ann, 1));
        await store(...others());
        const second = await store(of(ann, 2));
        await store(...others());
        const third = await store(of(ann, 3));
        const last = await store(...others(), of(ann, 4));
        await entries.remove({ seqs: [second] });
        const seqs = [first, second, third];
        const read = await entries.at({ member: ann, seqs });
        expect(read).toMatchObject({ kind: 'read', readTo: third });
        if (read.kind !== 'read') return;
        expect(read.entries.map(({ seq, entry }) => [seq, entry?.seq])).toEqual([
          [first, 1],
          [third, 3],
        ]);
        expect(await entries.at({ member: ann, seqs: [second] })).toEqual({
          kind: 'read',
          entries: [],
          readTo: second,
        });
        expect(await entries.at({ member: ann, seqs: [last + 5] })).toMatchObject({ entries: [], readTo: last + 5 });
      },
    );

    it('reading a member’s entries by sequence returns no entries and reports a reused sequence if one of them belongs to another member', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const first = await store(of(ann, 1));
      const last = await store(...Array.from({ length: 250 }, (_, n) => of(bob, n + 1)));
      expect(await entries.at({ member: ann, seqs: [first, last] })).toEqual({ kind: 'given-anew' });
    });

    it('forged entries are marked as invalid with a reason, and do not block reading the other entries', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const { space } = fixture;
      const subject = entriesOf(space, ann).replace('>', 'ops');
      const ours = { [WRITER_HEADER]: 'i1', [MEMBER_HEADER]: memberKey(ann) };
      const good = of(ann, 5);
      await fixture.steer({ subject, data: good.data });
      await fixture.steer({
        subject,
        data: good.data,
        headers: { [WRITER_HEADER]: 'i1', [MEMBER_HEADER]: memberKey(bob) },
      });
      await fixture.steer({ subject, data: text('{"error":{"code":404}}'), headers: ours });
      await fixture.steer({ subject, data: text(''), headers: ours });
      await fixture.steer({ subject, data: text(''), headers: {} });
      await fixture.steer({ subject: `${subject}.x`, data: good.data, headers: ours });
      await fixture.steer({ subject: `${subject}$`, data: good.data, headers: ours });
      const last = await store(good);
      const page = await entries.page({ member: ann, after: 0, limit: 100 });
      if (page.kind !== 'read') throw new Error(JSON.stringify(page));
      expect(page.entries.map(({ entry, why }) => why ?? entry?.seq)).toEqual([
        'no-writer',
        'foreign-member',
        'not-an-entry',
        'not-an-entry',
        'no-writer',
        'foreign-channel',
        'foreign-subject',
        5,
      ]);
      expect(page.entries.at(-1)?.seq).toBe(last);
      expect(await entries.remove({ seqs: page.entries.map(({ seq }) => seq) })).toEqual({ kind: 'removed' });
      expect(await seqsOf(ann)).toEqual([]);
    });

    it('entries are removed by sequence, and a missing one counts as removed', async () => {
      const ann = await fixture.member();
      const last = await store(of(ann, 1), of(ann, 2), of(ann, 3));
      expect(await entries.remove({ seqs: [last - 1] })).toEqual({ kind: 'removed' });
      expect(await entries.remove({ seqs: [last - 1, last - 2, 999_999_999] })).toEqual({ kind: 'removed' });
      expect(await entries.remove({ seqs: [] })).toEqual({ kind: 'removed' });
      expect(await seqsOf(ann)).toEqual([last]);
      expect(await entries.remove({ seqs: [last] })).toEqual({ kind: 'removed' });
      expect(await entries.remove({ seqs: [last] })).toEqual({ kind: 'removed' });
    });

    it('400 entries are removed in one call', async () => {
      const ann = await fixture.member();
      const last = await store(...Array.from({ length: 400 }, (_, n) => of(ann, n + 1)));
      const seqs = Array.from({ length: 400 }, (_, n) => last - n);
      expect(await entries.remove({ seqs })).toEqual({ kind: 'removed' });
      expect(await entries.counts({ member: ann })).toMatchObject({ counts: new Map() });
    });

    it('a purge removes only the entries of the given member and channel up to the given sequence, and returns how many', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const last = await store(of(ann, 1), of(ann, 2, { channel: 'dev' }), of(bob, 1), of(ann, 3), of(ann, 4));
      expect(await entries.purge({ member: ann, channel: 'ops', upTo: last - 1 })).toEqual({
        kind: 'removed',
        count: 2,
      });
      expect(await seqsOf(ann)).toEqual([last - 3, last]);
      expect(await entries.purge({ member: ann, upTo: last })).toEqual({ kind: 'removed', count: 2 });
      expect(await entries.purge({ member: ann, upTo: last })).toEqual({ kind: 'removed', count: 0 });
      expect(await seqsOf(bob)).toHaveLength(1);
    });

    it('an entry is the oldest of its channel only if no member has an earlier one there', async () => {
      const [ann, bob, channel] = [await fixture.member(), await fixture.member(), freshChannel()];
      const last = await store(of(ann, 1), of(ann, 2, { channel }), of(bob, 2, { channel }));
      expect(await entries.oldest({ seq: last - 1 })).toEqual({ kind: 'oldest', channel });
      expect(await entries.oldest({ seq: last })).toEqual({ kind: 'unproven' });
      await entries.remove({ seqs: [last - 1] });
      expect(await entries.oldest({ seq: last - 1 })).toEqual({ kind: 'unproven' });
      expect(await entries.oldest({ seq: last })).toEqual({ kind: 'oldest', channel });
    });

    it('a purge for all members keeps later entries, and those of other channels and of subchannels', async () => {
      const [ann, bob, channel] = [await fixture.member(), await fixture.member(), freshChannel()];
      const others = [of(ann, 1), of(ann, 2, { channel: `${channel}.night` })];
      const last = await store(...others, of(ann, 3, { channel }), of(bob, 3, { channel }), of(bob, 4, { channel }));
      const purged = await entries.purgeOfAll({ channel, upTo: last - 1, seqs: [last - 2, last - 1] });
      expect(purged).toEqual({ kind: 'removed', count: 2 });
      expect([await seqsOf(ann), await seqsOf(bob)]).toEqual([[last - 4, last - 3], [last]]);
    });

    it('a purge up to sequence 0 removes no entry', async () => {
      const ann = await fixture.member();
      await store(of(ann, 1), of(ann, 2));
      expect(await entries.purge({ member: ann, upTo: 0 })).toEqual({ kind: 'removed', count: 0 });
      expect(await seqsOf(ann)).toHaveLength(2);
    });

    it('purging a channel’s entries keeps those of its subchannels', async () => {
      const ann = await fixture.member();
      const last = await store(of(ann, 1), of(ann, 2, { channel: 'ops.night' }));
      expect(await entries.purge({ member: ann, channel: 'ops', upTo: last })).toEqual({ kind: 'removed', count: 1 });
      expect(await seqsOf(ann)).toEqual([last]);
    });

    it('counting entries gives each member’s total over all channels, and lists stray INBOX subjects of no member separately', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const last = await store(of(ann, 1), of(ann, 2, { channel: 'ops.night' }), of(bob, 1));
      const mine = await entries.counts({ member: ann });
      expect(mine).toEqual({
        kind: 'read',
        counts: new Map([[memberKey(ann), 2]]),
        channels: new Map([
          ['ops', 1],
          ['ops.night', 1],
        ]),
        foreign: [],
        lastSeq: last,
      });
      const subject = `cotal.${fixture.space}.dinbox.nobody`;
      const foreignSeq = await fixture.steer({ subject, data: json({}) });
      const all = await entries.counts({});
      if (all.kind !== 'read') throw new Error(JSON.stringify(all));
      expect([all.counts.get(memberKey(ann)), all.counts.get(memberKey(bob)), all.lastSeq]).toEqual([2, 1, foreignSeq]);
      expect(all.foreign).toEqual([subject]);
      expect(await entries.removeForeign({ subjects: all.foreign, upTo: all.lastSeq })).toEqual({ kind: 'removed' });
      expect(await entries.counts({})).toMatchObject({ foreign: [] });
    });

    it('counting or reading the entries of a member that has none returns an empty result', async () => {
      const ann = await fixture.member();
      expect(await entries.counts({ member: ann })).toMatchObject({ kind: 'read', counts: new Map() });
      expect(await seqsOf(ann)).toEqual([]);
    });
  });
}
