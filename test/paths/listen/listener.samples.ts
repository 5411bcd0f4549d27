import { listenerMachine } from '../../../src/machines/listen/listener.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const troubles = [{ type: 'mesh.away' }, { type: 'listener.refused' }];
const isRunning = (step) => step.before.begun && step.before.is('Running');

export const samples = samplesOf(listenerMachine, {
  inputs: { only: undefined },
  events: [{ type: 'stop.requested' }],
  answers: {
    connect: [{ type: 'mesh.reached' }, ...troubles],
    listPosts: [{ type: 'notice.due' }, { type: 'notice.none' }, ...troubles],
    awaitChange: [{ type: 'list.stale' }, { type: 'list.current' }, ...troubles],
    announce: [{ type: 'notice.given' }],
    leave: [{ type: 'listener.left' }],
  },
  abstractContext: () => ({}),
  happyPath: [
    'Running.Connecting',
    'Running.Listing',
    'Running.Waiting',
    'Running.Gathering',
    'Running.Listing',
    'Running.Announcing',
    'Running.Waiting',
  ],
  invariants: [
    {
      clause: 'LI1',
      says: 'a notice is given when a fresh list makes one due, and at no other time',
      when: (step) =>
        step.received('notice.due') || step.after.is('Running.Announcing') > step.before.is('Running.Announcing'),
      holds: (step) =>
        (step.from === 'listPosts' && step.received('notice.due') && step.after.running('announce')) || 'it is not',
    },
    {
      clause: 'LI1',
      says: 'the posts are listed after each connect, and after each gathering',
      when: (step) => step.received('mesh.reached') || step.elapsed === 'gather',
      holds: (step) => step.after.running('listPosts') || 'a post that came meanwhile is missed',
    },
    {
      clause: 'LI2',
      says: 'after a change, posts are gathered before they are listed',
      when: (step) => step.received('list.stale'),
      holds: (step) => (step.armed('gather') && !step.after.running('listPosts')) || 'each post makes a notice',
    },
    {
      clause: 'LI2',
      says: 'with nothing more to say, it asks the daemon for the next change',
      when: (step) => step.received('notice.none', 'notice.given', 'list.current'),
      holds: (step) => step.effects.some(({ kind, id }) => kind === 'start' && id === 'awaitChange') || 'it is deaf',
    },
    {
      clause: 'LI3',
      says: 'it pauses while the mesh is away',
      when: (step) => step.received('mesh.away'),
      holds: (step) => (step.armed('retry') && !step.after.running('connect')) || 'it ends, or asks without a pause',
    },
    {
      clause: 'LI3',
      says: 'it connects at the start, and anew after that pause',
      when: (step) => !step.before.begun || step.elapsed === 'retry',
      holds: (step) => step.after.running('connect') || 'a mesh at another address is never found',
    },
    {
      clause: 'LI4',
      says: 'a refusal or a fault ends it as failed',
      when: (step) => isRunning(step) && step.received('listener.refused', 'effect.failed'),
      holds: (step) => step.after.is('Failed') || 'the error is not reported',
    },
    {
      clause: 'LI4',
      says: 'at a stop it tells the daemon',
      when: (step) => isRunning(step) && step.received('stop.requested'),
      holds: (step) => step.after.running('leave') || 'the agent counts as listening',
    },
    {
      clause: 'LI4',
      says: 'it has stopped whether or not the daemon has answered',
      when: (step) => step.from === 'leave',
      holds: (step) => step.after.is('Stopped') || 'a stop fails without a mesh',
    },
  ],
});
