/** Which Node.js the command runs on, and the refusal of an older one. `cli/package/package.test.ts` tries the installed package. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { AS_NODE_24 } from '../support/old-node.ts';

const { scripts, exports, engines, version } = JSON.parse(readFileSync('package.json', 'utf8'));
const folder = mkdtempSync(join(tmpdir(), 'plane3-node-'));
afterAll(() => rmSync(folder, { recursive: true }));

/** A clone in which nothing is installed. */
const clone = join(folder, 'clone');
for (const path of ['bin', 'scripts/bootstrap.mjs', 'scripts/prepare.mjs', 'package.json'])
  cpSync(path, join(clone, path), { recursive: true });
mkdirSync(join(clone, 'src'));

/** A PATH like that of cron: it has the shell's tools, but no Node.js. */
const tools = join(folder, 'tools');
mkdirSync(tools);
for (const name of ['dirname', 'readlink'])
  symlinkSync(spawnSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).stdout.trim(), join(tools, name));

const run = (program, words, env, cwd = clone) => spawnSync(program, words, { cwd, env, encoding: 'utf8' });
const old = { PATH: process.env.PATH, NODE_OPTIONS: AS_NODE_24 };
const needed = `plane3 needs Node.js ${engines.node.replace('>=', '')} or later, but`;
const refused = { status: 1, stdout: '', stderr: expect.stringMatching(`^✗ ${needed} \\S+ is v24.18.1\n(  .*\n){2}$`) };

it.each(Object.keys(scripts))('on an older Node.js, the npm script %s refuses, and installs nothing', (name) => {
  expect(run('sh', ['-c', scripts[name]], old)).toMatchObject(refused);
  expect(readdirSync(clone)).toEqual(['bin', 'package.json', 'scripts', 'src']);
});

it.each(['up', 'post'])('on an older Node.js, cotal %s refuses, in a fresh clone and in an installed one', (name) => {
  expect(run(join(clone, 'bin/cotal'), [name], old)).toMatchObject(refused);
  expect(readdirSync(clone)).toEqual(['bin', 'package.json', 'scripts', 'src']);
  expect(run(resolve('bin/cotal'), [name], old)).toMatchObject(refused);
});

it('a daemon that an old up restarts on its own Node.js refuses', () => {
  const words = ['--conditions=plane3-source', resolve('src/cli/cotal.ts'), 'deliver'];
  expect(run(process.execPath, words, old)).toMatchObject(refused);
});

it.each(Object.keys(exports))('on an older Node.js, the import of the entry "%s" throws', (name) => {
  const program = `import('${name.replace('.', 'plane3')}').catch(({ message }) => console.log(message))`;
  const { stdout } = run(process.execPath, ['--conditions=plane3-source', '-e', program], old, '.');
  expect(stdout).toContain(needed);
});

const cotal = (env) => run(resolve('bin/cotal'), ['--version'], env);

it('the command runs on COTAL_NODEJS, also if PATH has no Node.js or another', () => {
  const other = join(folder, 'other');
  mkdirSync(other);
  writeFileSync(join(other, 'node'), '#!/bin/sh\necho other\n', { mode: 0o755 });
  const PATH = `${other}:${tools}`;
  expect(cotal({ PATH }).stdout).toBe('other\n');
  expect(cotal({ PATH, COTAL_NODEJS: process.execPath }).stdout).toBe(`${version}\n`);
  expect(cotal({ PATH: tools, COTAL_NODEJS: process.execPath }).stdout).toBe(`${version}\n`);
});

it('given to a Node.js, the command runs on that one', () => {
  expect(run(process.execPath, [resolve('bin/cotal'), '--version'], { PATH: tools }).stdout).toBe(`${version}\n`);
});

it('a missing Node.js is refused, and no other is looked for', () => {
  const saying = (reason) => ({ status: 1, stderr: expect.stringContaining(`✗ ${needed} ${reason}\n`) });
  expect(cotal({ PATH: tools })).toMatchObject(saying('PATH has no node'));
  for (const COTAL_NODEJS of [join(folder, 'none'), tools, resolve('package.json')])
    expect(cotal({ PATH: process.env.PATH, COTAL_NODEJS })).toMatchObject(
      saying(`COTAL_NODEJS names no program: ${COTAL_NODEJS}`),
    );
});
