import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { filesMatching } from '../support/scan.ts';

const pages = filesMatching('*.md', 'docs/**/*.md');
const FOR_CONTRIBUTORS =
  /^(CONTRIBUTING\.md|docs\/(architecture|testing|path-tests|performance)\.md|docs\/decisions\/)/;
const textOf = (page: string) => readFileSync(page, 'utf8');
const linksOf = (page: string) =>
  [...textOf(page).matchAll(/\]\(([\w./-]*)(?:#([^)]+))?\)/g)].map(([, path, anchor]) => ({
    file: path ? join(dirname(page), path) : page,
    anchor,
  }));

it('the documentation for users mentions no file that is left out of the npm package', () => {
  const packed = ['README.md', ...JSON.parse(textOf('package.json')).files];
  const lacking = pages
    .filter((page) => !FOR_CONTRIBUTORS.test(page))
    .flatMap((page) =>
      [
        ...linksOf(page).map(({ file }) => file),
        ...(textOf(page).match(/(?<![\w/.-])(src|test|scripts|bench)\/[\w./-]*/g) ?? []),
      ]
        .filter((file) => !packed.includes(file.split('/')[0]))
        .map((file) => `${page}: ${file}`),
    );
  expect(lacking).toEqual([]);
});

it('every link to a section of the manual names a heading of that page', () => {
  const anchorsOf = (page: string) =>
    textOf(page)
      .match(/(?<=^#+ ).*/gm)
      ?.map((heading) =>
        heading
          .toLowerCase()
          .replace(/[^\w -]/g, '')
          .replaceAll(' ', '-'),
      );
  const broken = pages.flatMap((page) =>
    linksOf(page)
      .filter(({ file, anchor }) => anchor !== undefined && !anchorsOf(file)?.includes(anchor))
      .map(({ file, anchor }) => `${page}: ${file}#${anchor}`),
  );
  expect(broken).toEqual([]);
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
