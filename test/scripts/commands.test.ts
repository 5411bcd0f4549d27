import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { commandsPage } from '../../scripts/commands.ts';

it('docs/reference/commands.md is the current help of every command', { timeout: 120_000 }, async () => {
  const page = readFileSync(new URL('../../docs/reference/commands.md', import.meta.url), 'utf8');
  expect(page, 'run "npm run generate"').toBe(await commandsPage());
  expect(page).toMatch(/^Usage: cotal agent add [^`]*--read[^`]*Examples:/m);
});
