/** What a member did not get at its quota is kept until its row says so. */
import { expect, it } from 'vitest';
import { ANY_GENERATION } from '../../../src/domain/wire/entry.ts';
import { buckets, keySubject, memberRowKey } from '../../../src/domain/wire/subjects.ts';
import { Shortfalls } from '../../../src/services/writer/shortfalls.ts';
import { encodeRow, memoryRows } from '../../support/memory/rows.ts';
import { Wire } from '../../support/memory/wire.ts';
import { bench, memberNamed, SPACE } from '../../support/period.ts';

const ann = memberNamed('ann');
const place = { channel: 'ops', member: ann };
const excess = { quota: 1, filledBy: 'local.bob', count: 1 };
const membership = {
  channel: 'ops',
  owner: 'local.ann',
  lifecycleUid: ann.uid,
  state: 'active',
  joinCursor: 0,
  generation: 1,
  writerIdentity: 'w',
  updatedAt: 1,
};

/** A record of shortfalls, and how to write ann's row. */
function recording() {
  const { broker, clock, journal } = bench();
  const rows = memoryRows(new Wire({ broker }));
  const write = (row: object) =>
    broker.members.publish({
      subject: keySubject(buckets(SPACE).members, memberRowKey('ops', ann)),
      data: encodeRow(row),
    });
  return { clock, rows, write, shortfalls: new Shortfalls({ rows, clock, journal }) };
}

it('the writer records a member’s missed posts once its unreadable membership row is readable again', async () => {
  const { clock, rows, write, shortfalls } = recording();
  shortfalls.note({ ...place, generation: 1, seq: 7 }, excess);
  write({ broken: true });
  await shortfalls.flush();
  write(membership);
  clock.advance(1_000);
  await shortfalls.flush();
  expect(await rows.membership(place)).toMatchObject({ row: { shortfall: { count: 1, firstSeq: 7, lastSeq: 7 } } });
});

it('the count of a member’s missed posts includes those missed while its membership row was unreadable', async () => {
  const { clock, rows, write, shortfalls } = recording();
  shortfalls.note({ ...place, generation: ANY_GENERATION, seq: 7 }, excess);
  write(membership);
  shortfalls.note({ ...place, generation: 1, seq: 8 }, excess);
  for (let i = 0; i < 2; i++) {
    await shortfalls.flush();
    clock.advance(1_000);
  }
  expect(await rows.membership(place)).toMatchObject({ row: { shortfall: { count: 2, firstSeq: 7, lastSeq: 8 } } });
});
