/** Whom a large post is for is read once for all members, and never taken from another post. */
import { expect, it, vi } from 'vitest';
import { ListCache } from '../../../src/services/pending/list-cache.ts';
import { SummaryLoader } from '../../../src/services/pending/summary-loader.ts';
import { sha256 } from '../../../src/services/writer/route-post.ts';
import { range } from '../../support/reader.ts';

function start() {
  const stored = new Map<number, Uint8Array>();
  const bodies = vi.fn(async ({ seqs }) => ({
    kind: 'read',
    bodies: new Map(seqs.map((seq) => [seq, stored.get(seq)])),
  }));
  const posts = { range: async () => ({ kind: 'read' }) };
  const loader = new SummaryLoader({ space: 'main', entries: { bodies }, posts }, new ListCache(8 * 2 ** 20));
  /** Stores a body at this sequence, and returns an entry that refers to it. */
  const store = (seq: number, mentions: string[]) => {
    const parts = [{ kind: 'text', text: 'a secret' }];
    const post = Buffer.from(
      JSON.stringify({ id: 'p', ts: 1, from: { id: 'local.ann' }, channel: 'ops', parts, mentions }),
    );
    stored.set(seq, post);
    const body = { seq, sha256: sha256(post), bytes: post.length };
    return { seq: seq + 2, entry: { channel: 'ops', seq: 1 }, post: new Uint8Array(), body };
  };
  const namesOf = async (held) => (await loader.outlines([held]))[0]?.audience.names;
  return { stored, bodies, loader, store, namesOf };
}

it('members that ask at once or later share one read, which keeps none of the text', async () => {
  const { bodies, loader, store, namesOf } = start();
  const held = store(1, ['bob']);
  expect(await Promise.all(range(1, 3).map(() => namesOf(held)))).toEqual([['bob'], ['bob'], ['bob']]);
  expect(JSON.stringify(await loader.outlines([held]))).not.toContain('secret');
  expect(bodies).toHaveBeenCalledOnce();
});

it('a post that has got the sequences of another is judged by its own names', async () => {
  const { store, namesOf } = start();
  expect([await namesOf(store(1, ['bob'])), await namesOf(store(1, ['cyd']))]).toEqual([['bob'], ['cyd']]);
});

it('a body that is gone for one member does not hide the post from another, whose entry names another body', async () => {
  const { stored, store, namesOf } = start();
  const entries = [store(1, ['bob']), store(9, ['bob'])];
  stored.delete(1);
  expect(await Promise.all(entries.map(namesOf))).toEqual([undefined, ['bob']]);
});

it('an unanswered read fails for all that share it, and is made again', async () => {
  const { bodies, store, namesOf } = start();
  const held = store(1, ['bob']);
  bodies.mockResolvedValueOnce({ kind: 'silent', why: 'timeout' });
  const outcomes = await Promise.allSettled([namesOf(held), namesOf(held)]);
  expect([outcomes.map(({ status }) => status), await namesOf(held)]).toEqual([['rejected', 'rejected'], ['bob']]);
});

it('posts with long names push the oldest outline out of memory', async () => {
  const { bodies, store, namesOf } = start();
  const entries = range(1, 10).map((seq) => store(seq, [`${seq}`.padEnd(500_000, 'x')]));
  for (const held of [...entries, entries[9], entries[0]]) await namesOf(held);
  expect(bodies).toHaveBeenCalledTimes(11);
});
