/** What `bin/cotal` does in a clone whose lockfile a pull has changed. The commands and npm only say that they have run. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, expect, it } from 'vitest';

const root = mkdtempSync(join(tmpdir(), 'plane3-pulled-'));
afterAll(() => rmSync(root, { recursive: true }));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text, { mode: 0o755 });
}
for (const path of ['bin', 'scripts/bootstrap.mjs']) cpSync(path, join(root, path), { recursive: true });
for (const path of ['src/cli/cotal.ts', 'bin/short.cjs']) write(path, 'process.stdout.write("ran");');
write('path/npm', '#!/bin/sh\necho "npm $1" >&2\n');
write('node_modules/zod/package.json', '{ "version": "1.0.0" }');

function pull(libraries: object): void {
  write('node_modules/.plane3-lock', 'the hash of an earlier lockfile');
  const packages = { '': { version: '9.0.0' }, 'node_modules/zod': { version: '1.0.0' }, ...libraries };
  write('package-lock.json', JSON.stringify({ packages }));
}

function run(program: string, words: string) {
  const env = { PATH: [join(root, 'path'), dirname(process.execPath), process.env.PATH].join(':') };
  const { status, stdout, stderr } = spawnSync(program, words.split(' '), { cwd: root, env, encoding: 'utf8' });
  return { status, stdout, stderr };
}
const cotal = (words: string) => run('bin/cotal', words);
const RAN = { status: 0, stdout: 'ran', stderr: '' };
const NEWER = { 'node_modules/zod': { version: '2.0.0' } };

it.each(['deliver --standby', 'manager', 'provider', 'hosted serve', '--root . hosted --space s serve', 'work -- cat'])(
  'cotal %s refuses to run on an old library, and names it',
  (words) => {
    pull(NEWER);
    expect(cotal(words)).toEqual({ status: 1, stdout: '', stderr: expect.stringMatching(/^✗ .*for example zod\.\n/) });
  },
);

it('the advice for a missing library installs it, and the command then runs', () => {
  pull({ 'node_modules/@new/library': { version: '1.0.0' } });
  const [, advice] = /for example @new\/library.*run "node (.*?)"/s.exec(cotal('deliver').stderr);
  expect(run('node', advice).stderr).toContain('npm ci');
  expect(cotal('deliver')).toEqual(RAN);
});

it('up installs a changed library, and short commands run without it', () => {
  pull(NEWER);
  expect([cotal('down'), cotal('hosted agents')]).toEqual([RAN, RAN]);
  expect(cotal('up')).toEqual({ ...RAN, stderr: expect.stringContaining('npm ci') });
});

it.each([
  ['plane3’s version', {}],
  ['a development tool', { 'node_modules/vitest': { version: '1.0.0', dev: true } }],
  ['a library of another platform', { 'node_modules/fsevents': { version: '1.0.0', optional: true } }],
])('a pull that changes only %s stops nothing, and installs nothing', (_, libraries) => {
  pull(libraries);
  expect([cotal('deliver'), cotal('up')]).toEqual([RAN, RAN]);
});
