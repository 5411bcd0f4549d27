/** A lane under membership rows that break and are mended at any time, and that it hears of late or never. */
import fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { memberKey } from '../../../src/domain/names.ts';
import type { MemberRow } from '../../../src/domain/wire/rows.ts';
import { bench, memberNamed } from '../../support/period.ts';

const ann = memberNamed('ann');
const key = memberKey(ann);
const CHANNELS = ['a', 'b'];
const ROWS = { mend: {}, break: { state: 'nonsense' }, outdate: { generation: 1 } };
const ACTS = ['post', 'post', 'step', 'step', 'mend', 'break', 'outdate', 'confirm', 'report', 'restart'] as const;

async function handedOff(window: number, acts: readonly [(typeof ACTS)[number], string][]) {
  const { grant, period, entry, broker } = bench({ window });
  grant(ann);
  const start = async () => {
    const started = await period();
    vi.spyOn(started.laneStates, 'noteRowChange').mockReturnValue(false);
    await started.lanes.recover(key);
    return started;
  };
  let serving = await start();
  const revisions = new Map<string, number>();
  const posted: [channel: string, seq: number][] = [];
  const handed: typeof posted = [];
  const writeRow = async (channel: string, fault: object) => {
    const good = { channel, owner: 'local.ann', lifecycleUid: ann.uid, state: 'active', joinCursor: 0, generation: 2 };
    const row = { ...good, writerIdentity: 'test', updatedAt: 1, ...fault } as MemberRow;
    const revision = revisions.get(channel) ?? 0;
    const written = await serving.ports.rows.writeMembership({ channel, member: ann, row, revision });
    revisions.set(channel, (written as { revision: number }).revision);
  };
  const step = async () => {
    if ((await serving.lanes.authorize(key, 1)).type !== 'batch.authorized') return false;
    for (const held of serving.laneStates.of(key).batch.release)
      handed.push([held.entry?.channel ?? '', held.entry?.seq ?? 0]);
    await serving.lanes.handOff(key);
    await serving.lanes.markHandedOff(key);
    return true;
  };
  const confirm = () => {
    for (const { seq } of broker.deliveries.take(ann, 99)) {
      broker.deliveries.confirm(ann, seq);
      serving.lanes.settled({ key, copySeq: seq, how: 'confirmed' });
    }
  };
  const report = () => {
    serving.laneStates.of(key).hasRowChanged = true;
  };

  for (const channel of CHANNELS) await writeRow(channel, ROWS.break);
  for (const [act, channel] of acts) {
    if (act === 'post') {
      const seq = posted.push([channel, posted.length + 1]);
      await serving.entryWriter.store([entry(ann, { channel, seq, id: `p${seq}`, generation: 2 })]);
    } else if (act === 'step') await step();
    else if (act === 'confirm') confirm();
    else if (act === 'report') report();
    else if (act === 'restart') {
      await serving.withdrawals.removeSettled(key, 0);
      serving = await start();
    } else await writeRow(channel, ROWS[act]);
  }
  for (const channel of CHANNELS) await writeRow(channel, ROWS.mend);
  report();
  do confirm();
  while (await step());
  return { posted, handed };
}

it('a lane hands off each channel’s posts once and in order, whenever membership rows break and are mended', async () => {
  const acts = fc.array(fc.tuple(fc.constantFrom(...ACTS), fc.constantFrom(...CHANNELS)), {
    minLength: 30,
    maxLength: 50,
  });
  const property = fc.asyncProperty(fc.constantFrom(1, 2, 3, 256), acts, async (window, some) => {
    const { posted, handed } = await handedOff(window, some);
    for (const channel of CHANNELS)
      expect(handed.filter(([of]) => of === channel)).toEqual(posted.filter(([of]) => of === channel));
  });
  await fc.assert(property, { numRuns: 100 });
});
