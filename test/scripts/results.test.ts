import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const RESULTS = new URL('../../bench/results/', import.meta.url);

it.each(readdirSync(RESULTS))('the saved result %s names the commit that it was measured on', (file) => {
  expect(JSON.parse(readFileSync(new URL(file, RESULTS), 'utf8')).commit).toMatch(/^[0-9a-f]{8,}$/);
});
