/** The faults that random scenarios have found, each with the steps that show it. */
import { expect, it } from 'vitest';
import { reuseProcess } from '../support/reused-process.ts';
import { runSteps, type Step } from './scenario.ts';

reuseProcess();

const FOUND: Record<string, Step[]> = {
  'after INBOX and CHAT are recreated, a re-added agent gets new mentions but none sent before its retirement': [
    ['setClass', 'a', 'live'],
    ['mention', 'a', 'quick'],
    ['post', 'b', 3],
    ['retireAndAdd', 'quick'],
    ['rebuild', 'INBOX_main'],
    ['settle'],
    ['rebuild', 'CHAT_main'],
    ['mention', 'a', 'quick'],
  ],
  'senders that outrun the writer lose nothing, with and without daemon and manager': [
    ['limit', ['history']],
    ['burst', 'a'],
    ['kill', 'delivery'],
    ['burst', 'a'],
    ['up'],
    ['burst', 'b'],
  ],
};

it.each(Object.entries(FOUND))('%s', (_, steps) => expect(runSteps(steps)).resolves.toBeUndefined());

it('questions under kills, purges, retries and retirements each end with their own answer or a true outcome', () =>
  expect(
    runSteps([
      ['ask', 24, 'late'],
      ['ask', 3, 'hopeless'],
      ['kill', 'broker'],
      ['ask', 24, 'plain'],
      ['kill', 'delivery'],
      ['ask', 3, 'plain'],
      ['settle'],
      ['pauseOracle'],
      ['retryQuestions'],
      ['settle'],
      ['pauseOracle'],
      ['ask', 3, 'plain'],
      ['purgeQuestions'],
      ['ask', 3, 'plain'],
      ['retireParty', 'oracle'],
      ['settle'],
      ['ask', 3, 'late'],
      ['retireParty', 'asker'],
      ['ask', 1, 'late'],
    ]),
  ).resolves.toBeUndefined());
