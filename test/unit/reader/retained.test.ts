/** What the reader keeps for long must not hold on to the larger buffer or text that it was cut from. */
import { expect, it } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import { ScanSlice } from '../../../src/services/reader/recovery/scan-slice.ts';
import { entriesOf } from '../../../src/services/writer/route-post.ts';
import { collectGarbage } from '../../support/garbage.ts';
import { memberNamed } from '../../support/period.ts';

function heapBytes() {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

it('the reader keeps only a post’s own bytes, so the large network buffer that held the post can be freed', () => {
  const member = memberNamed('ann');
  const target = { member, key: memberKey(member), generation: 1, reason: 'durable-channel' } as const;
  const data = Buffer.alloc(65_536, 'x').subarray(0, 100);
  const message = { id: 'p1', ts: 1, space: 'main', from: { id: 'local.bob', name: 'bob' }, channel: 'ops', parts: [] };
  const { post } = entriesOf({ seq: 1, data, message })(target);
  expect(new TextDecoder().decode(post)).toBe('x'.repeat(100));
  expect(post.buffer.byteLength).toBe(100);
});

it.each(['copies', 'entries'] as const)(
  'the scan does not hold whole message texts in memory when it caches the channel names of %s',
  (kind) => {
    const [name, count, textBytes] = ['deploys.production', 500, 100_000];
    const slice = new ScanSlice(count);
    slice.setMark({ handedTo: count }, 0);
    const before = heapBytes();
    for (let seq = 1; seq <= count; seq++) {
      const channel = Buffer.alloc(textBytes, name).toString().slice(0, name.length);
      const entry = { channel, seq, reason: 'durable-channel', generation: 1 } as const;
      if (kind === 'copies') slice.addCopy({ seq, channel, generation: 1, postSeq: seq, entrySeq: seq });
      else slice.addEntry({ seq, storedAt: 0, entry, post: new Uint8Array() });
    }
    expect(heapBytes() - before).toBeLessThan((count * textBytes) / 10);
    expect(slice.result(0, count).backlog[kind].map(({ channel }) => channel)).toEqual(Array(count).fill(name));
  },
);
