import { listenerMachine } from '../../../src/machines/listen/listener.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const troubles = [{ type: 'mesh.away' }, { type: 'listener.refused' }];
const acted = ({ effects }, name) => effects.some(({ kind, action }) => kind === 'act' && action === name);
const isRunning = (step) => step.before.begun && step.before.is('Running');

export const samples = samplesOf(listenerMachine, {
  inputs: { only: undefined },
  events: [{ type: 'stop.requested' }, { type: 'notice.taken' }, { type: 'session.changed' }],
  answers: {
    connect: [{ type: 'mesh.reached' }, ...troubles],
    listPosts: [{ type: 'notice.due' }, { type: 'notice.none' }, ...troubles],
    awaitChange: [{ type: 'list.stale' }, { type: 'list.current' }, ...troubles],
    announce: [{ type: 'notice.given' }, { type: 'notice.offered' }],
    leave: [{ type: 'listener.left' }],
  },
  abstractContext: (context) => ({ ...context }),
  happyPath: [
    'Running.Connecting',
    'Running.Listing',
    'Running.Waiting',
    'Running.Gathering',
    'Running.Listing',
    'Running.Announcing',
    'notice.given → Running.Waiting',
  ],
  invariants: [
    {
      clause: 'LI1',
      says: 'a notice is given when a fresh list makes one due, and at no other time',
      when: (step) =>
        (step.received('notice.due') && !step.before.context.isOffered) ||
        step.after.is('Running.Announcing') > step.before.is('Running.Announcing'),
      holds: (step) =>
        (step.from === 'listPosts' &&
          step.received('notice.due') &&
          !step.before.context.isOffered &&
          step.after.running('announce')) ||
        'it is not',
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
      when: (step) =>
        step.received('notice.none', 'notice.given', 'notice.offered', 'list.current') ||
        (step.received('notice.due') && step.before.context.isOffered),
      holds: (step) => step.effects.some(({ kind, id }) => kind === 'start' && id === 'awaitChange') || 'it is deaf',
    },
    {
      clause: 'LI3',
      says: 'it pauses and says so while the mesh is away, and after a refusal once it has listened',
      when: (step) =>
        step.received('mesh.away') || (step.received('listener.refused') && step.before.context.hasListened),
      holds: (step) =>
        (step.armed('retry') && acted(step, 'tellAway') && !step.after.running('connect')) ||
        'it ends, is silent, or asks without a pause',
    },
    {
      clause: 'LI3',
      says: 'it connects at the start, and anew after that pause',
      when: (step) => !step.before.begun || step.elapsed === 'retry',
      holds: (step) => step.after.running('connect') || 'a mesh at another address is never found',
    },
    {
      clause: 'LI4',
      says: 'a fault, or a refusal before it has listened, ends it as failed',
      when: (step) =>
        isRunning(step) &&
        (step.received('effect.failed') || (step.received('listener.refused') && !step.before.context.hasListened)),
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
    {
      clause: 'LI4',
      says: 'it has listened from its first list on',
      when: () => true,
      holds: ({ before, after, received }) =>
        after.context.hasListened === (before.context.hasListened === true || received('notice.due', 'notice.none')) ||
        'a refusal ends it too early, or never',
    },
    {
      clause: 'LI5',
      says: 'an offer is reported once, and stands until the session has taken the notice',
      when: isRunning,
      holds: (step) => {
        const { before, after, received } = step;
        const isOffered = received('notice.offered') || (before.context.isOffered && !received('notice.taken'));
        return (
          (after.context.isOffered === isOffered && acted(step, 'reportDue') === received('notice.offered')) ||
          'the session misses a notice, or gets it twice'
        );
      },
    },
    {
      clause: 'LI5',
      says: 'a wait knows whether an offer stands',
      when: ({ started }) => started('awaitChange') !== undefined,
      holds: ({ after, started }) =>
        started('awaitChange').isOffered === after.context.isOffered || 'it spins, or oversleeps',
    },
    {
      clause: 'LI6',
      says: 'when the session changes, it asks the daemon anew',
      when: ({ before, received }) => before.is('Running.Waiting') && received('session.changed'),
      holds: ({ started }) => started('awaitChange') !== undefined || 'askers read an old state',
    },
  ],
});
