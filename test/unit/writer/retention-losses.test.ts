/** How the writer counts the posts that CHAT has lost from a gap in its deliveries. */
import { expect, it } from 'vitest';
import { BATCH_BYTES } from '../../../src/domain/wire/batches.ts';
import { RetentionLosses } from '../../../src/services/writer/retention-losses.ts';

it('a gap larger than a batch is read in batches, and only its missing posts count as lost', async () => {
  const data = new Uint8Array(BATCH_BYTES / 2);
  const stored = [1, 2, 4, 5, 6, 8, 9].map((seq) => ({ seq, data }));
  const sizes: number[] = [];
  const posts = {
    between: async ({ after, upTo, bytes = Infinity }) => {
      const read = stored.filter(({ seq }) => seq > after && seq <= upTo).slice(0, Math.ceil(bytes / data.length));
      sizes.push(read.length * data.length);
      return { kind: 'read', posts: read };
    },
    trimmed: async () => ({ kind: 'read', after: 0, upTo: 0 }),
    ends: async () => ({ kind: 'silent' }),
    fullSubjects: async () => ({ kind: 'silent' }),
  };
  const ports = {
    posts,
    rows: { writeFloor: async () => ({ kind: 'stored' }) },
    clock: { now: () => ({ wallMs: 1 }) },
    journal: { tell: () => {} },
    tally: { add: () => {} },
    invalid: { toSave: () => ({}) },
    cancelled: { toSave: () => ({}) },
  };
  const losses = new RetentionLosses(ports, [{ from: 1, to: 8 }]);
  await losses.report(9);
  expect(losses.discarded).toMatchObject({ count: 2, firstSeq: 1, lastSeq: 8 });
  expect(Math.max(...sizes)).toBe(BATCH_BYTES);
});
