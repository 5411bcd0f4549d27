import { adoptionMachine } from '../../../src/machines/launcher/adoption.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import { done, ending, inOrder } from './steps.ts';

const FIRST_WRITE = { empty: 'unpackKeys', restoring: 'abandonRestore', keyed: 'saveSettings' };
const LATER = ['mergeRevocations', 'updateAgents', 'recordMesh'];
const BEFORE_MERGE = { abandonRestore: 'unpackKeys', unpackKeys: LATER[0], saveSettings: LATER[0] };

export const samples = samplesOf(adoptionMachine, {
  inputs: { adoption: undefined },
  events: [],
  answers: {
    readWorkspace: Object.keys(FIRST_WRITE).map((state) => ({ type: 'workspace.read', state })),
    ...Object.fromEntries(['askServers', ...Object.values(FIRST_WRITE), ...LATER].map((effect) => [effect, done])),
  },
  clamp: ({ state }) => ({ state }),
  happy: ['Reading', 'Asking', 'Unpacking', 'Merging', 'Updating', 'Recording', 'Adopted'],
  promises: [
    {
      clause: 'AD1',
      says: 'before anything is written, the servers are asked whether they have the space',
      when: (step) => step.heard('workspace.read'),
      holds: (step) =>
        (step.started('askServers') !== undefined && step.after.context.state === step.fact.state) || 'they are not',
    },
    {
      clause: 'AD2',
      says: "the workspace gets the backup's keys if it has none or a restore was unfinished, and otherwise keeps its own",
      when: (step) => step.from === 'askServers' && step.heard('step.done'),
      holds: (step) => step.started(FIRST_WRITE[step.before.context.state]) !== undefined || 'another step follows',
    },
    {
      clause: 'AD3',
      says: "the servers' revocations are merged into the workspace as soon as it has keys and settings",
      when: (step) => String(step.from) in BEFORE_MERGE && step.heard('step.done'),
      holds: (step) => step.started(BEFORE_MERGE[step.from]) !== undefined || `after ${step.from}`,
    },
    ...inOrder('AD3', LATER),
    ...ending('AD4', { recordMesh: 'Adopted' }),
  ],
});
