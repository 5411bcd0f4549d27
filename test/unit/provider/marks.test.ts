import { appendFileSync, globSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { KeptMarks } from '../../../src/provider/link/kept-marks.ts';
import { bridgeMarks } from '../../../src/services/local/workspace/provider-files.ts';

const held = { entrySeq: 7, member: `local.ann.${'a'.repeat(26)}` };

function onDisk() {
  const root = mkdtempSync(join(tmpdir(), 'plane3-marks-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const store = bridgeMarks({ root, space: 'main', origin: 'http://127.0.0.1', nodeId: 'n1' });
  store.write('a1', { held: { m2: held }, settled: ['m1'] });
  const files = () => globSync(join(root, '.cotal/*/provider/*'));
  const settle = (...ids: string[]) => {
    const marks = new KeptMarks('a1', store);
    for (const id of ids) {
      marks.set(id, 'settled');
      marks.keep();
    }
  };
  return { store, files, file: files()[0], settle };
}

it('a link writes less than 400 bytes of marks for a message, also beyond the 4,000 that it remembers', () => {
  let [written, size, largest] = [0, 0, 0];
  const append = (_, data) => {
    written += JSON.stringify(data).length;
    size += JSON.stringify(data).length;
    largest = Math.max(largest, size);
  };
  const write = (_, data) => {
    size = 0;
    append(_, data);
  };
  const marks = new KeptMarks('a1', { read: () => undefined, write, append });
  for (let seq = 1; seq <= 13_000; seq++) {
    for (const mark of [seq, { ...held, seq, revision: 1, witness: 'w'.repeat(36) }, 'settled']) {
      marks.set(`msg_${String(seq).padStart(28, '0')}`, mark);
      marks.keep();
    }
  }
  expect(written / 13_000).toBeLessThan(400);
  expect(largest).toBeLessThan(1_200_000);
});

it('marks of version 2 open whole, and are replaced at the first change', () => {
  const { store, files, file, settle } = onDisk();
  rmSync(file);
  writeFileSync(file.slice(0, -1), `${JSON.stringify({ version: 2, held: { m2: held }, settled: ['m1'] })}\n`);
  settle('m3', 'm4');
  expect(store.read('a1')).toEqual({ held: { m2: held }, settled: ['m1', 'm3', 'm4'] });
  expect([files(), statSync(file).mode & 0o777]).toEqual([[file], 0o600]);
});

it.each([
  ['half a line at their end', '[["m2","sett', { m2: held }],
  ['a damaged line, without the entries that it may have released', '\0\0\0\n', {}],
])('a link goes on from marks with %s', (_, text, left) => {
  const { store, file, settle } = onDisk();
  appendFileSync(file, text);
  settle('m3', 'm4');
  expect(store.read('a1')).toEqual({ held: left, settled: ['m1', 'm3', 'm4'] });
});

it('a link that starts again knows the numbers of the messages that it was storing, unless a later line is damaged', () => {
  const { store, file } = onDisk();
  const numbers = () => Object.fromEntries(new KeptMarks('a1', store).numbers);
  const marks = new KeptMarks('a1', store);
  for (const seq of [3, 4]) marks.keepStoring([{ msgId: `m${seq}`, seq }]);
  const { size } = statSync(file);
  marks.keepStoring([{ msgId: 'm4', seq: 4 }]);
  expect([numbers(), statSync(file).size]).toEqual([{ m3: 3, m4: 4 }, size]);
  appendFileSync(file, '\0\n');
  expect(numbers()).toEqual({});
});

it('the marks of a later release are refused', () => {
  const { store, file } = onDisk();
  writeFileSync(file, '{"version":4}\n');
  expect(() => store.read('a1')).toThrow('of a later release');
});
