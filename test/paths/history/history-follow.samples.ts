import { historyFollowMachine } from '../../../src/machines/history/history-follow.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const troubles = [{ type: 'mesh.away' }, { type: 'mesh.refused' }];
const reaching = [{ type: 'mesh.reached' }, ...troubles];
const ranAction = (step, name) => step.effects.some(({ action }) => action === name);
const isAway = (seen) => seen.is('Running.Away');

export const samples = samplesOf(historyFollowMachine, {
  inputs: { only: undefined },
  events: [{ type: 'stop.requested' }],
  answers: {
    showHistory: reaching,
    printPage: [{ type: 'page.printed' }, { type: 'history.ended' }, ...troubles],
    findPlace: reaching,
    findPlaceAgain: reaching,
  },
  abstractContext: () => ({}),
  happyPath: ['Running.Starting', 'Running.Following.Reading', 'Running.Following.Waiting'],
  invariants: [
    {
      clause: 'HF1',
      says: 'it begins with the posts that are there',
      when: (step) => !step.before.begun,
      holds: (step) => step.after.running('showHistory') || 'they are not shown',
    },
    {
      clause: 'HF1',
      says: 'a failure before the first posts are shown ends it',
      when: (step) => step.from === 'showHistory' && !step.received('mesh.reached'),
      holds: (step) => step.after.is('Failed') || 'a wrong channel or a stopped mesh is not reported',
    },
    {
      clause: 'HF2',
      says: 'it reads on once it is connected, after a page that is not the last, and after a pause',
      when: (step) =>
        step.received('mesh.reached', 'page.printed') ||
        (step.elapsed === 'poll' && step.before.is('Running.Following')),
      holds: (step) => step.started('printPage') !== undefined || 'a post is not printed',
    },
    {
      clause: 'HF2',
      says: 'it pauses at the end of the history',
      when: (step) => step.received('history.ended'),
      holds: (step) => (step.armed('poll') && !step.after.running('printPage')) || 'it asks without a pause',
    },
    {
      clause: 'HF3',
      says: 'each sign of an outage begins a pause, and the time in which refusals are passed over',
      when: (step) => step.received('mesh.away') && step.from !== 'showHistory',
      holds: (step) => (step.armed('poll') && step.armed('settle')) || 'it ends, or asks without a pause',
    },
    {
      clause: 'HF3',
      says: 'it connects anew after that pause',
      when: (step) => step.elapsed === 'poll' && isAway(step.before),
      holds: (step) => step.after.running('findPlace') || 'a mesh at another address is never found',
    },
    {
      clause: 'HF4',
      says: 'a refusal soon after an outage is tried again, and does not prolong that time',
      when: (step) => step.received('mesh.refused') && step.from === 'findPlace',
      holds: (step) => (step.armed('poll') && !step.armed('settle')) || 'a restore ends it, or a retirement does not',
    },
    {
      clause: 'HF4',
      says: 'when that time is over, it tries once more',
      when: (step) => step.elapsed === 'settle',
      holds: (step) => step.after.running('findPlaceAgain') || 'it does not',
    },
    {
      clause: 'HF4',
      says: 'any other refusal, and any fault, ends it',
      when: (step) => step.received('effect.failed') || (step.received('mesh.refused') && step.from !== 'findPlace'),
      holds: (step) => step.after.is('Failed') || 'the error is not reported',
    },
    {
      clause: 'HF5',
      says: 'it says so when an outage begins, and at no other time',
      when: (step) => ranAction(step, 'tellAway') || isAway(step.after) > isAway(step.before),
      holds: (step) => (ranAction(step, 'tellAway') && !isAway(step.before)) || 'it is silent, or repeats itself',
    },
    {
      clause: 'HF5',
      says: 'it says so when the mesh is back',
      when: (step) => isAway(step.before) && step.received('mesh.reached'),
      holds: (step) => ranAction(step, 'tellBack') || 'it is silent',
    },
    {
      clause: 'HF6',
      says: 'a stop ends it without an error',
      when: (step) => step.before.is('Running') && step.received('stop.requested'),
      holds: (step) => step.after.is('Stopped') || 'it goes on',
    },
  ],
});
