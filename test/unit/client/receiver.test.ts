import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Receiver } from '../../../src/client/receiver.ts';
import { copyOf, post, receiverOf, uncopied } from '../../support/receiver.ts';

describe('the receiver', () => {
  it('surfaces a post once, whether it comes live, as history and as a copy, in any order', async () => {
    const ways = {
      live: (receiver: Receiver) => receiver.offerUncopied(uncopied(post('a'))),
      backfill: (receiver: Receiver) => receiver.offerUncopied(uncopied(post('a'), 7)),
      durable: (receiver: Receiver) => receiver.offerCopy(post('a'), copyOf(1)),
    };
    for (const order of [
      ['live', 'backfill', 'durable'],
      ['durable', 'live', 'backfill'],
      ['backfill', 'durable', 'live'],
    ] as const) {
      const { receiver, takeAll } = receiverOf();
      const surfaced = [];
      for (const way of order) {
        ways[way](receiver);
        surfaced.push(...takeAll());
      }
      expect(surfaced.map(({ source }) => source)).toEqual([order[0]]);
    }
  });

  it('tells the sequence of the copy where a live post still waits to be taken', () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    receiver.offerCopy(post('a'), copyOf(1));
    expect(takeAll()).toMatchObject([{ seq: 101, durable: true, source: 'durable' }]);
  });

  it('announces a redelivery of a copy that was not confirmed again (RDR-11)', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerCopy(post('a'), copyOf(1));
    takeAll();
    const again = copyOf(1, { redelivered: true });
    receiver.offerCopy(post('a'), again);
    const [surfaced] = takeAll();
    expect(surfaced?.redelivered).toBe(true);
    await surfaced?.confirm();
    expect(again.confirmed).toBe(1);
  });

  it('announces it again also where the first announcement was a live one that nobody confirmed (RDR-11)', () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    takeAll();
    receiver.offerCopy(post('a'), copyOf(1));
    expect(takeAll()).toEqual([]);
    receiver.offerCopy(post('a'), copyOf(1, { redelivered: true }));
    expect(takeAll()).toMatchObject([{ durable: true, redelivered: true }]);
  });

  it('announces the first copy of a live one that whoever read took, did not confirm, and is done with', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    receiver.offerUncopied(uncopied(post('b')));
    const [a, b] = takeAll();
    void receiver.giveBack('all');
    await b?.confirm();
    const copies = [copyOf(1), copyOf(2)] as const;
    receiver.offerCopy(post('a'), copies[0]);
    receiver.offerCopy(post('b'), copies[1]);
    expect(takeAll()).toMatchObject([{ message: { id: 'a' }, durable: true }]);
    await a?.confirm();
    expect(copies.map(({ confirmed }) => confirmed)).toEqual([1, 1]);
  });

  it('does not announce a redelivery twice while the first announcement still waits', () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerCopy(post('a'), copyOf(1));
    receiver.offerCopy(post('a'), copyOf(1, { redelivered: true }));
    expect(takeAll()).toHaveLength(1);
  });

  it('never takes two posts without an id for one, but knows a copy by its own sequence', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerCopy(post(''), copyOf(1));
    receiver.offerCopy(post(''), copyOf(2));
    receiver.offerUncopied(uncopied(post('')));
    receiver.offerUncopied(uncopied(post('')));
    const surfaced = takeAll();
    expect(surfaced).toHaveLength(4);
    await surfaced[0]?.confirm();
    const again = copyOf(1, { redelivered: true });
    receiver.offerCopy(post(''), again);
    expect([takeAll(), again.confirmed]).toEqual([[], 1]);
  });

  it('takes a copy without an id for another one where the broker gave its sequence out again', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerCopy(post(''), copyOf(1, { seq: 7 }));
    await receiver.take('none')?.confirm();
    const other = copyOf(1, { seq: 8 });
    receiver.offerCopy(post(''), other);
    expect([takeAll().map(({ seq }) => seq), other.confirmed]).toEqual([[8], 0]);
  });

  it('takes the same id of another sender, or on another channel, for another post', () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    receiver.offerUncopied(uncopied(post('a', { from: 'local.bob' })));
    receiver.offerUncopied(uncopied(post('a', { channel: 'news' })));
    expect(takeAll()).toHaveLength(3);
  });

  it('gives back every copy that was not confirmed, taken or not, and keeps live posts', async () => {
    const { receiver, takeAll } = receiverOf();
    const [confirmed, taken, waiting] = [copyOf(1), copyOf(2), copyOf(3)];
    receiver.offerCopy(post('a'), confirmed);
    await receiver.take('none')?.confirm();
    receiver.offerCopy(post('b'), taken);
    receiver.take('none');
    receiver.offerCopy(post('c'), waiting);
    receiver.offerUncopied(uncopied(post('d')));
    void receiver.giveBack('all');
    expect([confirmed, taken, waiting].map(({ givenBack }) => givenBack)).toEqual([0, 1, 1]);
    expect(takeAll().map(({ message }) => message.id)).toEqual(['d']);
    receiver.offerCopy(post('c'), copyOf(3, { redelivered: true }));
    expect(takeAll().map(({ message }) => message.id)).toEqual(['c']);
  });

  it('passes over a copy that is not wanted, neither confirming it nor giving it back', () => {
    const { receiver } = receiverOf({ isWanted: ({ generation }) => generation > 1 });
    const unwanted = copyOf(1, { generation: 1 });
    receiver.offerCopy(post('a'), unwanted);
    receiver.offerCopy(post('b'), copyOf(2, { generation: 2 }));
    expect(receiver.take('none')?.message.id).toBe('b');
    void receiver.giveBack('all');
    expect([unwanted.confirmed, unwanted.givenBack]).toEqual([0, 0]);
  });

  it('forgets what of one channel waits without a copy, and nothing else', () => {
    const { receiver, live, seen, takeAll } = receiverOf({ waitingLive: 2 });
    receiver.offerUncopied(uncopied(post('a')));
    receiver.offerUncopied(uncopied(post('b'), 7));
    live.drop('team');
    receiver.offerCopy(post('c'), copyOf(1));
    receiver.offerUncopied(uncopied(post('d', { channel: 'news' })));
    live.drop('team');
    receiver.offerUncopied(uncopied(post('a'), 6));
    expect(takeAll().map(({ message }) => message.id)).toEqual(['c', 'd', 'a']);
    expect(seen.dropped).toBe(0);
  });

  it('remembers a bounded number of posts, however many come', () => {
    const { receiver, takeAll } = receiverOf({ remembered: 10 });
    for (let n = 0; n < 1_000; n++) {
      receiver.offerUncopied(uncopied(post(`p${n}`)));
      takeAll();
    }
    for (let n = 990; n < 1_000; n++) receiver.offerUncopied(uncopied(post(`p${n}`)));
    expect(takeAll()).toEqual([]);
    receiver.offerUncopied(uncopied(post('p989')));
    expect(takeAll()).toHaveLength(1);
  });

  it('drops the oldest live posts where nobody takes them, and no copy', () => {
    const { receiver, seen, takeAll } = receiverOf({ waitingLive: 2 });
    receiver.offerCopy(post('copy'), copyOf(1));
    for (const id of ['a', 'b', 'c']) receiver.offerUncopied(uncopied(post(id)));
    expect(seen.dropped).toBe(1);
    expect(takeAll().map(({ message }) => message.id)).toEqual(['copy', 'b', 'c']);
  });

  it('holds over random histories: announced at least once, never again once the caller said surfaced', async () => {
    type Act = { kind: 'live' | 'copy' | 'take' | 'giveBack'; id: number };
    const act = fc.record<Act>({
      kind: fc.constantFrom('live', 'copy', 'take', 'giveBack'),
      id: fc.integer({ min: 0, max: 4 }),
    });
    await fc.assert(
      fc.asyncProperty(fc.array(act, { maxLength: 60 }), async (acts) => {
        const { receiver } = receiverOf();
        const offered = new Set<string>();
        const said = new Set<string>();
        const delivered = new Map<number, number>();
        for (const { kind, id } of acts) {
          if (kind === 'live') receiver.offerUncopied(uncopied(post(`${id}`)));
          if (kind === 'copy') {
            const times = (delivered.get(id) ?? 0) + 1;
            delivered.set(id, times);
            receiver.offerCopy(post(`${id}`), copyOf(id, { redelivered: times > 1 }));
          }
          if (kind === 'live' || kind === 'copy') offered.add(`${id}`);
          if (kind === 'giveBack') void receiver.giveBack('all');
          if (kind !== 'take') continue;
          const next = receiver.take('none');
          if (next === undefined) continue;
          expect(said.has(next.message.id)).toBe(false);
          await next.confirm();
          said.add(next.message.id);
        }
        for (const [id] of delivered) receiver.offerCopy(post(`${id}`), copyOf(id, { redelivered: true }));
        for (let next = receiver.take('none'); next !== undefined; next = receiver.take('none')) {
          expect(said.has(next.message.id)).toBe(false);
          await next.confirm();
          said.add(next.message.id);
        }
        for (const [id] of delivered) expect(said.has(`${id}`)).toBe(true);
      }),
      { numRuns: 300 },
    );
  });
});
