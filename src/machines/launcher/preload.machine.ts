/**
 * preload: fills the store from a backup before `cotal up` starts the workspace's broker.
 *
 * A strict broker syncs each message that it loads, and gives up a load whose chunk takes it 5 s. So a loading broker, which
 * syncs no write, takes its place for this step. The machine `restore` then finds the streams whole.
 *
 *   PL1  streams are noted as whole only after the loading broker has ended and their files are synced
 *   PL2  a failure ends the run; the launcher then stops the loading broker, as it would its own
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

type Done = { type: 'step.done' };

interface PreloadContext {
  /** Why the run failed. */
  readonly reason: string | null;
}

const preload = setup({
  types: { context: {} as PreloadContext, events: {} as Done | EffectFailed, output: {} as PreloadContext },
  actors: {
    startBroker: promiseEffect<Done, undefined>('startBroker'),
    loadStreams: promiseEffect<Done, undefined>('loadStreams'),
    stopBroker: promiseEffect<Done, undefined>('stopBroker'),
    syncStore: promiseEffect<Done, undefined>('syncStore'),
    noteWhole: promiseEffect<Done, undefined>('noteWhole'),
  },
  actions: {
    keepReason: assign((_, { message }: EffectFailed) => ({ reason: message })),
  },
});

export const preloadMachine = preload.createMachine({
  id: 'preload',
  context: { reason: null },
  initial: 'Starting',
  on: { ...ignoreLateErrors, 'effect.failed': { target: '.Failed', actions: { type: 'keepReason', params: fact } } },
  states: {
    Starting: {
      description: 'The loading broker has only the accounts of this space, and a free loopback port.',
      invoke: effect('startBroker'),
      on: { 'step.done': 'Loading' },
    },
    Loading: {
      description: 'Every stream that is not noted as whole, from its beginning.',
      invoke: effect('loadStreams'),
      on: { 'step.done': 'Stopping' },
    },
    Stopping: { invoke: effect('stopBroker'), on: { 'step.done': 'Syncing' } },
    Syncing: { invoke: effect('syncStore'), on: { 'step.done': 'Noting' } },
    Noting: { invoke: effect('noteWhole'), on: { 'step.done': 'Loaded' } },
    Loaded: { type: 'final' },
    Failed: { type: 'final' },
  },
  output: ({ context: { reason } }) => ({ reason }),
});
