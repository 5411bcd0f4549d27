import { expect, it } from 'vitest';
import { linkExhibit } from '../../../src/cli/provider/link-exhibit.ts';
import { roomOf } from '../../../src/domain/storage/room.ts';
import { Metrics } from '../../../src/inspector/metrics.ts';
import { Tap } from '../../../src/inspector/tap.ts';

const MIB = 2 ** 20;

it.each([
  ['a limit that leaves no room for the largest post', 0, 0, 4 * MIB, 4 * MIB],
  ['a store that is nearly full', 99 * MIB, 99 * MIB, 100 * MIB, 100 * MIB],
  ['a store that has outgrown its last measurement', MIB, 120 * MIB, 100 * MIB, 120 * MIB],
])('the capacity is fit for a ratio with %s', async (_, measured, used, maxStore, capacity) => {
  const use = {
    used: measured,
    copies: 0,
    uncopied: { posts: 0, bytes: 0 },
    nameBytes: 40,
    members: 3,
    readers: 3,
    disk: undefined,
    maxPayload: MIB,
  };
  const store = { bytes: { history: used, pending: 0, copies: 0 }, notice: roomOf(use, { maxStore }) };
  const own = new Metrics(new Tap({ failed: expect.unreachable }));
  own.show({
    counts: () => ({}),
    ready: () => true,
    stalledMs: () => 0,
    owed: async () => undefined,
    store: async () => store,
  });
  expect(await own.text()).toContain(`\nplane3_store_capacity_bytes ${capacity}\n`);
});

it('a link counts as stuck for as long as a cursor with deliveries does not move, also across connections', () => {
  let [now, cursors] = [0, []];
  const exhibit = linkExhibit(
    () => ({ cursors, refused: [] }),
    () => now,
  );
  const after = (seconds, received?, acked?) => {
    now += seconds * 1_000;
    cursors = received === undefined ? [] : [{ agentId: 'a', received, acked }];
    return exhibit.gauges().plane3_link_stuck_seconds;
  };
  expect([after(9, 4, 4), after(9, 5, 4), after(9, 7, 4), after(9), after(9, 5, 4), after(9, 7, 5)]).toEqual([
    0, 0, 9, 0, 27, 0,
  ]);
});
