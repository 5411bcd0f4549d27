import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { anchorsOf } from '../support/anchors.ts';
import { blocksOf, withoutSourceTree } from '../support/examples.ts';
import { filesMatching } from '../support/scan.ts';

const pages = filesMatching('*.md', 'docs/**/*.md');
const FOR_CONTRIBUTORS =
  /^(CONTRIBUTING\.md|docs\/(architecture|performance|reference\/(tests|specification))\.md|docs\/decisions\/)/;
const textOf = (page: string) => readFileSync(page, 'utf8');
const linksOf = (page: string, text = textOf(page)) =>
  [...text.matchAll(/\]\(([\w./-]*)(?:#([^)]+))?\)/g)].map(([, path, anchor]) => ({
    file: path ? join(dirname(page), path) : page,
    anchor,
  }));

it('the documentation for users mentions no file that is left out of the npm package', () => {
  const packed = ['README.md', ...JSON.parse(textOf('package.json')).files];
  const lacking = pages
    .filter((page) => !FOR_CONTRIBUTORS.test(page))
    .map((page) => [page, page === 'README.md' ? withoutSourceTree(textOf(page)) : textOf(page)])
    .flatMap(([page, text]) =>
      [
        ...linksOf(page, text).map(({ file }) => file),
        ...(text.match(/(?<![\w/.-])(src|test|scripts|bench)\/[\w./-]*/g) ?? []),
      ]
        .filter((file) => !packed.includes(file.split('/')[0]))
        .map((file) => `${page}: ${file}`),
    );
  expect(lacking).toEqual([]);
});

it('the README’s map names every folder of src, and no other', () => {
  const map = blocksOf('README.md', 'text').find((block) => block.startsWith('src/'));
  const named = map.match(/^src\/[^\s,]+(, \S+)?/gm).flatMap((names) => names.slice('src/'.length).split(', '));
  expect(named.map((name) => name.replace('/', '')).sort()).toEqual(readdirSync('src').sort());
});

const isBroken = ({ file, anchor }) =>
  !existsSync(file) || (anchor !== undefined && !anchorsOf(textOf(file)).includes(anchor));
const shown = (from: string, { file, anchor }) => `${from}: ${file}${anchor === undefined ? '' : `#${anchor}`}`;

it('every link of the manual leads to a file, and to a heading of it', () => {
  const links = [...pages, ...filesMatching('diagrams/**/*.md')].flatMap((page) =>
    linksOf(page).map((link) => ({ page, ...link })),
  );
  expect(links.filter(isBroken).map((link) => shown(link.page, link))).toEqual([]);
});

it('every file that the manual names exists', () => {
  const named = pages.flatMap((page) =>
    (textOf(page).match(/(?<=`)(src|test|docs|scripts|bench|examples|deploy)\/[\w./-]+(?=`)/g) ?? []).map((file) => ({
      page,
      file,
    })),
  );
  expect(named.filter(({ file }) => !existsSync(file))).toEqual([]);
});

it('every page and heading that a message, an alert, a unit or a comment names exists', () => {
  const links = filesMatching('{src,scripts,bench,examples,test}/**/*.ts', 'deploy/*').flatMap((from) =>
    [...textOf(from).matchAll(/\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)].map(([, file, anchor]) => ({
      from,
      file,
      anchor,
    })),
  );
  expect(links.filter(({ from }) => from === 'deploy/alerts.yml').length).toBeGreaterThan(10);
  expect(links.filter(isBroken).map((link) => shown(link.from, link))).toEqual([]);
});

it('every page of the manual can be reached from the README', () => {
  const reached = new Set(['README.md']);
  for (const page of reached) {
    for (const { file } of linksOf(page)) {
      for (const each of pages) if (each === file || dirname(each) === file) reached.add(each);
    }
  }
  expect(pages.filter((page) => !reached.has(page))).toEqual([]);
});
