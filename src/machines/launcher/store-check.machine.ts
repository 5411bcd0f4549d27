/**
 * store-check: looks for damage in the broker's files, just before `cotal up` starts the broker. It turns a damaged stream
 * into a lost one, which the machine `rebuild` then brings back.
 *
 *   SC1  a sound store is only read
 *   SC2  files are changed only after the daemons and managers of their spaces are stopped, and the rebuild is recorded
 *   SC3  files that a broker of another version is going to open are not changed; their damage is only reported
 *   SC4  a failure ends the run. The next run finds what is still damaged, and the record has the rest
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

/** `isKnown`: the broker has a version whose files plane3 knows. */
type Damaged = { type: 'files.damaged'; isKnown: boolean };
type ReadFact = { type: 'files.sound' } | Damaged;
type Done = { type: 'step.done' };

interface StoreCheckContext {
  /** Why the run failed. */
  readonly reason: string | null;
}

const storeCheck = setup({
  types: {
    context: {} as StoreCheckContext,
    events: {} as ReadFact | Done | EffectFailed,
    output: {} as StoreCheckContext,
  },
  actors: {
    readFiles: promiseEffect<ReadFact, undefined>('readFiles'),
    warn: promiseEffect<Done, undefined>('warn'),
    stopWriters: promiseEffect<Done, undefined>('stopWriters'),
    recordDamage: promiseEffect<Done, undefined>('recordDamage'),
    setAside: promiseEffect<Done, undefined>('setAside'),
  },
  actions: {
    keepReason: assign((_, { message }: EffectFailed) => ({ reason: message })),
  },
  guards: { isKnown: (_, { isKnown }: Damaged) => isKnown },
});

export const storeCheckMachine = storeCheck.createMachine({
  id: 'store-check',
  context: { reason: null },
  initial: 'Reading',
  on: { ...ignoreLateErrors, 'effect.failed': { target: '.Failed', actions: { type: 'keepReason', params: fact } } },
  states: {
    Reading: {
      invoke: effect('readFiles'),
      on: {
        'files.sound': 'Sound',
        'files.damaged': [{ guard: { type: 'isKnown', params: fact }, target: 'Stopping' }, { target: 'Warning' }],
      },
    },
    Stopping: {
      description:
        'Fails beside a program that embeds a daemon or a manager, which would keep the rebuild from running.',
      invoke: effect('stopWriters'),
      on: { 'step.done': 'Recording' },
    },
    Recording: {
      description: 'Once its bad records are gone, a stream does not show that it was damaged.',
      invoke: effect('recordDamage'),
      on: { 'step.done': 'SettingAside' },
    },
    SettingAside: { invoke: effect('setAside'), on: { 'step.done': 'SetAside' } },
    Warning: { invoke: effect('warn'), on: { 'step.done': 'Warned' } },
    Sound: { type: 'final' },
    SetAside: { type: 'final' },
    Warned: { type: 'final' },
    Failed: { type: 'final' },
  },
  output: ({ context: { reason } }) => ({ reason }),
});
