/** A member whose membership rows break and are mended at any time, which the reader hears of late or never. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { startReader } from '../../support/reader.ts';

const CHANNELS = ['a', 'b'];
const ROWS = { mend: {}, break: { state: 'nonsense' }, outdate: { generation: 1 } };
const ACTS = [
  ...(['post', 'post', 'lane', 'lane', 'step', 'step', 'remove'] as const),
  ...(['mend', 'break', 'outdate', 'confirm', 'report', 'restart'] as const),
];

async function handedOff(window: number, acts: readonly [(typeof ACTS)[number], string][]) {
  const { start, writeRow, handed, serving } = await startReader({ window });
  serving.close();
  const restart = async () => {
    const started = await start();
    // Ends the watch of the rows.
    started.serving.close();
    await started.recover();
    return started;
  };
  let reader = await restart();
  const posted: string[] = [];
  for (const channel of CHANNELS) writeRow(channel, ROWS.break);
  for (const [act, channel] of acts) {
    if (act === 'post') await reader.store(posted.push(channel), { channel, generation: 2 });
    else if (act === 'lane') await (reader.state().phase === 'queued' && reader.lane());
    else if (act === 'step' || act === 'remove' || act === 'confirm') await reader[act]();
    else if (act === 'report') reader.state().rowChanged();
    else if (act === 'restart') reader = await restart();
    else writeRow(channel, ROWS[act]);
  }
  for (const channel of CHANNELS) writeRow(channel, ROWS.mend);
  reader.state().rowChanged();
  for (const _ of posted) {
    reader.confirm();
    await reader.remove().then(reader.run);
  }
  return { posted, handed: handed() };
}

it('each channel’s posts are handed off once and in order, whenever membership rows break and are mended', async () => {
  const acts = fc.array(fc.tuple(fc.constantFrom(...ACTS), fc.constantFrom(...CHANNELS)), {
    minLength: 40,
    maxLength: 65,
  });
  const property = fc.asyncProperty(fc.constantFrom(1, 2, 3, 256), acts, async (window, some) => {
    const { posted, handed } = await handedOff(window, some);
    for (const channel of CHANNELS)
      expect(handed.filter((post) => posted[post - 1] === channel)).toEqual(
        posted.flatMap((of, i) => (of === channel ? i + 1 : [])),
      );
  });
  await fc.assert(property, { numRuns: 100 });
});
