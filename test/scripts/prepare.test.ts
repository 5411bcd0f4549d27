/** When npm builds the package. The build itself is tested by `test/cli/package.test.ts`. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

it('the prepare script builds the package on npm pack in a fresh clone, but not on npm ci', {
  timeout: 120_000,
}, () => {
  const root = mkdtempSync(join(tmpdir(), 'plane3-prepare-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const npm = (...words: string[]) => execFileSync('npm', [...words, '--offline'], { cwd: root, stdio: 'pipe' });
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  const manifest = { name: 'small', version: '1.0.0', scripts, devDependencies: { tool: 'file:tool' } };
  cpSync('scripts/prepare.mjs', join(root, 'scripts/prepare.mjs'));
  mkdirSync(join(root, 'tool'));
  writeFileSync(join(root, 'package.json'), JSON.stringify(manifest));
  writeFileSync(join(root, 'tool/package.json'), '{}');
  writeFileSync(join(root, 'tool/index.js'), "require('node:fs').appendFileSync('built', 'once')");
  writeFileSync(join(root, 'scripts/build.mjs'), "import 'tool'");

  npm('install');
  npm('ci');
  expect(existsSync(join(root, 'built'))).toBe(false);
  rmSync(join(root, 'node_modules'), { recursive: true });
  expect(JSON.parse(npm('pack', '--dry-run', '--json').toString())[0].files[0].path).toBe('built');
  expect(readFileSync(join(root, 'built'), 'utf8')).toBe('once');
});
