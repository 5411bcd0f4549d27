import { existsSync, renameSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { AskLog, isRepeatedOutcome, noteAsk } from '../../../src/connectors/work/ask-log.ts';

const [payer, writer] = ['payer', 'writer'].map((to) => ({ to, id: `child-${'0'.repeat(24)}` }));

it.each([
  ['the last of two silent children is named', (begin) => [begin()(payer), begin()(writer)], writer],
  ['none is named if a later question has succeeded', (begin) => [begin()(payer), begin()], undefined],
  ['none is named if a later question has failed otherwise', (begin) => [begin()(payer), begin()()], undefined],
  [
    'none is named if two have failed side by side',
    (begin) => [begin(), begin()].map((fail) => fail(payer)),
    undefined,
  ],
  ['none is named without a question', () => {}, undefined],
])('%s', (_, run, expected) => {
  const log = new AskLog();
  run(() => noteAsk({ COTAL_ASK_LOG: log.path }));
  log.close();
  expect([log.silentChild, existsSync(log.path)]).toEqual([expected, false]);
});

it('a repeated outcome is noticed if only one of the two calls could write to the worker’s file', () => {
  const log = new AskLog();
  onTestFinished(() => log.close());
  const isRepeated = () => isRepeatedOutcome({ COTAL_ASK_LOG: log.path }, payer.id);
  renameSync(log.path, `${log.path}.away`);
  expect(isRepeated()).toBe(false);
  renameSync(`${log.path}.away`, log.path);
  expect(isRepeated()).toBe(true);
});
