import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { replay } from '../../src/inspector/replay.ts';
import { compared } from '../support/delivery/histories.ts';
import { RELEASES, samplePath } from './samples.ts';

it.each(RELEASES)('every step of a recording from release %s replays', (release) => {
  const text = readFileSync(samplePath(`recording-${release}.jsonl`), 'utf8');
  const { steps, differences, unknown } = replay(release, text);
  expect(steps).toBe(text.trim().split('\n').length - 1);
  expect(unknown).toEqual([]);
  expect(differences.filter(({ machine }) => compared.has(machine))).toEqual([]);
});
