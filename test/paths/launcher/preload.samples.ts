import { preloadMachine } from '../../../src/machines/launcher/preload.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import { done, ending, inOrder } from './steps.ts';

const WORDS = {
  startBroker: 'starting the loading broker',
  loadStreams: 'loading the streams',
  stopBroker: 'stopping the loading broker',
  syncStore: 'syncing the files of the store',
  noteWhole: 'recording the streams as complete',
};

export const samples = samplesOf(preloadMachine, {
  inputs: { preload: undefined },
  events: [],
  answers: { startBroker: done, loadStreams: done, stopBroker: done, syncStore: done, noteWhole: done },
  abstractContext: () => ({}),
  happyPath: ['Starting', 'Loading', 'Stopping', 'Syncing', 'Noting', 'Loaded'],
  invariants: [
    ...inOrder('PL1', Object.keys(WORDS), WORDS),
    ...ending('PL2', 'filling the store', {
      noteWhole: {
        state: 'Loaded',
        says: 'filling the store succeeds once the streams are recorded as complete, and not before',
      },
    }),
  ],
});
