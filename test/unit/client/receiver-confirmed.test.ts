import { describe, expect, it } from 'vitest';
import { copyOf, post, receiverOf, uncopied } from '../../support/receiver.ts';

describe('confirming posts', () => {
  it('the client does not confirm the copy of a post that surfaced live until the caller confirms that post', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    const [live] = takeAll();
    const copy = copyOf(1);
    receiver.offerCopy(post('a'), copy);
    expect(copy.confirmed).toBe(0);
    expect(await live?.confirm()).toEqual({ kind: 'confirmed' });
    expect(copy.confirmed).toBe(1);
  });

  it('the client confirms a copy that arrives after its live post was confirmed, without surfacing it', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerUncopied(uncopied(post('a')));
    expect(await takeAll()[0]?.confirm()).toEqual({ kind: 'noted' });
    const copy = copyOf(1);
    receiver.offerCopy(post('a'), copy);
    expect([takeAll(), copy.confirmed]).toEqual([[], 1]);
  });

  it('the client confirms a redelivery after an unanswered confirmation, without surfacing it', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerCopy(post('a'), copyOf(1, { answer: { kind: 'unanswered', why: 'timeout' } }));
    expect(await takeAll()[0]?.confirm()).toEqual({ kind: 'unanswered', why: 'timeout' });
    const again = copyOf(1, { redelivered: true });
    receiver.offerCopy(post('a'), again);
    expect([takeAll(), again.confirmed]).toEqual([[], 1]);
  });

  it.each(['redelivered', 'never redelivered'])(
    'the client’s duplicate filter does not hold a post forever if its confirmation got no answer and the post is %s',
    async (comes) => {
      const { receiver, takeAll } = receiverOf({ remembered: 1 });
      receiver.offerCopy(post('a'), copyOf(1, { answer: { kind: 'unanswered', why: 'timeout' } }));
      await receiver.take('none')?.confirm();
      if (comes === 'redelivered') receiver.offerCopy(post('a'), copyOf(1, { redelivered: true }));
      for (const id of ['b', 'c']) {
        receiver.offerUncopied(uncopied(post(id)));
        await takeAll()[0]?.confirm();
      }
      receiver.offerUncopied(uncopied(post('c')));
      receiver.offerUncopied(uncopied(post('a')));
      expect(takeAll().map(({ message }) => message.id)).toEqual(['a']);
    },
  );

  it('the client does not surface a queued redelivery of a post that the caller has confirmed', async () => {
    const { receiver, takeAll } = receiverOf();
    receiver.offerCopy(post('a'), copyOf(1));
    const first = receiver.take('none');
    const again = copyOf(1, { redelivered: true });
    receiver.offerCopy(post('a'), again);
    expect(await first?.confirm()).toEqual({ kind: 'confirmed' });
    expect([takeAll(), again.confirmed]).toEqual([[], 1]);
  });

  it('confirming a live post also confirms its queued copy, even after the duplicate filter has forgotten the post', async () => {
    const { receiver, takeAll } = receiverOf({ remembered: 1 });
    receiver.offerUncopied(uncopied(post('a')));
    const [first] = takeAll();
    receiver.offerUncopied(uncopied(post('b')));
    takeAll();
    const copy = copyOf(1);
    receiver.offerCopy(post('a'), copy);
    await first?.confirm();
    expect([takeAll(), copy.confirmed]).toEqual([[], 1]);
  });

  it('the client can still confirm a copy that it has given back to the broker', async () => {
    const { receiver, takeAll } = receiverOf();
    const copy = copyOf(1);
    receiver.offerCopy(post('a'), copy);
    const [taken] = takeAll();
    void receiver.giveBack('all');
    expect(await taken?.confirm()).toEqual({ kind: 'confirmed' });
    expect([copy.givenBack, copy.confirmed]).toEqual([1, 1]);
  });
});

it('a confirmed post surfaces again once after each restore, and never without one', async () => {
  const { receiver, takeAll } = receiverOf();
  const surfaced = [];
  for (const restore of [undefined, undefined, 'first', 'first', undefined, 'first', 'second', 'second']) {
    receiver.offerCopy(post('a'), { ...copyOf(1), restore });
    const posts = takeAll();
    surfaced.push(posts.length);
    await posts[0]?.confirm();
  }
  expect(surfaced).toEqual([1, 0, 1, 0, 0, 0, 1, 0]);
});

it('in a restored store, the copy of a post that was confirmed live does not surface', async () => {
  const { receiver, takeAll } = receiverOf();
  receiver.offerUncopied(uncopied(post('a')));
  await takeAll()[0].confirm();
  receiver.offerCopy(post('a'), { ...copyOf(1), restore: 'first' });
  expect(takeAll()).toEqual([]);
});
