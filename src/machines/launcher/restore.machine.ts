/**
 * restore: loads the streams of a backup into a broker, in `cotal up`, before any daemon starts.
 *
 *   RS1  only a stream that this restore has begun and not finished is deleted, and a whole one is never loaded again
 *   RS2  a stream is noted as whole only after it was loaded, and the next one begins once its replicas have it
 *   RS3  the rest of the store is made after the last stream, and the restore is forgotten after that
 *   RS4  a failure ends the run
 *
 * Every run first asks the broker and the workspace how far the last one came.
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

export interface StreamToLoad {
  readonly name: string;
  readonly state: 'absent' | 'begun' | 'whole';
}

type SurveyFact = { type: 'streams.surveyed'; streams: readonly StreamToLoad[] };
type Done = { type: 'step.done' };
type RestoreEvent = SurveyFact | Done | EffectFailed;
type OfStream = { name: string };

interface RestoreContext {
  /** Those that are left, in the order of the backup. */
  readonly streams: readonly StreamToLoad[];
  /** Why the run failed. */
  readonly reason: string | null;
}

const restore = setup({
  types: { context: {} as RestoreContext, events: {} as RestoreEvent, output: {} as Pick<RestoreContext, 'reason'> },
  actors: {
    survey: promiseEffect<SurveyFact, undefined>('survey'),
    deleteStream: promiseEffect<Done, OfStream>('deleteStream'),
    loadStream: promiseEffect<Done, OfStream>('loadStream'),
    noteWhole: promiseEffect<Done, OfStream>('noteWhole'),
    awaitReplicas: promiseEffect<Done, OfStream>('awaitReplicas'),
    createRest: promiseEffect<Done, undefined>('createRest'),
    placeConsumers: promiseEffect<Done, undefined>('placeConsumers'),
    finish: promiseEffect<Done, undefined>('finish'),
  },
  actions: {
    keepStreams: assign((_, { streams }: SurveyFact) => ({ streams })),
    forgetStream: assign(({ context }) => ({ streams: context.streams.slice(1) })),
    keepReason: assign((_, { message }: EffectFailed) => ({ reason: message })),
  },
  guards: {
    isNext: ({ context }, { state }: Pick<StreamToLoad, 'state'>) => context.streams[0]?.state === state,
  },
});

const next = ({ context }: { context: RestoreContext }): OfStream => ({ name: context.streams[0]?.name ?? '' });

export const restoreMachine = restore.createMachine({
  id: 'restore',
  context: { streams: [], reason: null },
  initial: 'Surveying',
  on: { ...ignoreLateErrors, 'effect.failed': { target: '.Failed', actions: { type: 'keepReason', params: fact } } },
  states: {
    Surveying: {
      description: 'Fails if the broker has a stream of this space that is not of this restore.',
      invoke: effect('survey'),
      on: { 'streams.surveyed': { target: 'Choosing', actions: { type: 'keepStreams', params: fact } } },
    },
    Choosing: {
      always: [
        { guard: { type: 'isNext', params: { state: 'begun' } }, target: 'Deleting' },
        { guard: { type: 'isNext', params: { state: 'absent' } }, target: 'Loading' },
        { guard: { type: 'isNext', params: { state: 'whole' } }, target: 'Replicating' },
        { target: 'Creating' },
      ],
    },
    Deleting: {
      invoke: effect('deleteStream', next),
      on: { 'step.done': 'Loading' },
    },
    Loading: {
      invoke: effect('loadStream', next),
      on: { 'step.done': 'Noting' },
    },
    Noting: {
      invoke: effect('noteWhole', next),
      on: { 'step.done': 'Replicating' },
    },
    Replicating: {
      description: 'A snapshot is loaded into one node, from which the others catch up.',
      invoke: effect('awaitReplicas', next),
      on: { 'step.done': { target: 'Choosing', actions: 'forgetStream' } },
    },
    Creating: {
      description: 'The streams and buckets that a backup leaves out.',
      invoke: effect('createRest'),
      on: { 'step.done': 'Placing' },
    },
    Placing: {
      description: 'The writer continues at the floor of the backup, and every member gets its consumer.',
      invoke: effect('placeConsumers'),
      on: { 'step.done': 'Finishing' },
    },
    Finishing: {
      invoke: effect('finish'),
      on: { 'step.done': 'Restored' },
    },
    Restored: { type: 'final' },
    Failed: { type: 'final' },
  },
  output: ({ context: { reason } }) => ({ reason }),
});
