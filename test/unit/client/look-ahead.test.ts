import { expect, it, onTestFinished, vi } from 'vitest';
import { Addresses } from '../../../src/client/posting/addresses.ts';

/** A lookup of the asker that has begun, by a clock that the test sets. */
function lookingAhead() {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const first = Promise.withResolvers();
  const answers = [first.promise, 'second'];
  const findAsker = new Addresses({ lookups: { address: () => answers.shift() } }).lookAhead('local.ann');
  return { now, findAsker, answer: async () => first.resolve('first') };
}

it.each([
  [0, 50, 'first'],
  [0, 150, 'second'],
  [200, 250, 'first'],
  [200, 350, 'second'],
])('if its asker was found at %i ms, a reply at %i ms goes by the %s lookup', async (foundMs, ms, lookup) => {
  const { now, findAsker, answer } = lookingAhead();
  now.mockReturnValue(foundMs);
  await answer();
  now.mockReturnValue(ms);
  expect(await findAsker()).toBe(lookup);
});

it('a reply waits for a lookup that is still under way, and looks again when it is tried later', async () => {
  const { now, findAsker, answer } = lookingAhead();
  now.mockReturnValue(200);
  const finding = findAsker();
  await answer();
  now.mockReturnValue(450);
  expect([await finding, await findAsker()]).toEqual(['first', 'second']);
});
