import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

it('every bold guarantee has a fault, and each fault still fits the source and a row of the specification', () => {
  const options = { cwd: new URL('../..', import.meta.url), encoding: 'utf8' } as const;
  const { stdout, stderr, status } = spawnSync(process.execPath, ['scripts/promises.ts', '--list'], options);
  expect(stdout.match(/✗.*/g) ?? []).toEqual([]);
  expect(status, stderr).toBe(0);
});
