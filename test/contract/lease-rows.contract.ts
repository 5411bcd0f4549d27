import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { LeaseRow } from '../../src/domain/wire/rows.ts';
import { LEASE_KEY } from '../../src/domain/wire/subjects.ts';
import type { LeaseRows } from '../../src/services/ports.ts';
import { until } from '../support/until.ts';
import type { Fixture } from './fixture.ts';

/** The lease row. */
export function leaseRowsContract(on: () => Fixture): void {
  describe('the lease row', () => {
    let fixture: Fixture;
    let rows: LeaseRows;
    beforeAll(async () => {
      fixture = on();
      rows = (await fixture.ports()).leaseRows;
    });
    const rowOf = (incarnation: string, ready = false): LeaseRow => ({
      holder: 'local.delivery',
      incarnation,
      since: 1,
      acquiredAt: 1,
      ready,
      proofKey: '',
      proofAttestation: '',
    });
    const claim = async (incarnation = 'one') => {
      const written = await rows.write({ row: rowOf(incarnation), revision: 0 });
      if (written.kind !== 'stored') throw new Error(JSON.stringify(written));
      return written.revision;
    };
    /** Nobody holds it, and there is the marker of whoever did. */
    beforeEach(async () => {
      const read = await rows.read();
      if (read.kind === 'row' || read.kind === 'unreadable') await rows.remove({ revision: read.revision });
    });

    it('the lease row is created once: a second daemon gets a conflict and can read who has the lease', async () => {
      const revision = await claim();
      expect(await rows.write({ row: rowOf('two'), revision: 0 })).toEqual({ kind: 'conflict' });
      const read = await rows.read();
      expect(read).toMatchObject({ kind: 'row', row: { incarnation: 'one' }, revision });
      const { nowMs, maxAgeMs } = await rows.bucket();
      expect(nowMs - read.storedAt).toSatisfy((ageMs) => ageMs >= 0 && ageMs < 10_000);
      expect(maxAgeMs).toBe(fixture.leaseTtlMs);
    });

    it('exactly one of several concurrent claims wins a released lease row', async () => {
      await rows.remove({ revision: await claim() });
      expect(await rows.read()).toEqual({ kind: 'absent' });
      const all = await Promise.all(['a', 'b', 'c', 'd'].map((each) => rows.write({ row: rowOf(each), revision: 0 })));
      expect(all.map(({ kind }) => kind).sort()).toEqual(['conflict', 'conflict', 'conflict', 'stored']);
    });

    it('renewing the lease row succeeds with its current revision, and is a conflict with an outdated one', async () => {
      const first = await claim();
      const second = await rows.write({ row: rowOf('one', true), revision: first });
      expect(second).toMatchObject({ kind: 'stored' });
      expect(await rows.write({ row: rowOf('one', true), revision: first })).toEqual({ kind: 'conflict' });
      expect(await rows.read()).toMatchObject({ kind: 'row', row: { ready: true } });
    });

    it('removing the lease row succeeds with its current revision, and is a conflict with an outdated one', async () => {
      const revision = await claim();
      expect(await rows.remove({ revision: revision - 1 })).toEqual({ kind: 'conflict' });
      expect(await rows.remove({ revision })).toEqual({ kind: 'removed' });
      expect(await rows.remove({ revision })).toEqual({ kind: 'conflict' });
      expect(await rows.read()).toEqual({ kind: 'absent' });
    });

    it('a daemon that tries to claim the lease gets a conflict if a malformed lease row exists', async () => {
      const revision = await fixture.putRow({ bucket: 'delivery', key: LEASE_KEY, row: { holder: 5 } });
      expect(await rows.read()).toMatchObject({ kind: 'unreadable', revision });
      expect(await rows.write({ row: rowOf('two'), revision: 0 })).toEqual({ kind: 'conflict' });
    });

    it('an expired lease row cannot be renewed, but can be claimed anew', async () => {
      const revision = await claim();
      await fixture.elapse(fixture.leaseTtlMs);
      await until(
        async () => (await rows.read()).kind === 'absent',
        () => rows.read(),
      );
      expect(await rows.write({ row: rowOf('one'), revision })).toEqual({ kind: 'conflict' });
      expect(await rows.write({ row: rowOf('two'), revision: 0 })).toMatchObject({ kind: 'stored' });
    });

    it('the lease watch reports every write, removal and expiry', async () => {
      const heard: string[] = [];
      const watch = rows.watch({
        bound: () => heard.push('bound'),
        row: ({ row, revision }) => heard.push(`row ${row?.incarnation ?? 'unreadable'} ${revision}`),
        gone: ({ revision }) => heard.push(`gone ${revision}`),
        lost: (why) => heard.push(`lost ${why}`),
      });
      await until(() => heard.includes('bound'), 'the watch');
      const first = await claim('watched');
      // The bucket keeps only a row's last revision, so a write that follows at once can replace it before the watch gets it.
      await until(() => heard.includes(`row watched ${first}`), 'the first write');
      const broken = await fixture.putRow({ bucket: 'delivery', key: LEASE_KEY, row: { holder: 5 } });
      await until(
        () => heard.includes(`row unreadable ${broken}`),
        () => heard,
      );
      expect(heard).toEqual(['bound', `row watched ${first}`, `row unreadable ${broken}`]);
      await rows.remove({ revision: broken });
      await until(
        () => heard.some((line) => line.startsWith('gone')),
        () => heard,
      );
      const last = await claim('aged');
      await fixture.elapse(fixture.leaseTtlMs);
      await until(
        () => heard.at(-1) !== `row aged ${last}` && heard.at(-1)?.startsWith('gone'),
        () => heard,
      );
      await watch.stop();
    });
  });
}
