import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { groups, patternsOf } from '../groups.ts';
import { RELEASES } from '../released/samples.ts';
import { chromium, disks } from '../support/needs.ts';
import { filesMatching, filesWith } from '../support/scan.ts';

const groupOf = new Map(
  groups.toReversed().flatMap((group) => globSync(patternsOf(group)).map((file) => [file, group])),
);

it('every test file belongs to a group in test/groups.ts, so that the test runner runs it', () => {
  expect(filesMatching('test/**/*.test.ts').filter((file) => !groupOf.has(file))).toEqual([]);
});

it('every test file that test/groups.ts names exists', () => {
  const expanded = (pattern: string): string[] => {
    const [list, names = ''] = /\{(.*?)\}/.exec(pattern) ?? [];
    return list === undefined ? [pattern] : names.split(',').flatMap((name) => expanded(pattern.replace(list, name)));
  };
  expect(() => filesMatching(...groups.flatMap(patternsOf).flatMap(expanded))).not.toThrow();
});

it.each([
  [disks.what, disks, /Disk\.mount\(|execFileSync\('mount'/],
  [chromium.what, chromium, /openChromium\(/],
])('every test that needs %s is in a test:full group of test/groups.ts that declares this need', (_, need, use) => {
  const users = filesWith(use, 'test/**/*.test.ts');
  expect(users).not.toEqual([]);
  expect(users.filter((file) => !(groupOf.get(file)?.long && groupOf.get(file)?.needs?.includes(need)))).toEqual([]);
});

it('npm test runs no file that needs a broker unless test/groups.ts names it', () => {
  const named = groups.filter(({ long, pure }) => !long && !pure).flatMap(patternsOf);
  expect(named).not.toEqual([]);
  expect(named.filter((pattern) => pattern.includes('*'))).toEqual([]);
});

it('no file of npm test starts flock, prlimit or setsid, which a Mac lacks', () => {
  const users = filesWith(/\('(flock|prlimit|setsid)'/, 'test/**/*.test.ts');
  expect(users).not.toEqual([]);
  expect(users.filter((file) => groupOf.get(file)?.long !== true)).toEqual([]);
});

it('npm test opens the workspace of the last release', () => {
  const files = filesWith(new RegExp(`new MeshSample\\('${RELEASES.at(-1)}'`), 'test/released/*.test.ts');
  expect(files.filter((file) => groupOf.get(file)?.long !== true)).not.toEqual([]);
});

it('npm test checks all that npm run lint and npm run typecheck do', () => {
  const { lint, typecheck } = JSON.parse(readFileSync('package.json', 'utf8')).scripts;
  const quick = groups.flatMap(({ long, commands = [] }) => (long ? [] : commands));
  // The bootstrap script makes this check for `npm test`.
  const lines = ['node bin/check-node.cjs', ...quick];
  const isRun = (command: string) => lines.some((line) => `${line} `.includes(`${command} `));
  expect([lint, typecheck].flatMap((script) => script.split(' && ')).filter((each) => !isRun(each))).toEqual([]);
});

it('docs/reference/tests.md lists every test group', () => {
  const page = readFileSync('docs/reference/tests.md', 'utf8');
  expect(groups.map(({ name }) => name).filter((name) => !page.includes(`| \`${name}\``))).toEqual([]);
});

it('CONTRIBUTING.md names every npm script, and no page or source file mentions an npm script that does not exist', () => {
  const scripts = Object.keys(JSON.parse(readFileSync('package.json', 'utf8')).scripts);
  const page = readFileSync('CONTRIBUTING.md', 'utf8');
  expect(scripts.filter((name) => !new RegExp(`\`(npm (run )?)?${name}[\` ]`).test(page))).toEqual([]);
  const unknown = new RegExp(`npm run (?!(-s )?(${scripts.join('|')})(?![\\w:-]))(-s )?[a-z]`);
  const texts = ['*.md', 'docs/**/*.md', 'diagrams/**/*.md', '{src,scripts,bench,test}/**/*.{ts,js,json}'];
  expect(filesWith(unknown, ...texts)).toEqual([]);
});
