import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Receiver } from '../../../src/client/reading/receiver.ts';
import { copyOf, post, receiverOf, uncopied } from '../../support/receiver.ts';

describe('receiving posts', () => {
  it('the client surfaces a post only once when it arrives live, from history and as a copy, whichever is first', async () => {
    const ways = {
      live: (receiver: Receiver) => receiver.offerUncopied(uncopied(post('a'))),
      backfill: (receiver: Receiver) => receiver.offerUncopied(uncopied(post('a'), 101)),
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

  it('a live post whose copy arrives while it is still queued surfaces once, as durable and with its sequence number', () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    receiver.offerCopy(post('a'), copyOf(1));
    expect(takeAll()).toMatchObject([{ seq: 101, durable: true, source: 'durable' }]);
  });

  it('the client surfaces a redelivery of an unconfirmed copy again', async () => {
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

  it('the client surfaces a redelivered copy of an unconfirmed live post again', () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    takeAll();
    receiver.offerCopy(post('a'), copyOf(1));
    expect(takeAll()).toEqual([]);
    receiver.offerCopy(post('a'), copyOf(1, { redelivered: true }));
    expect(takeAll()).toMatchObject([{ durable: true, redelivered: true }]);
  });

  it('a live post surfaces again when its copy arrives, if the caller stopped reading without confirming it', async () => {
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

  it('the client does not queue a redelivery while the first delivery is still queued', () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerCopy(post('a'), copyOf(1));
    receiver.offerCopy(post('a'), copyOf(1, { redelivered: true }));
    expect(takeAll()).toHaveLength(1);
  });

  it('the client never merges posts without an id, but recognizes a redelivered copy by its sequence', async () => {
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

  it('the client surfaces a new copy without an id that reuses the sequence of a confirmed one', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerCopy(post(''), copyOf(1, { seq: 7 }));
    await receiver.take('none')?.confirm();
    const other = copyOf(1, { seq: 8 });
    receiver.offerCopy(post(''), other);
    expect([takeAll().map(({ seq }) => seq), other.confirmed]).toEqual([[8], 0]);
  });

  it.each([
    ['another text', { parts: [{ kind: 'text' as const, text: 'RED' }] }],
    ['another time', { ts: 2 }],
    ['another sequence number', {}],
  ])(
    'the client does not drop a new copy as a duplicate when it has an earlier post’s id but %s',
    async (_, change) => {
      const { receiver, takeAll } = receiverOf();
      receiver.offerCopy(post('a'), copyOf(1));
      await receiver.take('none')?.confirm();
      const later = { ...post('a'), ...change };
      const copy = copyOf(2);
      receiver.offerCopy(later, copy);
      const surfaced = takeAll();
      expect([surfaced.map(({ message }) => message), copy.confirmed]).toEqual([[later], 0]);
      await surfaced[0]?.confirm();
      receiver.offerCopy(later, copyOf(2, { redelivered: true }));
      receiver.offerCopy(post('a'), copyOf(1, { redelivered: true }));
      expect(takeAll()).toEqual([]);
    },
  );

  it('the client drops a live post that repeats a recent id and text, but surfaces it three hours later', () => {
    const now = vi.spyOn(performance, 'now').mockReturnValue(1);
    onTestFinished(() => now.mockRestore());
    const { receiver, takeAll } = receiverOf();
    const hear = (ts: number): number[] => {
      receiver.offerUncopied(uncopied({ ...post('a'), ts }));
      return takeAll().map(({ message }) => message.ts);
    };
    expect([hear(1), hear(2)]).toEqual([[1], []]);
    now.mockReturnValue(3 * 3_600_000);
    expect([hear(3), hear(4)]).toEqual([[3], []]);
  });

  it('a late copy of a confirmed live post surfaces again only if the client’s duplicate filter has forgotten the post', async () => {
    const { receiver, live, takeAll } = receiverOf({ remembered: 10_000 });
    const ids = Array.from({ length: 10_100 }, (_, n) => String(n));
    for (const id of ids) {
      receiver.offerUncopied({ message: post(id), seq: null, copy: 'possible' });
      live.routed('team', 'unserved', Number.POSITIVE_INFINITY);
      expect(await receiver.take('none')?.confirm()).toEqual({ kind: 'noted' });
    }
    const repeated: string[] = [];
    for (const [n, id] of ids.entries()) {
      receiver.offerCopy(post(id), copyOf(n));
      for (const again of takeAll()) {
        repeated.push(again.message.id);
        await again.confirm();
      }
    }
    expect(repeated).toEqual(ids.slice(0, 100));
  });

  it.each([-20_000, 20_000])(
    'the client orders a live post and a copy by arrival, with a sender’s clock off by %i ms',
    (off) => {
      const { receiver, live, takeAll } = receiverOf();
      const from = (id: string, ts: number) => ({ ...post(id, { from: `local.${id}` }), ts });
      const [pending, doubted, copied] = [
        from('pending', 30_000),
        from('doubted', 30_001 + off),
        from('copied', 30_002),
      ];
      receiver.offerUncopied({ message: doubted, seq: null, copy: 'possible' });
      receiver.offerUncopied({ message: copied, seq: null, copy: 'expected' });
      live.routed('team', 'copies', Number.POSITIVE_INFINITY);
      const surfaced = [pending, copied].flatMap((message, n) => {
        receiver.offerCopy(message, copyOf(n));
        return takeAll();
      });
      expect(surfaced.map(({ message }) => message.id)).toEqual(['pending', 'doubted', 'copied']);
    },
  );

  it.each([
    ['as a copy that went back', (receiver) => receiver.offerCopy(post('old'), copyOf(1))],
    ['as backfill', (receiver) => receiver.offerUncopied({ message: post('old'), seq: 101, copy: 'possible' })],
    [
      'live, as its sender’s retry',
      (receiver) => receiver.offerUncopied({ message: { ...post('old'), ts: 2 }, seq: null, copy: 'possible' }),
    ],
  ])('a live post does not overtake an older pending post that has since arrived %s', async (_, arrive) => {
    const { receiver } = receiverOf();
    receiver.offerUncopied({ message: post('new'), seq: null, copy: 'possible' });
    arrive(receiver);
    await receiver.giveBack('ahead');
    receiver.offerCopy(post('old'), copyOf(1));
    expect(receiver.take('unknown')?.message.id).toBe('old');
  });

  it('the client treats the same id from another sender or channel as another post', () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    receiver.offerUncopied(uncopied(post('a', { from: 'local.bob' })));
    receiver.offerUncopied(uncopied(post('a', { channel: 'news' })));
    expect(takeAll()).toHaveLength(3);
  });

  it('when the caller stops reading, the client returns every unconfirmed copy to the broker', async () => {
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

  it('a parked post surfaces again as a first attempt when it is retried, instead of being confirmed unseen', async () => {
    const { receiver, takeAll } = receiverOf({ park: async () => true });
    const [parked, retried] = [copyOf(1), copyOf(2, { seq: 101 })];
    receiver.offerCopy(post('a'), parked);
    expect(await receiver.take('none').park('no luck')).toBe(true);
    receiver.offerCopy(post('a'), retried);
    expect(takeAll().map(({ message, attempt }) => [message.id, attempt])).toEqual([['a', 1]]);
    expect([parked.confirmed, retried.confirmed]).toEqual([1, 0]);
  });

  it('a job that is woken while the client still parks it goes back at once, also if the parking is repeated', async () => {
    const parked = { ...copyOf(1), entrySeq: 1, confirm: async () => ({ kind: answers.shift() }) };
    const answers = ['unanswered', 'confirmed'];
    const woken = Object.assign(copyOf(2, { seq: 101 }), { entrySeq: 2, isRetried: true });
    const park = async () => {
      receiver.offerCopy(post('a'), woken);
      return true;
    };
    const { receiver } = receiverOf({ park });
    receiver.offerCopy(post('a'), parked);
    const job = receiver.take('none');
    await expect(job.park('it waits', { waitMs: 0 })).rejects.toMatchObject({ code: 'park.unanswered' });
    expect(await job.park('it waits')).toBe(true);
    expect(woken).toMatchObject({ confirmed: 0, givenBack: 1 });
  });

  it('the client returns a copy to the broker without surfacing it while a leave of its channel is in progress', () => {
    let isLeaving = true;
    const { receiver, takeAll } = receiverOf({ isLeaving: ({ generation }) => isLeaving && generation === 1 });
    const left = copyOf(1, { generation: 1 });
    receiver.offerCopy(post('a'), left);
    receiver.offerCopy(post('b'), copyOf(2, { generation: 2 }));
    expect(takeAll().map(({ message }) => message.id)).toEqual(['b']);
    expect([left.confirmed, left.givenBack]).toEqual([0, 1]);
    isLeaving = false;
    receiver.offerCopy(post('a'), copyOf(1, { redelivered: true }));
    expect(takeAll()).toMatchObject([{ message: { id: 'a' }, attempt: 1 }]);
  });

  it('after the client discards a channel’s queued live posts, its copies and other channels’ posts still surface', () => {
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

  it('the client’s duplicate filter keeps only the most recent posts, however many arrive', () => {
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

  it('the client drops the oldest live posts when its queue is full, but never a copy', () => {
    const { receiver, seen, takeAll } = receiverOf({ waitingLive: 2 });
    receiver.offerCopy(post('copy'), copyOf(1));
    for (const id of ['a', 'b', 'c']) receiver.offerUncopied(uncopied(post(id)));
    expect(seen.dropped).toBe(1);
    expect(takeAll().map(({ message }) => message.id)).toEqual(['copy', 'b', 'c']);
  });

  it('in random histories, the client surfaces every copy at least once and never after its confirmation', async () => {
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
