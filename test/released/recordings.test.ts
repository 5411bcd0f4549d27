import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { replay } from '../../src/inspector/replay.ts';
import { RELEASES, samplePath } from './samples.ts';

it.each([...RELEASES, 'manager-07c95f0'])(
  'the state machine events that an earlier release recorded (%s) replay identically on the current machines',
  (name) => {
    const text = readFileSync(samplePath(`recording-${name}.jsonl`), 'utf8');
    const { steps, differences, unknown } = replay(name, text);
    expect(steps).toBe(text.trim().split('\n').length - 1);
    expect(unknown).toEqual([]);
    expect(differences).toEqual([]);
  },
);

it('replaying a recording reports a difference when the current code starts the shared lane and the recording does not', () => {
  const text = readFileSync(samplePath('recording-07c95f0.jsonl'), 'utf8').replace('"v":1', '"v":1,"form":3');
  expect(replay('x', text).differences).toMatchObject([{ now: { asked: expect.arrayContaining(['shared-lane']) } }]);
});
