/**
 * Short scripts that are lived through for good: what a longer run once found (`found` says what), and drills. Each goes in
 * `scripts/`, as `cotal torture --shrink` writes it; how one is found is in docs/reference/tests.md.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run } from '../../src/torture/run.ts';
import { isFault, scriptSchema } from '../../src/torture/schedule.ts';

const scripts = readdirSync(new URL('scripts/', import.meta.url)).map((file) => {
  const text = readFileSync(new URL(`scripts/${file}`, import.meta.url), 'utf8');
  return { name: file.replace('.json', ''), script: scriptSchema.parse(JSON.parse(text)) };
});

it('the folder of saved torture scripts, which these tests replay, contains the script "full-disk"', () =>
  expect(scripts.map(({ name }) => name)).toContain('full-disk'));

it.each(scripts)(
  'no post is lost or shown to an unauthorized agent under the faults of the saved torture script $name',
  { timeout: 600_000 },
  async ({ script }) => {
    const folder = mkdtempSync(join(tmpdir(), 'plane3-torture-'));
    const { verdict } = await run({ script, folder, planted: [], drainMs: 120_000 });
    expect(verdict.findings).toEqual([]);
    expect(verdict.surfaced).toBeGreaterThan(0);
    expect(verdict.answers > 0).toBe(script.crew === true);
    expect(verdict.faults).toBeGreaterThanOrEqual(script.crew ? script.steps.filter(isFault).length : 1);
    expect(verdict.charges).toMatchObject({ lost: 0, unauthorized: 0 });
    rmSync(folder, { recursive: true, force: true });
  },
);
