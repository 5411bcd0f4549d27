import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';

it.each([
  ['a spinner', undefined, ''],
  ['a progress bar', 0.25, '█████░░░░░░░░░░░░░░░ 25% '],
])(
  '%s leaves the cursor at the start of its line, so that the output of a child process replaces it',
  (_, done, bar) => {
    const module = new URL('../../../src/cli/shared/progress.ts', import.meta.url).href;
    const script = `process.stderr.isTTY = true; new (await import('${module}')).Progress().say('starting', ${done});`;
    const args = ['--input-type=module', '--eval', script];
    const { stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    expect(stderr).toBe(`\r\x1b[2K⠋ ${bar}starting …\r`);
  },
);
