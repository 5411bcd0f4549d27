import { expect, it } from 'vitest';
import type { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import { isEmpty, readBacklog } from '../../../src/torture/backlog.ts';

/** A broker whose CHAT ends at 30, with nothing in the other streams, and a writer that knows of no pending post. */
const brokerWith = (writerAt: number, leaderless = '') =>
  ({
    api: async (subject: string) => {
      if (subject.startsWith(`STREAM.INFO.${leaderless}_`)) return { kind: 'silent', why: 'no leader' };
      const writer = { num_pending: 0, num_ack_pending: 0, ack_floor: { stream_seq: writerAt } };
      const stream = { config: { num_replicas: 3 }, state: { last_seq: subject.includes('CHAT') ? 30 : 0 } };
      return { kind: 'reply', value: subject.startsWith('CONSUMER') ? writer : stream };
    },
  }) as unknown as GatedBroker;

it('a fault-injection run counts posts up to the end of CHAT as backlog, even if the writer reports none pending', async () => {
  const behind = await readBacklog(brokerWith(12), 'main');
  expect([behind?.posts, isEmpty(behind)]).toEqual([18, false]);
  expect(isEmpty(await readBacklog(brokerWith(30), 'main'))).toBe(true);
});

it.each(['CHAT', 'INBOX', 'DLV'])(
  'a fault-injection run does not consider its backlog empty while the stream %s has no leader',
  async (stream) => {
    expect(isEmpty(await readBacklog(brokerWith(30, stream), 'main'))).toBe(false);
  },
);
