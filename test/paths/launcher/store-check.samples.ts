import { storeCheckMachine } from '../../../src/machines/launcher/store-check.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import { done, ending, inOrder } from './steps.ts';

const WORDS = {
  stopWriters: 'stopping daemons and managers',
  recordDamage: 'recording the rebuild',
  setAside: 'changing the files',
};

export const samples = samplesOf(storeCheckMachine, {
  inputs: { check: undefined },
  events: [],
  answers: {
    readFiles: [
      { type: 'files.sound' },
      { type: 'files.damaged', isKnown: true },
      { type: 'files.damaged', isKnown: false },
    ],
    warn: done,
    stopWriters: done,
    recordDamage: done,
    setAside: done,
  },
  abstractContext: () => ({}),
  happyPath: ['Reading', 'Sound'],
  invariants: [
    {
      clause: 'SC1',
      says: 'the check of a sound store ends as soon as its files are read',
      when: (step) => step.received('files.sound') || step.after.is('Sound'),
      holds: (step) => (step.received('files.sound') && step.after.is('Sound')) || 'it goes on',
    },
    ...inOrder('SC2', Object.keys(WORDS), WORDS),
    {
      clause: 'SC3',
      says: 'damage is mended only for a broker whose files are known, and otherwise reported',
      when: (step) => step.received('files.damaged'),
      holds: (step) => step.started(step.fact.isKnown ? 'stopWriters' : 'warn') !== undefined || 'the other way',
    },
    ...ending('SC4', 'the check', {
      setAside: { state: 'SetAside', says: 'the check of a damaged store succeeds once its files are changed' },
      warn: { state: 'Warned', says: 'the check succeeds after a warning, without a change' },
    }),
  ],
});
