/**
 * adoption: makes a workspace for a space that lives on its servers, with the keys of a backup. The servers know better
 * than the backup: none of its streams is loaded, and none of its rights returns.
 *
 *   AD1  nothing is written before the servers have shown that they have the space
 *   AD2  a restore that was begun in the workspace is abandoned, and keys that are there otherwise are kept
 *   AD3  the servers' revocations are merged before any credential is judged or signed
 *   AD4  commands find the mesh only after that; a failure ends the run
 *
 * Every step can be repeated, and every run begins with what the workspace has.
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

/** What the workspace has of the space: nothing, a restore that has loaded nothing yet, or its keys. */
export type WorkspaceState = 'empty' | 'restoring' | 'keyed';

type WorkspaceFact = { type: 'workspace.read'; state: WorkspaceState };
type Done = { type: 'step.done' };
type AdoptionEvent = WorkspaceFact | Done | EffectFailed;

interface AdoptionContext {
  readonly state: WorkspaceState;
  /** Why the run failed. */
  readonly reason: string | null;
}

const step = (name: string) => promiseEffect<Done, undefined>(name);

const adoption = setup({
  types: { context: {} as AdoptionContext, events: {} as AdoptionEvent, output: {} as Pick<AdoptionContext, 'reason'> },
  actors: {
    readWorkspace: promiseEffect<WorkspaceFact, undefined>('readWorkspace'),
    askServers: step('askServers'),
    abandonRestore: step('abandonRestore'),
    unpackKeys: step('unpackKeys'),
    saveSettings: step('saveSettings'),
    mergeRevocations: step('mergeRevocations'),
    updateAgents: step('updateAgents'),
    recordMesh: step('recordMesh'),
  },
  actions: {
    keepState: assign((_, { state }: WorkspaceFact) => ({ state })),
    keepReason: assign((_, { message }: EffectFailed) => ({ reason: message })),
  },
  guards: { is: ({ context }, { state }: { state: WorkspaceState }) => context.state === state },
});

export const adoptionMachine = adoption.createMachine({
  id: 'adoption',
  context: { state: 'empty', reason: null },
  initial: 'Reading',
  on: { ...ignoreLateErrors, 'effect.failed': { target: '.Failed', actions: { type: 'keepReason', params: fact } } },
  states: {
    Reading: {
      description: 'Fails if the workspace has another mesh, or a broker of its own.',
      invoke: effect('readWorkspace'),
      on: { 'workspace.read': { target: 'Asking', actions: { type: 'keepState', params: fact } } },
    },
    Asking: {
      description: 'Fails unless a majority accepts the keys and has the space. Reads its layout.',
      invoke: effect('askServers'),
      on: {
        'step.done': [
          { guard: { type: 'is', params: { state: 'restoring' } }, target: 'Abandoning' },
          { guard: { type: 'is', params: { state: 'keyed' } }, target: 'Saving' },
          { target: 'Unpacking' },
        ],
      },
    },
    Abandoning: { invoke: effect('abandonRestore'), on: { 'step.done': 'Unpacking' } },
    Unpacking: {
      description: 'The settings name the servers before the keys are there, so "cotal up" starts no empty broker.',
      invoke: effect('unpackKeys'),
      on: { 'step.done': 'Merging' },
    },
    Saving: { invoke: effect('saveSettings'), on: { 'step.done': 'Merging' } },
    Merging: { invoke: effect('mergeRevocations'), on: { 'step.done': 'Updating' } },
    Updating: {
      description: 'Each living agent gets a credential with its present rights. The one that it uses stays valid.',
      invoke: effect('updateAgents'),
      on: { 'step.done': 'Recording' },
    },
    Recording: { invoke: effect('recordMesh'), on: { 'step.done': 'Adopted' } },
    Adopted: { type: 'final' },
    Failed: { type: 'final' },
  },
  output: ({ context: { reason } }) => ({ reason }),
});
