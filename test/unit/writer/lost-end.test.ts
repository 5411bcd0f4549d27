/** The writer warns if INBOX gives sequences out again, and never in a healthy store. */
import { describe, expect, it } from 'vitest';
import { receiveAfterRestart, receiveAll } from '../../support/pending.ts';
import { ann, bob, handedOff, range, startReader, turn } from '../../support/reader.ts';

const warnings = ({ journal }) => journal.told('inbox.end-lost');
/** How many times a member's state was read from the store. */
const recoveries = ({ tally }) => tally.get('lanes.placed', 'read');

describe('INBOX loses its end under a serving daemon', () => {
  it.each([0, 2, 4])('the daemon warns once if INBOX now ends at %i of 5', async (end) => {
    const reader = await handedOff(5);
    reader.broker.inbox.rewind(end);
    for (const post of range(6, 12)) await reader.store(post);
    expect(warnings(reader)).toEqual([{ from: end + 1, to: 5 }]);
  });

  it('a daemon that has stored nothing since its start warns too', async () => {
    const reader = await (await handedOff(5)).start();
    await reader.serving.fanout.open();
    reader.broker.inbox.rewind(2);
    await reader.store(6);
    expect(warnings(reader)).toEqual([{ from: 3, to: 5 }]);
  });

  it('a late acknowledgement does not hide the loss of a newer entry', async () => {
    const reader = await handedOff(2);
    const acknowledge = reader.faults.hold('entries.storeAll', 1);
    const late = reader.store(3);
    await turn();
    await reader.store(4, { to: [bob] });
    acknowledge();
    await late;
    reader.broker.inbox.rewind(3);
    await reader.store(5);
    expect(warnings(reader)).toEqual([{ from: 4, to: 4 }]);
  });

  it('overlapping batches warn once, and a second loss warns again', async () => {
    const reader = await handedOff(5);
    reader.broker.inbox.rewind(1);
    await Promise.all([reader.store(6), reader.store(7, { to: [bob] })]);
    reader.broker.inbox.rewind(0);
    await reader.store(8);
    expect(warnings(reader)).toEqual([
      { from: 2, to: 5 },
      { from: 1, to: 3 },
    ]);
  });

  it.each([
    ['removed', true],
    ['still in INBOX', false],
  ])('no confirmed post comes again, even after two restarts, if its entry was %s', async (_, isRemoved) => {
    const reader = await startReader();
    await reader.store(range(1, 6), { to: [ann, bob] }).then(reader.run);
    reader.confirm();
    if (isRemoved) await reader.remove();
    reader.broker.inbox.rewind(5);
    reader.clock.advance(1_000);
    for (const post of range(7, 12)) await reader.store(post, { to: [ann, bob] }).then(reader.run);
    expect(await receiveAll(reader)).toEqual(range(7, 12));
    expect(await receiveAfterRestart(reader)).toEqual([]);
    expect(await receiveAfterRestart(reader)).toEqual([]);
    expect(reader.handed(bob)).toEqual(range(1, 12));
  });
});

describe('a healthy store causes no warning', () => {
  it('when overlapping batches are acknowledged in reverse order', async () => {
    const reader = await handedOff(2);
    const acknowledge = reader.faults.hold('entries.storeAll', 1);
    const first = reader.store(3);
    await turn();
    await reader.store(4, { to: [bob] }).then(reader.run);
    reader.confirm(1, bob);
    acknowledge();
    await first;
    await reader.store(5, { to: [ann, bob] }).then(reader.run);
    expect([reader.handed(ann), reader.handed(bob)]).toEqual([
      [1, 2, 3, 5],
      [4, 5],
    ]);
    expect(warnings(reader)).toEqual([]);
  });

  it('when an acknowledgement is lost, and the retry is a duplicate of an old sequence', async () => {
    const reader = await handedOff(2);
    const before = recoveries(reader);
    reader.faults.loseAnswer('entries.storeAll');
    expect((await reader.store(3)).kind).toBe('silent');
    for (const post of [4, 3, 5]) await reader.store(post).then(reader.run);
    expect(reader.handed()).toEqual(range(1, 5));
    expect([warnings(reader), recoveries(reader)]).toEqual([[], before]);
  });

  it('when a standby takes over, and the old daemon gets a late acknowledgement', async () => {
    const old = await handedOff(2);
    const acknowledge = old.faults.hold('entries.storeAll', 1);
    const late = old.store(3);
    await turn();
    const standby = await old.start();
    await standby.serving.fanout.open();
    await standby.store([3, 4]).then(standby.run);
    const before = recoveries(standby);
    await standby.store(5).then(standby.run);
    acknowledge();
    await late;
    expect(standby.handed()).toEqual(range(1, 5));
    expect([warnings(standby), recoveries(standby)]).toEqual([[], before]);
  });

  it('when its newest entries were removed', async () => {
    const reader = await handedOff(3);
    reader.confirm();
    await reader.remove();
    expect(reader.entries()).toEqual([]);
    const before = recoveries(reader);
    await reader.store(4).then(reader.run);
    expect(reader.copies()).toEqual([4]);
    expect([warnings(reader), recoveries(reader)]).toEqual([[], before]);
  });
});
