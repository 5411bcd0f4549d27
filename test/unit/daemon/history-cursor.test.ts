/** What the cursor of `readHistory` says about posts that the reader may not see. */
import { expect, it } from 'vitest';
import { readHistory } from '../../../src/services/daemon/history/history.ts';

it('a time does not become the sequence of a direct post to an earlier agent of that name', async () => {
  // Each post is stored at the time that is its sequence. The agent was added after post 4200.
  const channels = { team: Array.from({ length: 4_100 }, (_, n) => n + 1), 'to.bob': [4_150, 4_300] };
  const posts = {
    firstSince: async ({ channel, time }) => ({ kind: 'read', seq: channels[channel].find((seq) => seq >= time) }),
    async *walk({ channel, after, before = Number.POSITIVE_INFINITY }) {
      const seqs = channels[channel].filter((seq) => seq > after && seq < before);
      if (seqs.length > 0) yield seqs.map((seq) => ({ seq, storedAt: seq, subject: '', data: new Uint8Array() }));
    },
  };
  const views = [
    { channel: 'team', floor: 0 },
    { channel: 'to.bob', floor: 4_200 },
  ];
  const ports = { space: 'main', posts, maxPayload: () => 1_000_000 };
  const page = await readHistory(ports, { views, release: () => undefined }, { channel: '>', after: 0, until: 4_120 });
  expect(page.next).toEqual({ after: 4_000, before: 4_300 });
});
