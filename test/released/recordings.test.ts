import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { replay } from '../../src/inspector/replay.ts';
import { RELEASES, samplePath } from './samples.ts';

const recording = (name: string) => readFileSync(samplePath(`recording-${name}.jsonl`), 'utf8');

// The machines may have changed since, so there may be differences.
it.each([...RELEASES, 'manager-07c95f0', 'manager-7a1dfcc'])('the recording %s opens with all its steps', (name) => {
  const text = recording(name);
  expect(replay(name, text)).toMatchObject({ steps: text.trim().split('\n').length - 1, unknown: [] });
});

it('the start of the shared lane is a difference only for a recording of a release that had one', () => {
  const started = (text: string) =>
    replay('x', text).differences.filter(({ now }) => now.asked.includes('shared-lane'));
  expect(started(recording('07c95f0'))).toEqual([]);
  expect(started(recording('07c95f0').replace('"v":1', '"v":1,"form":3'))).toHaveLength(1);
});
