import { restoreMachine } from '../../../src/machines/launcher/restore.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import { done, ending, inOrder } from './steps.ts';

const surveyed = (...states: string[]) => ({
  type: 'streams.surveyed',
  streams: states.map((state, nth) => ({ name: `S${nth}`, state })),
});
const FIRST_STEP = { absent: 'loadStream', begun: 'deleteStream', whole: 'awaitReplicas' };
const NEXT_STEP = { deleteStream: 'loadStream', loadStream: 'noteWhole', noteWhole: 'awaitReplicas' };
const WORDS = {
  createRest: 'creating the streams that a backup leaves out',
  placeConsumers: 'recreating the consumers',
  finish: 'deleting the record of the unfinished restore',
};

export const samples = samplesOf(restoreMachine, {
  inputs: { restore: undefined },
  events: [],
  answers: {
    survey: [surveyed('absent', 'absent'), surveyed('whole', 'begun'), surveyed('begun', 'whole')],
    deleteStream: done,
    loadStream: done,
    noteWhole: done,
    awaitReplicas: done,
    createRest: done,
    placeConsumers: done,
    finish: done,
  },
  abstractContext: ({ streams }) => ({ streams: streams.map(({ state }) => state).join() }),
  happyPath: [
    'Surveying',
    'Loading',
    'Noting',
    'Replicating',
    'Loading',
    'Noting',
    'Replicating',
    'Creating',
    'Placing',
    'Finishing',
    'Restored',
  ],
  invariants: [
    {
      clause: 'RS1',
      says: 'a half-restored stream is deleted, an absent one is loaded, and a complete one is left alone',
      when: (step) =>
        step.received('streams.surveyed') || (step.from === 'awaitReplicas' && step.received('step.done')),
      holds: (step) => {
        const left = step.from === 'survey' ? step.fact.streams : step.before.context.streams.slice(1);
        const [next] = left;
        if (JSON.stringify(step.after.context.streams) !== JSON.stringify(left)) return 'other streams are left';
        if (next === undefined) return step.started('createRest') !== undefined || 'the rest is not created';
        return step.started(FIRST_STEP[next.state])?.name === next.name || `not for ${next.state}`;
      },
    },
    {
      clause: 'RS2',
      says: 'a half-restored stream is deleted, loaded from the backup, recorded as complete and replicated, in this order',
      when: (step) => step.received('step.done') && String(step.from) in NEXT_STEP,
      holds: (step) =>
        step.started(NEXT_STEP[step.from])?.name === step.before.context.streams[0]?.name || `after ${step.from}`,
    },
    ...inOrder('RS3', ['createRest', 'placeConsumers', 'finish'], WORDS),
    ...ending('RS4', 'restoring a backup', {
      finish: {
        state: 'Restored',
        says: 'restoring a backup succeeds once its last step has deleted the record of the unfinished restore, and not before',
      },
    }),
  ],
});
