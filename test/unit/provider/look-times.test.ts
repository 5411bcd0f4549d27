import { expect, it, onTestFinished, vi } from 'vitest';
import { LookTimes } from '../../../src/provider/link/look-times.ts';

it.each([
  [1_000, [0, 60_000, 120_000]],
  [20_000, [0, 60_000, 120_000]],
  [50, Array.from({ length: 41 }, (_, nth) => nth * 3_000)],
])('a link that polls every %i ms looks past the oldest entry at its start, and then rarely', (pollMs, expected) => {
  const now = vi.spyOn(performance, 'now');
  onTestFinished(() => now.mockRestore());
  const looks = new LookTimes(pollMs);
  const deep = [];
  for (let at = 0; at <= 120_000; at += pollMs) {
    now.mockReturnValue(at);
    if (looks.begin() > 1) deep.push(at);
  }
  expect(deep).toEqual(expected);
});
