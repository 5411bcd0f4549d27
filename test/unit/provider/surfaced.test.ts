import { expect, it } from 'vitest';
import { SurfacedMessages } from '../../../src/provider/link/surfaced.ts';

it('a message is a repeat only for the agent that has had it, and until it is forgotten', () => {
  const surfaced = new SurfacedMessages(4);
  expect([surfaced.note('ann', 'm'), surfaced.note('bob', 'm'), surfaced.note('ann', 'm')]).toEqual([
    false,
    false,
    true,
  ]);
  for (const id of 'abcd') surfaced.note('ann', id);
  expect([surfaced.note('ann', 'd'), surfaced.note('ann', 'm')]).toEqual([true, false]);
});
