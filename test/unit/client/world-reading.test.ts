/**
 * Random worlds in which an agent reads with the real client: in loops, in batches and as a worker, in one process or two,
 * with and without faults. `reading-world.ts` says what must hold. A seed that fails is printed with its story.
 */
import { expect, it } from 'vitest';
import { liveReading } from '../../support/world/reading-schedule.ts';
import { faultsOf, seedsOf } from '../../support/world/seeds.ts';

const { first, last } = seedsOf(40);

it(`a client with each seed from ${first} to ${last} gets its posts once and in order, and keeps none from the next read`, {
  timeout: 600_000,
}, async () => {
  for (let seed = first; seed <= last; seed++) {
    const faults = faultsOf(seed, await liveReading(seed));
    if (faults !== '') expect.fail(faults);
  }
});

it('a seed with a client tells the same story each time', async () => {
  const [once, again] = [await liveReading(first), await liveReading(first)];
  expect(once.story).toContainEqual(expect.stringContaining('the agent gets #'));
  expect(again.story).toEqual(once.story);
});
