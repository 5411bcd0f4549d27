/** A reader whose store is so deep that confirmed entries wait for a purge. */
import { vi } from 'vitest';
import { SPACE } from './period.ts';
import { ann, bob, range, startReader } from './reader.ts';

export const WINDOW = 4;
/** Bob is absent with 4,100 entries. A purge then pays from 10 entries on, and its batch is 20. */
export const BATCH = 20;

export async function deep({ posts = 60, to = [ann], ...of } = {}) {
  const reader = await startReader({ window: WINDOW, numbers: { removalBatch: 2 }, ...of });
  for (const member of to) reader.grant(member);
  await reader.store(range(1, 4_100), { to: [bob] });
  await reader.store(range(1, posts), { to });
  await reader.run();
  const { serving, clock } = reader;
  const { entries } = serving.ports;
  const [purges, removals] = [vi.spyOn(entries, 'purge').mock.calls, vi.spyOn(entries, 'remove').mock.calls];
  const goOn = (ms = 10) => reader.remove(ms).then(reader.run);
  const read = async (count: number, member = ann) => {
    for (let done = 0; done < count; done++) {
      reader.confirm(1, member);
      await goOn();
    }
  };
  const writes = () => purges.length + removals.flatMap(([{ seqs }]) => seqs).length;
  const ports = { ...serving.ports, ...serving, clock, space: SPACE, window: WINDOW, maxPayload: () => 1e6 };
  return { ...reader, purges, removals, goOn, read, writes, ports };
}
