/** The entries of a post to many members: their removal waits for the deliveries, and is shared where that is safe. */
import { expect, it, vi } from 'vitest';
import type { Member } from '../../../src/domain/names.ts';
import { owedTo } from '../../../src/services/requests/backlog/owed-answers.ts';
import { memberNamed } from '../../support/period.ts';
import { ann, range, startReader, turn } from '../../support/reader.ts';

const FLEET = range(1, 20).map((nth) => memberNamed(`m${nth}`));
const [first] = FLEET as [Member];

async function fleet(of: Parameters<typeof startReader>[0] = {}) {
  const reader = await startReader(of);
  for (const member of FLEET) reader.grant(member);
  await turn().then(reader.run);
  const { entries } = reader.serving.ports;
  const spies = (['purgeOfAll', 'purge', 'remove'] as const).map((verb) => vi.spyOn(entries, verb));
  return {
    ...reader,
    tellAll: (seq: number, channel = 'ops') => reader.store(seq, { to: FLEET, channel }).then(reader.run),
    /** A removal follows each confirmation, as in the daemon. */
    confirmBy: async (members: readonly Member[]) => {
      for (const member of members) {
        reader.confirm(1_000, member);
        await reader.remove(1);
      }
    },
    writes: () => spies.flatMap(({ mock }) => mock.results).length,
    holders: () => FLEET.filter((member) => reader.entries(member).length > 0),
  };
}

it('no entry is removed while members are confirming, and then one write removes all', async () => {
  const { tellAll, confirmBy, writes, holders, tally, serving } = await fleet();
  await tellAll(1);
  await confirmBy(FLEET.slice(1));
  expect(writes()).toBe(0);
  await confirmBy([first]);
  expect([writes(), holders(), tally.get('entries.settled'), serving.reader.owed.total]).toEqual([1, [], 20, 0]);
});

it('an entry that waits for the other members is not pending, and puts its member in no doubt', async () => {
  const { tellAll, confirmBy, serving, clock, state, entries } = await fleet();
  await tellAll(1);
  await confirmBy([first]);
  const owed = await owedTo({ ...serving.ports, ...serving, clock, window: 256 }, first);
  expect([entries(first), owed]).toMatchObject([[1], { pending: 0, oldestAgeMs: null }]);
  await serving.survey.make({ all: false });
  await serving.survey.make({ all: false });
  expect(state(first).phase).toBe('idle');
});

it.each([0, 9, 19])(
  'member %i is away: it keeps its entries, and those of the others go after a pause',
  async (nth) => {
    const { tellAll, confirmBy, remove, holders, entries } = await fleet();
    for (const seq of [1, 2]) {
      await tellAll(seq);
      await confirmBy(FLEET.toSpliced(nth, 1));
      await remove(500);
      expect([holders(), entries(FLEET[nth])]).toEqual([[FLEET[nth]], range(1, seq)]);
    }
  },
);

it.each([
  ['dev', 1],
  ['ops', 20],
])('an older pending entry on %s stays, and the removal on ops takes %i writes', async (channel, expected) => {
  const { store, tellAll, confirmBy, writes, holders, entries } = await fleet();
  await store(1, { channel });
  await tellAll(2);
  await confirmBy(FLEET);
  expect([entries(ann), holders(), writes()]).toEqual([[1], [], expected]);
});

it('entries that the purge of one channel has left in the range are removed too', async () => {
  const { store, tellAll, confirmBy, holders, entries } = await fleet();
  await store(1, { channel: 'dev' });
  await tellAll(2, 'ops');
  await tellAll(3, 'dev');
  await confirmBy(FLEET);
  expect([entries(ann), holders()]).toEqual([[1], []]);
});

it('an older pending entry stays if a shared purge finds fewer entries than it expects', async () => {
  const { broker, store, tellAll, confirmBy, holders, entries } = await fleet();
  await store(1, { channel: 'dev' });
  await tellAll(2);
  await tellAll(3);
  broker.inbox.rewind(1 + FLEET.length);
  await confirmBy(FLEET);
  expect([entries(ann), holders()]).toEqual([[1], []]);
});

it('a removal yields to one broadcast after the other for ten seconds at most', async () => {
  const { tellAll, confirmBy, remove, entries } = await fleet();
  for (const seq of range(1, 25)) {
    await tellAll(seq);
    await confirmBy([first]);
    expect(entries(first)).toHaveLength(seq);
    await remove(399);
  }
  expect(entries(first)).toEqual([]);
});

it('a removal does not yield if it makes room in the member’s window', async () => {
  const { tellAll, confirm, remove, run, copies } = await fleet({ window: 2 });
  for (const seq of [1, 2, 3]) await tellAll(seq);
  confirm(2, first);
  await remove(0).then(run);
  expect(copies(first)).toEqual([3]);
});

it.each(['silent', 'loseAnswer', 'refuse'] as const)(
  'after the fault %s of a shared purge, all entries go and no post comes again',
  async (fault) => {
    const { tellAll, confirmBy, faults, run, remove, holders, handed } = await fleet();
    if (fault === 'refuse') faults.refuse('entries.purgeOfAll', '10110');
    else faults[fault]('entries.purgeOfAll', 1);
    await tellAll(1);
    await confirmBy(FLEET);
    await run();
    await remove();
    expect([holders(), FLEET.flatMap((member) => handed(member)).length]).toEqual([[], 20]);
  },
);

it('the next daemon hands off no post again whose removal was waiting', async () => {
  const { tellAll, confirmBy, start } = await fleet();
  await tellAll(1);
  await confirmBy([first]);
  const next = await start();
  await next.recover(first).then(next.run);
  await next.remove();
  expect([next.entries(first), next.handed(first)]).toEqual([[], [1]]);
});
