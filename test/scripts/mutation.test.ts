import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

it('each part of the mutation probe names sources and tests that exist', () => {
  const options = { cwd: new URL('../..', import.meta.url), encoding: 'utf8' } as const;
  const { stdout, stderr, status } = spawnSync(process.execPath, ['scripts/mutation.ts', '--list'], options);
  expect(stdout.match(/✗.*/g) ?? []).toEqual([]);
  expect(status, stderr).toBe(0);
});
