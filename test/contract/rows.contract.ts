import { beforeAll, describe, expect, it } from 'vitest';
import { type Member, memberKey, principalOf } from '../../src/domain/names.ts';
import type { MemberRow } from '../../src/domain/wire/rows.ts';
import { memberRowKey } from '../../src/domain/wire/subjects.ts';
import type { Rows } from '../../src/services/ports.ts';
import { entryOf, type Fixture, freshChannel } from './fixture.ts';

/** The rows that the reader judges by and the daemon writes. */
export function rowsContract(on: () => Fixture): void {
  describe('key-value rows', () => {
    let rows: Rows;
    let fixture: Fixture;
    beforeAll(async () => {
      fixture = on();
      rows = (await fixture.ports()).rows;
    });
    const rowOf = (member: Member, channel: string, more: Partial<MemberRow> = {}): MemberRow => ({
      channel,
      owner: principalOf(member),
      lifecycleUid: member.uid,
      state: 'pending',
      joinCursor: 4,
      generation: 1,
      writerIdentity: 'test',
      updatedAt: 1,
      ...more,
    });

    it('reading a member’s ACL row returns its permissions, or says that it is retired, unreadable, deleted or absent', async () => {
      const ann = await fixture.member({ allow: ['ops', 'dev.>'] });
      const key = memberKey(ann);
      expect(await rows.acl({ member: ann })).toMatchObject({
        kind: 'read',
        acl: { kind: 'grant', allow: ['ops', 'dev.>'] },
      });
      const revision = await fixture.putRow({ bucket: 'acl', key, row: { retired: true, retiredAt: 1, revision: 9 } });
      expect(await rows.acl({ member: ann })).toEqual({ kind: 'read', acl: { kind: 'retired' }, revision });
      await fixture.putRow({ bucket: 'acl', key, row: { nonsense: true } });
      expect(await rows.acl({ member: ann })).toMatchObject({ acl: { kind: 'unknown', why: 'unreadable' } });
      await fixture.putRow({ bucket: 'acl', key, row: undefined });
      expect(await rows.acl({ member: ann })).toMatchObject({ acl: { kind: 'unknown', why: 'deleted' } });
      const nobody = { owner: 'local', actor: 'nobody', uid: 'n'.repeat(26) };
      expect(await rows.acl({ member: nobody })).toEqual({
        kind: 'read',
        acl: { kind: 'unknown', why: 'absent' },
        revision: 0,
      });
    });

    it('concurrent row reads each get their own answer, also for the same row twice', async () => {
      const [ann, bob] = [await fixture.member({ allow: ['a'] }), await fixture.member({ allow: ['b'] })];
      const channel = freshChannel();
      const [first, second, again, row] = await Promise.all([
        rows.acl({ member: ann }),
        rows.acl({ member: bob }),
        rows.acl({ member: ann }),
        rows.membership({ channel, member: ann }),
      ]);
      expect([first, second, again]).toMatchObject([
        { acl: { allow: ['a'] } },
        { acl: { allow: ['b'] } },
        { acl: { allow: ['a'] } },
      ]);
      expect(row).toEqual({ kind: 'absent', revision: 0 });
    });

    it('listing an agent’s lifecycles returns those with permissions, and leaves out retired and deleted ones', async () => {
      const ann = await fixture.member();
      const principal = principalOf(ann);
      expect(await rows.lifecycles({ principal })).toMatchObject({ kind: 'read', members: [{ member: ann }] });
      const second = { ...ann, uid: 's'.repeat(26) };
      const grant = { name: 'x', allowSubscribe: [], issuedAllowSubscribe: [], revision: 1, updatedAt: 1 };
      await fixture.putRow({ bucket: 'acl', key: memberKey(second), row: grant });
      const both = await rows.lifecycles({ principal });
      expect(both.kind === 'read' ? both.members.map(({ member }) => member.uid).sort() : both).toEqual(
        [ann.uid, second.uid].sort(),
      );
      await fixture.putRow({ bucket: 'acl', key: memberKey(ann), row: { retired: true, retiredAt: 1, revision: 2 } });
      await fixture.putRow({ bucket: 'acl', key: memberKey(second), row: undefined });
      expect(await rows.lifecycles({ principal })).toEqual({ kind: 'read', members: [] });
      expect(await rows.lifecycles({ principal: 'local.unheard_of' })).toEqual({ kind: 'read', members: [] });
    });

    it('a membership row is written by compare-and-set, and a wrong revision is a conflict', async () => {
      const ann = await fixture.member();
      const channel = freshChannel();
      const put = (row: MemberRow, revision: number) => rows.writeMembership({ channel, member: ann, row, revision });
      expect(await put(rowOf(ann, channel), 7)).toEqual({ kind: 'conflict' });
      const created = await put(rowOf(ann, channel), 0);
      if (created.kind !== 'stored') throw new Error(JSON.stringify(created));
      expect(await put(rowOf(ann, channel), 0)).toEqual({ kind: 'conflict' });
      const active = rowOf(ann, channel, { state: 'active' });
      const updated = await put(active, created.revision);
      expect(updated).toMatchObject({ kind: 'stored' });
      expect(await put(active, created.revision)).toEqual({ kind: 'conflict' });
      const revision = updated.kind === 'stored' ? updated.revision : 0;
      expect(await rows.membership({ channel, member: ann })).toEqual({ kind: 'row', row: active, revision });
    });

    it('recreating a deleted membership row succeeds only with the revision of the deletion', async () => {
      const ann = await fixture.member();
      const channel = freshChannel();
      const key = memberRowKey(channel, ann);
      await rows.writeMembership({ channel, member: ann, row: rowOf(ann, channel), revision: 0 });
      const revision = await fixture.putRow({ bucket: 'members', key, row: undefined });
      expect(await rows.membership({ channel, member: ann })).toEqual({ kind: 'absent', revision });
      expect(await rows.writeMembership({ channel, member: ann, row: rowOf(ann, channel), revision: 0 })).toEqual({
        kind: 'conflict',
      });
      expect(await rows.writeMembership({ channel, member: ann, row: rowOf(ann, channel), revision })).toMatchObject({
        kind: 'stored',
      });
    });

    it('a malformed membership row is reported as unreadable, with its revision', async () => {
      const ann = await fixture.member();
      const channel = freshChannel();
      const revision = await fixture.putRow({
        bucket: 'members',
        key: memberRowKey(channel, ann),
        row: { generation: 0 },
      });
      expect(await rows.membership({ channel, member: ann })).toEqual({ kind: 'unreadable', revision });
    });

    it('a lane’s saved position is read back as written, and as zero if it is missing or unreadable', async () => {
      const ann = await fixture.member();
      const at = { member: ann };
      expect(await rows.mark(at)).toEqual({ kind: 'read', mark: { handedTo: 0 }, storedAt: 0 });
      const mark = { handedTo: 12, givenUp: { upTo: 12, at: 5, attempts: 11, count: 3 } };
      expect(await rows.writeMark({ ...at, mark })).toEqual({ kind: 'stored' });
      expect(await rows.mark(at)).toEqual({ kind: 'read', mark, storedAt: expect.any(Number) });
      expect(await rows.removeMark(at)).toEqual({ kind: 'removed' });
      expect(await rows.removeMark(at)).toEqual({ kind: 'removed' });
      expect(await rows.mark(at)).toEqual({ kind: 'read', mark: { handedTo: 0 }, storedAt: 0 });
      await fixture.putRow({ bucket: 'lanes', key: memberKey(ann), row: { handedTo: -1 } });
      expect(await rows.mark(at)).toMatchObject({ kind: 'read', mark: { handedTo: 0 } });
    });

    it('a lane’s saved position is timestamped no earlier than the entries stored before it', async () => {
      const ann = await fixture.member();
      const { entries } = await fixture.ports();
      await entries.storeAll({ entries: [entryOf(fixture.space, ann, { channel: 'ops', seq: 1 })] });
      await rows.writeMark({ member: ann, mark: { handedTo: 1 } });
      const [page, mark] = [await entries.page({ member: ann, after: 0, limit: 1 }), await rows.mark({ member: ann })];
      if (page.kind !== 'read' || mark.kind !== 'read') throw new Error(`${page.kind} ${mark.kind}`);
      expect(mark.storedAt).toBeGreaterThan(0);
      expect(page.entries.map(({ storedAt }) => storedAt <= mark.storedAt)).toEqual([true]);
    });

    it('the saved positions of several lanes are written concurrently without mixing them up', async () => {
      const members = await Promise.all(Array.from({ length: 5 }, () => fixture.member()));
      await Promise.all(members.map((member, n) => rows.writeMark({ member, mark: { handedTo: n + 1 } })));
      const marks = await Promise.all(members.map((member) => rows.mark({ member })));
      expect(marks.map((read) => (read.kind === 'read' ? read.mark.handedTo : 0))).toEqual([1, 2, 3, 4, 5]);
    });

    it('the writer’s saved floor and its count of posts lost to retention are read back as written', async () => {
      expect(await rows.writeFloor({ floor: 17 })).toEqual({ kind: 'stored' });
      expect(await rows.floor()).toEqual({ kind: 'read', row: { floor: 17 } });
      const discarded = { since: 1, last: 2, count: 3, firstSeq: 4, lastSeq: 6 };
      expect(await rows.writeFloor({ floor: 18, discarded })).toEqual({ kind: 'stored' });
      expect(await rows.floor()).toEqual({ kind: 'read', row: { floor: 18, discarded } });
      await fixture.putRow({ bucket: 'lanes', key: '=fanout', row: { floor: 'x' } });
      expect(await rows.floor()).toEqual({ kind: 'read', row: undefined });
    });
  });
}
