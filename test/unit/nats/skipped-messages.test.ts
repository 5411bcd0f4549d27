/** The ports on nats-server must not take what they cannot read for gone. The broker skips a damaged message without an error. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { natsRows } from '../../../src/services/nats/rows/stored-rows.ts';
import { natsCopies } from '../../../src/services/nats/streams/copies.ts';
import { natsEntries } from '../../../src/services/nats/streams/entries.ts';
import { StreamStore } from '../../../src/services/nats/streams/stream-store.ts';
import type { MemoryStream } from '../../support/memory/stream.ts';
import { receiveAll, restart } from '../../support/pending.ts';
import { memberNamed, SPACE } from '../../support/period.ts';
import { ann, bob, handedOff, range, startReader } from '../../support/reader.ts';

/** Messages in a page. */
const PAGE = 2;

/**
 * Has `StreamStore` read this stream.
 * @param announces Whether the first page counts the damaged messages among those that follow it.
 * @param beforeCount Gets the number of each count, from 1.
 */
function readFrom(stream: MemoryStream, { announces = false, beforeCount = (_nth: number) => {} } = {}) {
  let counts = 0;
  const spies = [
    vi.spyOn(StreamStore.prototype, 'page').mockImplementation(async ({ filter, after, limit }) => {
      const { kept, pending } = stream.page({ filter, after, limit: Math.min(limit, PAGE) });
      const skipped = announces && after === 0 ? stream.damaged(filter) : 0;
      return { kind: 'read', messages: kept, pending: pending + skipped };
    }),
    vi.spyOn(StreamStore.prototype, 'info').mockImplementation(async () => ({
      kind: 'reply',
      value: { state: { first_seq: stream.all()[0]?.seq, last_seq: stream.lastSeq } },
    })),
    vi.spyOn(StreamStore.prototype, 'subjects').mockImplementation(async (filter) => {
      beforeCount(++counts);
      return { kind: 'read', subjects: stream.subjects(filter), lastSeq: stream.lastSeq };
    }),
  ];
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
  });
}

it.each([
  ['is announced', true, undefined],
  ['is announced, and a confirmation comes before the count', true, 1],
  ['is only counted', false, undefined],
  ['is only counted, and a confirmation comes before the second count', false, 2],
])('a post arrives whose damaged copy %s', async (_, announces, confirmedAt) => {
  const reader = await restart(await handedOff(5));
  const { broker, serving, confirm } = reader;
  broker.dlv.damage(2);
  readFrom(broker.dlv, { announces, beforeCount: (nth) => nth === confirmedAt && confirm(1) });
  const { held } = natsCopies({ broker: {}, space: SPACE, incarnation: 'inc' });
  vi.spyOn(serving.ports.copies, 'held').mockImplementation(held);
  if ((await reader.recover()) === 'failed') await reader.lane();
  expect(await receiveAll(reader)).toEqual(expect.arrayContaining([2, 3, 4, 5]));
});

/** The port `Entries` on a broker whose leader reads this stream. */
function entriesOn(stream: MemoryStream, beforeCount = () => {}) {
  readFrom(stream, { beforeCount });
  const api = async (_subject, { seq, next_by_subj: filter = '>' }) => {
    const [found] = stream.page({ filter, after: seq - 1, limit: 1 }).kept;
    return { kind: 'reply', value: { message: { seq: found.seq, subject: found.subject } } };
  };
  return natsEntries({ broker: { api }, space: SPACE, incarnation: 'inc' });
}

/** Post 2 went to ten members, which confirm it. Ann's post 1 and bob's post 3 are pending on the same channel. */
async function broadcast() {
  const fleet = range(1, 10).map((nth) => memberNamed(`m${nth}`));
  const reader = await startReader();
  for (const member of fleet) reader.grant(member);
  await reader.store(1);
  await reader.store(2, { to: fleet });
  await reader.store(3, { to: [bob] }).then(reader.run);
  for (const member of fleet) reader.confirm(1, member);
  return { ...reader, holders: () => [ann, ...fleet].filter((member) => reader.entries(member).length > 0) };
}

it('a shared purge leaves an older entry of its channel that is damaged', async () => {
  const { broker, serving, remove, holders } = await broadcast();
  broker.inbox.damage(1);
  vi.spyOn(serving.ports.entries, 'oldest').mockImplementation(entriesOn(broker.inbox).oldest);
  await remove();
  expect(holders()).toEqual([ann]);
});

it('a shared purge leaves an older entry of its channel, though another removal hides it from the count', async () => {
  const { broker, serving, remove, holders } = await broadcast();
  const { oldest } = entriesOn(broker.inbox, () => broker.inbox.remove(broker.inbox.lastSeq));
  vi.spyOn(serving.ports.entries, 'oldest').mockImplementation(oldest);
  await remove();
  expect(holders()).toEqual([ann]);
});

it('a body counts as used while the broker has yet to store its entries', async () => {
  const { broker } = await startReader();
  expect(await entriesOn(broker.inbox).anyBetween({ after: 2, upTo: 4 })).toEqual({ kind: 'read', isAny: true });
});

it('a post arrives though its member’s mark is malformed', async () => {
  const before = await startReader();
  await before.store(1);
  const reader = await restart(before);
  const message = { data: Buffer.from('{"handedTo":'), storedAt: reader.clock.now().wallMs, header: () => '' };
  const last = vi.spyOn(StreamStore.prototype, 'last').mockResolvedValue({ kind: 'found', message });
  onTestFinished(() => last.mockRestore());
  vi.spyOn(reader.serving.ports.rows, 'mark').mockImplementation(natsRows({ broker: {}, space: SPACE }).mark);
  await reader.recover();
  expect(await receiveAll(reader)).toEqual([1]);
});
