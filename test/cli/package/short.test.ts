/** `bin/short.cjs` in a small checkout of its own: what it keeps never changes what a command does. */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';

let root: string;
const at = (path: string) => join(root, path);
const CACHE = 'node_modules/.cache/plane3';

function write(path: string, text: string | Buffer) {
  mkdirSync(dirname(at(path)), { recursive: true });
  writeFileSync(at(path), text);
}
const command = (body: string) => write('src/cli/posts/post.ts', `import { word } from 'library';\n${body}`);
const library = (word: string) => write('node_modules/library/index.js', `exports.word = () => '${word}';`);
const post = () => spawnSync(process.execPath, [at('bin/short.cjs'), 'post', 'x'], { encoding: 'utf8' });

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'plane3-short-'));
  for (const file of ['bin/short.cjs', 'scripts/bundle.mjs']) cpSync(file, at(file));
  write('package.json', '{ "type": "module" }');
  write('src/cli/cotal.ts', "import './commands.ts';");
  write('src/cli/commands.ts', "void import('./posts/post.ts');");
  command("process.stdout.write(word() + ' one ' + process.argv.slice(2));");
  library('old');
  symlinkSync(resolve('node_modules/esbuild'), at('node_modules/esbuild'));
  expect(post().stdout).toBe('old one x');
});
afterEach(() => rmSync(root, { recursive: true }));

it('a command follows a change of its source or of a library, also one that keeps the length of the file', () => {
  command("process.stdout.write(word() + ' two ' + process.argv.slice(2));");
  expect(post().stdout).toBe('old two x');
  library('new');
  expect(post().stdout).toBe('new two x');
});

it('a command replaces compiled code that was damaged, and leaves sound code as it is', () => {
  const file = `${CACHE}/${readdirSync(at(CACHE)).find((name) => name.endsWith('.code'))}`;
  const sound = readFileSync(at(file));
  post();
  expect(readFileSync(at(file))).toEqual(sound);
  const damaged = Buffer.from(sound).fill(0, sound.length >> 1, sound.length - 16);
  write(file, damaged);
  expect(post()).toMatchObject({ stdout: 'old one x', status: 0 });
  expect(readFileSync(at(file))).not.toEqual(damaged);
});

it('a command runs from its source where the cache cannot be written', () => {
  rmSync(at(CACHE), { recursive: true });
  write(CACHE, 'a file is in the way');
  expect(post()).toMatchObject({ stdout: 'old one x', status: 0 });
});

it('a bundled file knows its own place, and a stack trace names its functions', () => {
  command('function misbehave() { throw new Error(word() + import.meta.dirname); }\nmisbehave();');
  const { stderr, status } = post();
  expect(stderr).toContain(`old${at('src/cli/posts')}\n    at misbehave (${at(CACHE)}/post.cjs:`);
  expect(status).toBe(1);
});

it('bin/cotal passes on the variables of its caller unchanged, whatever they are called', () => {
  cpSync('bin', at('bin'), { recursive: true });
  write('node_modules/.plane3-lock', '');
  write('package-lock.json', '{}');
  write('scripts/bootstrap.mjs', '');
  symlinkSync('bin/cotal', at('link'));
  command('process.stdout.write(JSON.stringify(process.env));');
  const words = readFileSync('bin/cotal', 'utf8').match(/\b[a-z][a-zA-Z]*\b/g);
  const theirs = Object.fromEntries(words.map((name) => [name, 'theirs']));
  const { stdout } = spawnSync(at('link'), ['--root', '.', 'up'], { env: { ...process.env, ...theirs } });
  expect(JSON.parse(stdout)).toMatchObject(theirs);
});
