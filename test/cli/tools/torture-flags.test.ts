/** What the flags of `cotal torture` make of a run. The run itself is simulated. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, it, onTestFinished, vi } from 'vitest';
import { define } from '../../../src/cli/tools/torture.ts';
import { judge } from '../../../src/torture/checker/verdict.ts';
import { whyNoDisk } from '../../../src/torture/disk.ts';
import { plantFile } from '../../../src/torture/plants.ts';
import { LEASE_TTL_MS, run } from '../../../src/torture/run.ts';
import { needsDisk, scriptOf } from '../../../src/torture/schedule.ts';
import { cotalInProcess } from '../../support/cli-in-process.ts';

vi.mock('../../../src/torture/run.ts', () => ({ LEASE_TTL_MS: 6_000, run: vi.fn() }));
vi.mock('../../../src/torture/disk.ts', () => ({ whyNoDisk: vi.fn() }));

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

it('cotal torture leaves the disk faults out of a random run when it lacks the right to mount, and says how many', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'plane3-flags-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  vi.mocked(whyNoDisk).mockReturnValueOnce('mount: not permitted');
  const played = vi
    .mocked(run)
    .mockReset()
    .mockResolvedValue({ verdict: judge([]), server: 'simulated' });
  const out = { remark: vi.fn(), answer: vi.fn(), paint: (_, text) => text };
  const call = { out, stopped: () => new AbortController().signal };
  const command = new Command();
  define(command, { action: (torture) => (options) => torture(call, options) });
  await command.parseAsync(['--seed', '7', '--minutes', '10', '--keep', folder], { from: 'user' });

  const { steps } = scriptOf({ seed: 7, minutes: 10, servers: 1, leaseTtlMs: LEASE_TTL_MS });
  const leftOut = steps.filter(needsDisk).length;
  expect(played.mock.calls.map(([{ script }]) => script.steps)).toEqual([steps.filter((step) => !needsDisk(step))]);
  expect(out.remark.mock.calls[0][0]).toContain(
    `! ${leftOut} faults left out: faults of the disk need the right to mount`,
  );
  expect(out.answer.mock.calls).toMatchObject([[{ leftOut }, expect.any(String)]]);
});
