/** What the catalogues list and the source never uses is a promise of something that does not happen. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { numbers } from '../../src/domain/daemon/numbers.ts';
import { errorCatalogue } from '../../src/domain/errors/catalogue.ts';
import { logCatalogue } from '../../src/domain/log-events/catalogue.ts';
import { managerNumbers } from '../../src/domain/manager/manager-numbers.ts';
import { parseLimits } from '../../src/domain/provider/limits.ts';
import { readLinkNumbers } from '../../src/domain/provider/link-numbers.ts';
import { filesMatching } from '../support/scan.ts';

const withoutComments = (file: string): string => readFileSync(file, 'utf8').replace(/^\s*(\/\*|\*|\/\/).*$/gm, '');
const catalogues = filesMatching('src/domain/errors/*.ts', 'src/domain/log-events/*.ts');
const files = filesMatching('src/**/*.ts').filter((file) => !catalogues.includes(file));
const texts = new Map(files.map((file) => [file, withoutComments(file)]));
const source = [...texts.values()].join('\n');
const quoted = new Set([...source.matchAll(/'([\w.-]+)'/g)].map(([, text]) => text));
/** Templates as what they can say: `up.${name}-unbound`. */
const templates = [...source.matchAll(/`([a-z][\w.-]*\$\{\w+\}[\w.-]*)`/g)].map(
  ([, text = '']) => new RegExp(`^${text.replaceAll('.', '\\.').replaceAll(/\$\{\w+\}/g, '[a-z-]+')}$`),
);
const isSaid = (name: string): boolean => quoted.has(name) || templates.some((template) => template.test(name));

it.each([
  ['error', errorCatalogue],
  ['log event', logCatalogue],
])('every %s that the catalogue defines is used somewhere in src', (_, catalogue) => {
  const planted = 'planted.unused';
  expect([...Object.keys(catalogue), planted].filter((name) => !isSaid(name))).toEqual([planted]);
});

it.each([
  ['src/domain/daemon/numbers.ts', numbers],
  ['src/domain/manager/manager-numbers.ts', managerNumbers],
  ['src/domain/provider/limits.ts', parseLimits({})],
  ['src/domain/provider/link-numbers.ts', readLinkNumbers({})],
])('every setting of %s is read somewhere', (definition, settings) => {
  const names = Object.keys(settings);
  const own = texts.get(definition) ?? '';
  expect(names.filter((name) => !own.includes(name))).toEqual([]);
  // Where a setting is defined, only what is read of it there (`.name`) counts.
  const others = [...texts].flatMap(([file, text]) => (file === definition ? [] : text.match(/\w+/g)));
  const words = new Set([...others, ...(own.match(/(?<=\.)\w+/g) ?? [])]);
  expect(names.filter((name) => !words.has(name))).toEqual([]);
});
