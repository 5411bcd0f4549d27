import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { replay } from '../../src/inspector/replay.ts';
import { samplePath } from './samples.ts';

const recording = (name: string) => readFileSync(samplePath(`recording-${name}.jsonl`), 'utf8');

const RECORDINGS = ['2cb570c', '07c95f0', '7a1dfcc', '6dd6145', 'manager-07c95f0', 'manager-7a1dfcc', 'host-b9fb544'];

// The machines may have changed since, so there may be differences.
it.each(RECORDINGS)('the recording %s opens with all its steps', (name) => {
  const text = recording(name);
  expect(replay(name, text)).toMatchObject({ steps: text.trim().split('\n').length - 1, unknown: [] });
});

it('a machine that was renamed is replayed with today’s chart, and reported as different', () => {
  const { differences } = replay('x', recording('7a1dfcc'));
  expect(differences.map(({ machine }) => machine)).toContain('shared-lane');
});
