import { beforeAll, describe, expect, it } from 'vitest';
import { type Member, memberKey } from '../../src/domain/names.ts';
import { copySchema, encodeCopy } from '../../src/domain/wire/copy.ts';
import { readJson } from '../../src/domain/wire/message.ts';
import { copiesOf } from '../../src/domain/wire/subjects.ts';
import type { Copies, CopyToStore } from '../../src/services/ports.ts';
import { until } from '../support/until.ts';
import { type Fixture, json, message, text } from './fixture.ts';

/** The handed-off copies. */
export function copiesContract(on: () => Fixture): void {
  describe('copies', () => {
    let copies: Copies;
    let fixture: Fixture;
    beforeAll(async () => {
      fixture = on();
      copies = (await fixture.ports()).copies;
    });
    const copyOf = (entrySeq: number, channel = 'ops', body?: string): CopyToStore => {
      const post = json(
        message(fixture.space, { from: 'local.sender', channel, ...(body === undefined ? {} : { body }) }),
      );
      return { entrySeq, channel, data: encodeCopy(post, { channel, seq: entrySeq + 100, generation: 3 }) };
    };
    const store = async (member: Member, ...all: CopyToStore[]) => {
      const outcome = await copies.storeAll({ member, copies: all });
      if (outcome.kind !== 'stored') throw new Error(JSON.stringify(outcome));
      return outcome.lastSeq;
    };
    const held = async (member: Member) => {
      const read = await copies.held({ member });
      if (read.kind !== 'read') throw new Error(JSON.stringify(read));
      return read.copies;
    };

    /** The broker tells a durable of what was stored a moment after it has stored it. */
    const placeWith = (member: Member, pending: number) =>
      until(
        async () => {
          const place = await copies.consumerInfo({ member });
          return place.kind === 'read' && place.pending === pending && place;
        },
        () => copies.consumerInfo({ member }),
      );

    it('a stored copy is listed with the sequences of its entry and its post until its member confirms it', async () => {
      const ann = await fixture.member();
      const last = await store(ann, copyOf(7), copyOf(8, 'dev'));
      expect(await held(ann)).toEqual([
        { seq: last - 1, channel: 'ops', generation: 3, postSeq: 107, entrySeq: 7, bytes: expect.any(Number) },
        { seq: last, channel: 'dev', generation: 3, postSeq: 108, entrySeq: 8, bytes: expect.any(Number) },
      ]);
      const [first] = await fixture.take(ann, 1);
      expect(first?.seq).toBe(last - 1);
      expect(copySchema.parse(readJson(first?.data ?? new Uint8Array()))).toMatchObject({ channel: 'ops', seq: 107 });
      await fixture.confirm(ann, last - 1);
      expect((await held(ann)).map(({ seq }) => seq)).toEqual([last]);
    });

    it('reading the copies of all members returns each with its member, and leaves out the daemon’s internal messages in DLV', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const before = await store(ann, copyOf(6));
      await copies.barrier();
      await store(ann, copyOf(7));
      const last = await store(bob, copyOf(8));
      const page = await copies.pageOfAll({ after: before, limit: 1_000 });
      if (page.kind !== 'read') throw new Error(JSON.stringify(page));
      expect(page).toMatchObject({ upTo: last, more: false });
      expect(page.held.map(({ key, held }) => [key, held])).toEqual([
        [
          memberKey(ann),
          { seq: last - 1, channel: 'ops', generation: 3, postSeq: 107, entrySeq: 7, bytes: expect.any(Number) },
        ],
        [
          memberKey(bob),
          { seq: last, channel: 'ops', generation: 3, postSeq: 108, entrySeq: 8, bytes: expect.any(Number) },
        ],
      ]);
    });

    it('copies stored concurrently for several members get consecutive sequences for each member', async () => {
      const members = await Promise.all([fixture.member(), fixture.member(), fixture.member()]);
      const lasts = await Promise.all(
        members.map((member, n) => store(member, ...Array.from({ length: n + 1 }, (_, i) => copyOf(i + 1)))),
      );
      for (const [n, member] of members.entries()) {
        const seqs = (await held(member)).map(({ seq }) => seq);
        expect(seqs).toEqual(Array.from({ length: n + 1 }, (_, i) => (lasts[n] ?? 0) - n + i));
      }
    });

    it('a batch with an oversized copy is refused whole, while another member’s concurrent batch is stored', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const limit = (await fixture.ports()).maxPayload();
      const [large, good] = await Promise.all([
        copies.storeAll({ member: ann, copies: [copyOf(1), copyOf(2, 'ops', 'x'.repeat(limit))] }),
        copies.storeAll({ member: bob, copies: [copyOf(1)] }),
      ]);
      expect(large).toMatchObject({ kind: 'refused', code: '10054' });
      expect(good).toMatchObject({ kind: 'stored' });
      expect(await held(ann)).toEqual([]);
    });

    it('all 300 copies of a member are listed and counted', async () => {
      const ann = await fixture.member();
      await store(ann, ...Array.from({ length: 300 }, (_, n) => copyOf(n + 1)));
      expect(await held(ann)).toHaveLength(300);
      expect(await copies.counts({ member: ann })).toMatchObject({ counts: new Map([[memberKey(ann), 300]]) });
    });

    it('a member’s consumer reports its ack floor and how many copies are undelivered and how many unconfirmed', async () => {
      const ann = await fixture.member();
      expect(await copies.consumerInfo({ member: ann })).toMatchObject({ kind: 'read', pending: 0, unconfirmed: 0 });
      const last = await store(ann, copyOf(1), copyOf(2));
      expect(await placeWith(ann, 2)).toMatchObject({ unconfirmed: 0 });
      await fixture.take(ann, 2);
      const place = await copies.consumerInfo({ member: ann });
      expect(place).toMatchObject({ kind: 'read', pending: 0, unconfirmed: 2 });
      expect(place.kind === 'read' && place.floor < last - 1).toBe(true);
      await fixture.confirm(ann, last - 1);
      await fixture.passOver(ann, [last]);
      const next = await store(ann, copyOf(3));
      expect(await placeWith(ann, 1)).toEqual({
        kind: 'read',
        floor: last,
        deliveredTo: last,
        pending: 1,
        unconfirmed: 0,
      });
      expect((await held(ann)).map(({ seq }) => seq)).toEqual([last, next]);
      expect(await copies.consumerInfo({ member: { ...ann, uid: 'nobody'.padEnd(26, 'u') } })).toEqual({
        kind: 'absent',
      });
    });

    it('forged messages among a member’s copies are listed as belonging to no entry, and can be removed', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const subject = copiesOf(fixture.space, ann).replace('>', 'ops');
      const own = { 'Plane3-Member': memberKey(ann), 'Plane3-Entry': '4', 'Cotal-Delivery-Frame': '1' };
      const good = copyOf(4);
      await fixture.steer({ subject, data: text('') });
      await fixture.steer({ subject, data: json({ type: 'io.nats.jetstream.api.v1' }), headers: own });
      await fixture.steer({ subject, data: good.data, headers: { ...own, 'Plane3-Member': memberKey(bob) } });
      await fixture.steer({ subject, data: good.data, headers: { ...own, 'Plane3-Entry': '0' } });
      const all = await held(ann);
      expect(all.map(({ entrySeq, channel }) => [entrySeq, channel])).toEqual([
        [0, 'ops'],
        [0, 'ops'],
        [0, 'ops'],
        [0, 'ops'],
      ]);
      expect(await copies.remove({ seqs: all.map(({ seq }) => seq) })).toEqual({ kind: 'removed' });
      expect(await held(ann)).toEqual([]);
    });

    it('removing copies by sequence succeeds even for those that were already delivered or no longer exist', async () => {
      const ann = await fixture.member();
      const last = await store(ann, copyOf(1), copyOf(2), copyOf(3));
      await fixture.take(ann, 2);
      expect(await copies.remove({ seqs: [last - 2, last] })).toEqual({ kind: 'removed' });
      expect(await copies.remove({ seqs: [last - 2, last, 999_999_999] })).toEqual({ kind: 'removed' });
      await fixture.confirm(ann, last - 2);
      expect((await held(ann)).map(({ seq }) => seq)).toEqual([last - 1]);
      await fixture.confirm(ann, last - 1);
      expect(await copies.remove({ seqs: [last - 1] })).toEqual({ kind: 'removed' });
    });

    it('a purge removes a member’s copies of the given channel up to the given sequence, even those already delivered', async () => {
      const ann = await fixture.member();
      const last = await store(ann, copyOf(1), copyOf(2, 'dev'), copyOf(3), copyOf(4));
      await fixture.take(ann, 4);
      expect(await copies.purge({ member: ann, upTo: 0 })).toEqual({ kind: 'removed', count: 0 });
      expect(await copies.purge({ member: ann, channel: 'ops', upTo: last - 1 })).toEqual({
        kind: 'removed',
        count: 2,
      });
      expect((await held(ann)).map(({ seq }) => seq)).toEqual([last - 2, last]);
      expect(await copies.purge({ member: ann, upTo: last })).toEqual({ kind: 'removed', count: 2 });
    });

    it('stray messages in DLV whose subject names no member are reported when copies are counted, and can be removed', async () => {
      const subject = `cotal.${fixture.space}.dlv.local.x`;
      await fixture.steer({ subject, data: json({}) });
      const counts = await copies.counts({});
      if (counts.kind !== 'read') throw new Error(JSON.stringify(counts));
      expect(counts.foreign).toContain(subject);
      expect(await copies.removeForeign({ subjects: counts.foreign, upTo: counts.lastSeq })).toEqual({
        kind: 'removed',
      });
      expect(await copies.counts({})).toMatchObject({ foreign: [] });
    });

    it('the subscription to confirmations reports each copy that a member acks or terminates, with its member and sequence', async () => {
      const [ann, bob] = [await fixture.member(), await fixture.member()];
      const heard: string[] = [];
      let bound = false;
      const hearing = copies.hearSettled({
        bound: () => {
          bound = true;
        },
        settled: ({ member, seq, how }) => heard.push(`${memberKey(member)} ${seq} ${how}`),
        lost: (why) => heard.push(`lost: ${why}`),
      });
      await until(() => bound, 'the subscription');
      const last = await store(ann, copyOf(1), copyOf(2), copyOf(3));
      const his = await store(bob, copyOf(1));
      await fixture.take(ann, 3);
      await fixture.take(bob, 1);
      await fixture.confirm(ann, last - 2);
      const purge = { member: ann, channel: 'ops', upTo: last - 1 };
      expect(await copies.purge(purge)).toEqual({ kind: 'removed', count: 1 });
      await fixture.confirm(ann, last - 1);
      await fixture.terminate(ann, last);
      await fixture.confirm(bob, his);
      const wanted = [
        `${memberKey(ann)} ${last - 2} confirmed`,
        `${memberKey(ann)} ${last} terminated`,
        `${memberKey(bob)} ${his} confirmed`,
      ];
      await until(
        () => wanted.every((each) => heard.includes(each)),
        () => heard,
      );
      // What was in flight and purged the broker may call terminated, or confirmed when the answer overtook the purge,
      // and it may report it twice: whoever purges must not count on any of it.
      const purged = (each: string) => each.startsWith(`${memberKey(ann)} ${last - 1} `);
      expect(heard.filter((each) => !purged(each)).sort()).toEqual(wanted.sort());
      await hearing.stop();
    });
  });
}
