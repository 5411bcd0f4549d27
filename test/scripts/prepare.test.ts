/** When npm builds the package, and on which Node.js. The build itself is tested by `test/cli/package.test.ts`. */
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

/** A project with our scripts, whose build needs a tool. Its pinned Node.js runs these lines of shell. */
function project(node = `exec "${process.execPath}" "$@"`): void {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  const devDependencies = { tool: 'file:tool', node: 'file:node' };
  write('package.json', JSON.stringify({ name: 'small', version: '1.0.0', scripts, devDependencies }));
  write('node/package.json', JSON.stringify({ name: 'node', bin: { node: 'start' } }));
  write('node/start', `#!/bin/sh\n${node}\n`);
  write('tool/package.json', '{}');
  write('tool/index.js', "require('node:fs').appendFileSync('built', 'once')");
  write('scripts/build.mjs', "import 'tool'");
  for (const script of ['scripts/prepare.mjs', 'scripts/bootstrap.mjs']) cpSync(script, join(root, script));
}

it('the prepare script builds the package on npm pack in a fresh clone, but not on npm ci', () => {
  project();
  npm('install');
  npm('ci');
  expect(existsSync(join(root, 'built'))).toBe(false);
  rmSync(join(root, 'node_modules'), { recursive: true });
  expect(JSON.parse(npm('pack', '--dry-run', '--json'))[0].files[0].path).toBe('built');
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

it('where the pinned Node.js cannot start, an install from git builds the package', () => {
  project('exit 127');
  writeFileSync(join(folder, 'package.json'), '{}');
  npmIn(folder, 'install', '--allow-git=all', `git+file://${commitWorkingTree(folder, root)}`);
  expect(readFileSync(join(folder, 'node_modules/small/built'), 'utf8')).toBe('once');
});

it('where the pinned Node.js cannot start, the scripts of a clone run on that of the system after npm install', () => {
  project('exit 127');
  npm('install');
  npm('run', 'build');
  expect(existsSync(join(root, 'built'))).toBe(true);
});
