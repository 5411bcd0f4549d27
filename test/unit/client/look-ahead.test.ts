import { expect, it, onTestFinished, vi } from 'vitest';
import { Addresses } from '../../../src/client/posting/addresses.ts';

it.each([
  [50, 'first'],
  [150, 'second'],
])('a reply whose check took %i ms goes by the %s lookup of its asker', async (ms, lifecycleUid) => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const lifecycles = ['first', 'second'];
  const address = async (name) => ({ agent: { principal: `local.${name}`, lifecycleUid: lifecycles.shift() } });
  const findAsker = new Addresses({ lookups: { address } }).lookAhead('local.ann');
  now.mockReturnValue(ms);
  expect(await findAsker()).toEqual({ agent: { principal: 'local.ann', lifecycleUid } });
});
