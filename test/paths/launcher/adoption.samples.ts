import { adoptionMachine } from '../../../src/machines/launcher/adoption.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import { done, ending, inOrder } from './steps.ts';

const FIRST_WRITE = { empty: 'unpackKeys', restoring: 'abandonRestore', keyed: 'saveSettings' };
const LATER = ['mergeRevocations', 'updateAgents', 'recordMesh'];
const BEFORE_MERGE = { abandonRestore: 'unpackKeys', unpackKeys: LATER[0], saveSettings: LATER[0] };
const WORDS = {
  mergeRevocations: "copying the servers' revocations",
  updateAgents: 'issuing up-to-date credentials to the agents',
  recordMesh: 'recording the mesh for other commands',
};

export const samples = samplesOf(adoptionMachine, {
  inputs: { adoption: undefined },
  events: [],
  answers: {
    readWorkspace: Object.keys(FIRST_WRITE).map((state) => ({ type: 'workspace.read', state })),
    ...Object.fromEntries(['askServers', ...Object.values(FIRST_WRITE), ...LATER].map((effect) => [effect, done])),
  },
  abstractContext: ({ state }) => ({ state }),
  happyPath: ['Reading', 'Asking', 'Unpacking', 'Merging', 'Updating', 'Recording', 'Adopted'],
  invariants: [
    {
      clause: 'AD1',
      says: '"cotal adopt" asks the servers whether they have the space before it writes to the workspace',
      when: (step) => step.received('workspace.read'),
      holds: (step) =>
        (step.started('askServers') !== undefined && step.after.context.state === step.fact.state) || 'they are not',
    },
    {
      clause: 'AD2',
      says: '"cotal adopt" unpacks the backup\'s keys into an empty or half-restored workspace, but not over a workspace\'s own keys',
      when: (step) => step.from === 'askServers' && step.received('step.done'),
      holds: (step) => step.started(FIRST_WRITE[step.before.context.state]) !== undefined || 'another step follows',
    },
    {
      clause: 'AD3',
      says: '"cotal adopt" copies the servers\' revocations into the workspace as soon as that has keys and settings',
      when: (step) => String(step.from) in BEFORE_MERGE && step.received('step.done'),
      holds: (step) => step.started(BEFORE_MERGE[step.from]) !== undefined || `after ${step.from}`,
    },
    ...inOrder('AD3', LATER, WORDS),
    ...ending('AD4', '"cotal adopt"', {
      recordMesh: {
        state: 'Adopted',
        says: '"cotal adopt" succeeds as soon as it has recorded the mesh so that other commands find it, and not before',
      },
    }),
  ],
});
