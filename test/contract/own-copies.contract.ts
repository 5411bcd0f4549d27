import { describe, expect, it } from 'vitest';
import type { PulledCopy } from '../../src/client/reading/copies.ts';
import { encodeCopy } from '../../src/domain/wire/copy.ts';
import { until } from '../support/until.ts';
import { type Fixture, json, message } from './fixture.ts';

const LONG_MS = 200_000;

/** A member's consumer as its client sees it: what the simulated mesh assumes of pulls and redeliveries. */
export function ownCopiesContract(on: () => Fixture): void {
  /** A new member, with the copies of the posts 1 to `count`. */
  async function reader(count: number) {
    const fixture = on();
    const { copies } = await fixture.ports();
    const member = await fixture.member();
    const own = fixture.ownCopies(member);
    let last = 0;
    const store = async () => {
      const post = json(message(fixture.space, { from: 'local.sender', channel: 'ops' }));
      const data = encodeCopy(post, { channel: 'ops', seq: ++last, generation: 1 });
      const outcome = await copies.storeAll({ member, copies: [{ entrySeq: last, channel: 'ops', data }] });
      expect(outcome.kind).toBe('stored');
    };
    while (last < count) await store();
    await until(async () => (await copies.consumerInfo({ member })).pending === count, 'the copies');
    const start = (batch: number, waitMs = 0) => {
      const got: PulledCopy[] = [];
      const { promise, resolve } = Promise.withResolvers<{ got: PulledCopy[]; how: string }>();
      const end = (how: string) => resolve({ got, how });
      return { ...own.pull({ batch, waitMs, copy: (_, copy) => got.push(copy), end }), ended: promise };
    };
    const pull = async (batch: number, waitMs = 0) => (await start(batch, waitMs).ended).got;
    return { fixture, own, store, start, pull };
  }
  /** Each as its post and the number of its delivery. */
  const named = (copies: PulledCopy[]) => copies.map(({ seq, deliveries }) => `${seq}×${deliveries}`).join(' ');

  describe('a member’s own copies', () => {
    it('a pull ends as full or as empty, and each copy says how many new ones are behind it', async () => {
      const { start } = await reader(3);
      const behind = async (batch: number) => {
        const { got, how } = await start(batch).ended;
        return [got.map((copy) => copy.behind), how];
      };
      expect(await behind(2)).toEqual([[2, 1], 'full']);
      expect(await behind(2)).toEqual([[0], 'empty']);
      expect(await behind(1)).toEqual([[], 'empty']);
    });

    it('returned copies come before new ones, in the order of their return, and each delivery is counted', async () => {
      const { own, pull } = await reader(5);
      const [first, second, third] = await pull(3);
      for (const copy of [third, first, third, second]) await copy.giveBack(0);
      expect(await own.unconfirmed()).toBe(3);
      const [again] = await pull(1);
      expect(again).toMatchObject({ seq: 3, deliveries: 2, behind: 2 });
      await again.giveBack(0);
      expect(named(await pull(9))).toBe('1×2 2×2 3×3 4×1 5×1');
    });

    it('a returned copy can still be confirmed, and a confirmed one does not come again if it is returned', async () => {
      const { own, pull } = await reader(3);
      const [first, second] = await pull(2);
      await first.giveBack(0);
      expect(await first.confirm()).toEqual({ kind: 'confirmed' });
      await second.confirm();
      await second.giveBack(0);
      expect(await own.unconfirmed()).toBe(0);
      expect(named(await pull(9))).toBe('3×1');
    });

    it('a copy that is returned with a delay lets later ones pass, and comes when the delay is over', async () => {
      const { fixture, start, pull } = await reader(3);
      const [first, second] = await pull(2);
      await first.giveBack(0);
      await first.giveBack(LONG_MS);
      expect(named(await pull(9))).toBe('3×1');
      await second.giveBack(100);
      const waiting = start(1, LONG_MS);
      await fixture.elapse(100);
      expect(named((await waiting.ended).got)).toBe('2×2');
      expect(await pull(9)).toEqual([]);
    });

    it('a waiting pull ends with the next copy that is stored, or empty after its time', async () => {
      const { fixture, own, store, start } = await reader(0);
      const waiting = start(1, LONG_MS);
      await own.unconfirmed();
      await store();
      expect(await waiting.ended).toMatchObject({ got: [{ seq: 1, deliveries: 1 }], how: 'full' });
      const short = start(1, 50);
      await own.unconfirmed();
      await fixture.elapse(50);
      expect(await short.ended).toEqual({ got: [], how: 'empty' });
    });

    it('a waiting pull that is cancelled uses up no delivery', async () => {
      const { own, store, start, pull } = await reader(0);
      const waiting = start(1, LONG_MS);
      await own.unconfirmed();
      await waiting.cancel();
      await store();
      expect(named(await pull(1, LONG_MS))).toBe('1×1');
      expect(await waiting.ended).toEqual({ got: [], how: 'cancelled' });
    });

    it('a waiting pull moves the first of the returned copies behind the others', async () => {
      const { pull } = await reader(4);
      for (const copy of await pull(3)) await copy.giveBack(0);
      expect(named(await pull(1, LONG_MS))).toBe('2×2');
      expect(named(await pull(9))).toBe('3×2 1×2 4×1');
    });
  });
}
