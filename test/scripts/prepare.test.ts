/** When npm builds the package. The build itself is tested by `test/cli/package/package.test.ts`. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { commitWorkingTree } from '../support/installs.ts';

let folder: string;
let root: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'plane3-prepare-'));
  root = join(folder, 'small');
});
afterEach(() => rmSync(folder, { recursive: true }));

const npmIn = (cwd: string, ...words: string[]) =>
  execFileSync('npm', [...words, '--offline'], { cwd, stdio: 'pipe', encoding: 'utf8' });
const npm = (...words: string[]) => npmIn(root, ...words);

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text, { mode: 0o755 });
}

/** A project with our scripts, whose build needs a tool. */
function project(): void {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  const devDependencies = { tool: 'file:tool', esbuild: 'file:esbuild' };
  write('package.json', JSON.stringify({ name: 'small', version: '1.0.0', scripts, devDependencies }));
  write('esbuild/package.json', JSON.stringify({ name: 'esbuild', bin: { esbuild: 'start' } }));
  write('esbuild/start', '#!/bin/sh\n');
  write('tool/package.json', '{}');
  write('tool/index.js', "require('node:fs').appendFileSync('built', 'once')");
  write('scripts/build.mjs', "import 'tool'");
  for (const path of ['scripts/prepare.mjs', 'scripts/bootstrap.mjs', 'bin'])
    cpSync(path, join(root, path), { recursive: true });
}

it('the prepare script builds the package on npm pack in a fresh clone, but not on npm ci', () => {
  project();
  npm('install');
  npm('ci');
  expect(existsSync(join(root, 'built'))).toBe(false);
  rmSync(join(root, 'node_modules'), { recursive: true });
  expect(JSON.parse(npm('pack', '--dry-run', '--json'))[0].files.map(({ path }) => path)).toContain('built');
  expect(readFileSync(join(root, 'built'), 'utf8')).toBe('once');
});

it('the steps of pnpm’s install from git build the package once', () => {
  project();
  npm('install');
  npm('run', 'prepack');
  expect(readFileSync(join(root, 'built'), 'utf8')).toBe('once');
});

it('the dependencies count as installed after npm install, but not after a run that installs nothing', () => {
  const stamp = join(root, 'node_modules/.plane3-lock');
  project();
  npm('install');
  expect(existsSync(stamp)).toBe(true);
  rmSync(stamp);
  npm('install', '--package-lock-only');
  npm('ci', '--dry-run');
  expect(existsSync(stamp)).toBe(false);
});

it('an install from git builds the package', () => {
  project();
  writeFileSync(join(folder, 'package.json'), '{}');
  npmIn(folder, 'install', '--allow-git=all', `git+file://${commitWorkingTree(folder, root)}`);
  expect(readFileSync(join(folder, 'node_modules/small/built'), 'utf8')).toBe('once');
});
