/** What becomes of a round of which the broker takes one part and not the other (found on a cluster, torture seed 102). */
import { describe, expect, it } from 'vitest';
import type { GatedBroker } from '../../../src/services/nats/connection/gated-broker.ts';
import type { EachOutcome } from '../../../src/services/nats/streams/batch.ts';
import { natsEntries } from '../../../src/services/nats/streams/entries.ts';
import type { EntryToStore } from '../../../src/services/ports.ts';
import { bench } from '../../support/period.ts';

const member = { owner: 'local', actor: 'bob', uid: 'b'.repeat(26) };
const entry: EntryToStore = {
  member,
  key: `local.bob.${member.uid}`,
  channel: 'ops',
  data: new Uint8Array(1),
  id: 'id',
  entry: { channel: 'ops', seq: 1, reason: 'durable-channel', generation: 1 },
  post: new Uint8Array(1),
};
const refusedWith = (code: number): EachOutcome => ({ kind: 'refused', code, message: 'no' });
const answered = (...outcomes: EachOutcome[]) => {
  const broker = { each: async () => outcomes } as unknown as GatedBroker;
  return natsEntries({ broker, space: 'main', incarnation: 'd' }).storeEach({ entries: outcomes.map(() => entry) });
};

it('the writer stores entries one by one if the broker refuses their batch as too large', async () => {
  const { period, faults, broker, entry: entryOf } = bench();
  const { entryWriter } = await period();
  faults.refuse('entries.storeAll', '10054');
  const entries = [1, 2].map((seq) => entryOf(member, { channel: 'ops', seq, id: `p${seq}`, generation: 1 }));
  expect(await entryWriter.store(entries)).toEqual({ kind: 'stored' });
  expect(broker.inbox.all()).toHaveLength(2);
});

describe('entries that are stored one by one', () => {
  it('a temporary broker failure on one entry makes the write of entries report "no answer", not a permanent refusal', async () => {
    for (const code of [10008, 10023, 10047, 10077]) {
      expect(await answered({ kind: 'stored', seq: 1 }, refusedWith(code))).toMatchObject({ kind: 'silent' });
    }
  });

  it('a write of entries is reported as unanswered while the cluster still processes an earlier message with the same id', async () => {
    const inProcess: EachOutcome = { kind: 'unanswered', why: 'in-process' };
    expect(await answered({ kind: 'duplicate', seq: 1 }, inProcess)).toMatchObject({ kind: 'silent' });
  });

  it('an entry that is too large by itself is reported as refused, and the others are stored', async () => {
    expect(await answered({ kind: 'stored', seq: 1 }, refusedWith(10054))).toEqual({
      kind: 'stored',
      known: [],
      refused: [{ index: 1, code: '10054' }],
    });
  });
});
