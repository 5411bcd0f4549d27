/** What the flags of `cotal torture` make of a run. The run itself is simulated. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { judge } from '../../src/torture/checker/verdict.ts';
import { plantFile } from '../../src/torture/plants.ts';
import { run } from '../../src/torture/run.ts';
import { cotalInProcess } from '../support/cli-in-process.ts';

vi.mock('../../src/torture/run.ts', () => ({ LEASE_TTL_MS: 6_000, run: vi.fn() }));
vi.mock('../../src/torture/disk.ts', () => ({ whyNoDisk: () => undefined }));

/** Each run takes 25 s of simulated time, and fails as one that did not come to its end. */
async function tortured(flags: string) {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-flags-'));
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => {
    vi.useRealTimers();
    rmSync(folder, { recursive: true, force: true });
  });
  const played = vi.mocked(run).mockReset();
  played.mockImplementation(async () => {
    vi.setSystemTime(Date.now() + 25_000);
    return { verdict: judge([]), server: 'simulated' };
  });
  expect(await cotalInProcess(['torture', '--seed', '7', '--keep', folder, ...flags.split(' ')])).toBe(1);
  const kept = JSON.parse(readFileSync(join(folder, 'script.json'), 'utf8'));
  return { runs: played.mock.calls.map(([options]) => options), kept };
}

it.each([
  ['--servers 3', 'a script for three servers', { script: { servers: 3 } }],
  ['--drain 9', 'nine seconds for the last posts to arrive', { drainMs: 9_000 }],
  ['--plant ignores-the-leave', 'the module with that bug', { planted: [plantFile('ignores-the-leave')] }],
])('cotal torture %s gives its run %s', async (flags, _, options) => {
  expect((await tortured(flags)).runs).toMatchObject([options]);
});

it('after a failed run, cotal torture --shrink 1 tries shorter scripts for a minute and keeps the shortest', async () => {
  const { runs, kept } = await tortured('--shrink 1');
  const lengths = runs.map(({ script }) => script.steps.length);
  // The failed run, and the tries that begin after 0, 25 and 50 s.
  expect(lengths).toHaveLength(4);
  expect(kept.steps).toHaveLength(Math.min(...lengths));
  expect(kept.steps.length).toBeLessThan(lengths[0] ?? 0);
});
