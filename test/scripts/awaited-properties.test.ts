import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { filesMatching } from '../support/scan.ts';

it('every property is awaited, since a test would otherwise end before its property fails', () => {
  const isFloating = (file) => /(?<!await )fc\.assert\(/.test(readFileSync(file, 'utf8'));
  expect(filesMatching('test/**/*.ts').filter(isFloating)).toEqual([]);
});
