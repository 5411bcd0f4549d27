/** The faults that random scenarios have found, each with the steps that show it. */
import { expect, it } from 'vitest';
import { runSteps, type Step } from './scenario.ts';

const FOUND: Record<string, Step[]> = {
  'a join after a leave by another process makes a member again': [
    ['leaveElsewhere', 'slow', 'a'],
    ['join', 'slow', 'a'],
  ],
  'a rebuild gives a new agent no mention of the retired one, and a lost CHAT keeps none of its own from it': [
    ['setClass', 'a', 'live'],
    ['mention', 'a', 'quick'],
    ['post', 'b', 3],
    ['retireAndAdd', 'quick'],
    ['rebuild', 'INBOX_main'],
    ['settle'],
    ['rebuild', 'CHAT_main'],
    ['mention', 'a', 'quick'],
  ],
};

it.each(Object.entries(FOUND))('%s', (_, steps) => expect(runSteps(steps)).resolves.toBeUndefined());
