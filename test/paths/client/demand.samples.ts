import { demandMachine } from '../../../src/machines/client/demand.machine.ts';
import { named, samplesOf } from '../../support/paths/samples.ts';

const promised = (at) => ({ type: 'copies.promised', at, patienceMs: 10 });
const isAnswer = (step) => step.from === 'askDaemon' || step.elapsed === 'firstAnswer';
const isSilent = (step) =>
  step.elapsed === 'firstAnswer' || (step.from === 'askDaemon' && step.received('daemon.silent', 'effect.failed'));
const isUnannounced = ({ is }) => is('Unannounced') || is('Announced.Resumed');
const awaitsCopy = ({ is }) =>
  ['Asking.First', 'Asking.Again', 'Promised', 'Drained'].some((state) => is(`Announced.${state}`));

export const samples = samplesOf(demandMachine, {
  inputs: { only: undefined },
  events: ['post.wanted', 'read.resumed', 'pull.empty', 'copy.taken'].map((type) => ({ type })),
  answers: {
    askDaemon: [
      named('promised', promised(0)),
      named('promised at the end of the wait', promised(10)),
      named('promised after the wait', promised(11)),
      { type: 'copies.none' },
      { type: 'daemon.silent' },
    ],
  },
  abstractContext: ({ promisedAt }) => ({ promisedAt }),
  bounded: { Unannounced: 'the read, with which it ends', Announced: 'the read, with which it ends' },
  happyPath: [
    'Unannounced',
    'Announced.Asking.First',
    'Announced.Asking.Overtaken',
    'copies.none → Announced.Open',
    'Announced.Asking.Again',
    'copies.none → Announced.Drained',
  ],
  invariants: [
    {
      clause: 'M1',
      says: 'a read begins unannounced, and is so again after a pause, with no promise of the daemon kept',
      when: (step) => !step.before.begun || step.received('read.resumed'),
      holds: ({ after }) => (isUnannounced(after) && after.context.promisedAt === null) || 'old answers count',
    },
    {
      clause: 'M1',
      says: 'the daemon is asked when an unannounced read wants a post, or an empty pull leaves open whether more will come',
      when: ({ before }) => before.begun,
      holds: ({ before, after, received }) => {
        const isOpen = before.is('Announced.Open') || before.is('Announced.Promised');
        const [isFirst, isAgain] = [isUnannounced(before) && received('post.wanted'), isOpen && received('pull.empty')];
        if (isFirst || isAgain) return after.is(`Announced.Asking.${isFirst ? 'First' : 'Again'}`) || 'it is not asked';
        return before.running('askDaemon') || !after.running('askDaemon') || 'it is asked in vain';
      },
    },
    {
      clause: 'M1',
      says: 'the announcement is repeated from the first wanted post on, also during a pause',
      when: (step) => step.received('post.wanted') && step.before.is('Unannounced'),
      holds: ({ after }) => after.running('announceRead') || 'the daemon forgets the read',
    },
    {
      clause: 'M2',
      says: 'its tags tell the read loop whether it may end, and which events are news',
      when: () => true,
      holds: ({ after }) =>
        (after.tagged('none') === (after.is('Announced.Drained') || after.is('Announced.Unanswered')) &&
          after.tagged('asking') === after.running('askDaemon') &&
          after.tagged('unannounced') === isUnannounced(after) &&
          after.tagged('copyless') === awaitsCopy(after)) ||
        'a tag is wrong',
    },
    {
      clause: 'M2',
      says: 'the read loop is woken by every answer, and by the lack of one',
      when: isAnswer,
      holds: ({ effects }) => effects.some(({ action }) => action === 'reportAnswer') || 'the loop sleeps on',
    },
    {
      clause: 'M2',
      says: 'a read waits for a promised copy, counting from the first promise, but only for so long',
      when: (step) => step.received('copies.promised'),
      holds: ({ before, after, fact }) => {
        const since = before.context.promisedAt ?? fact.at;
        if (fact.at - since > fact.patienceMs) return after.is('Announced.Drained') || 'it waits for ever';
        return (after.is('Announced.Promised') && after.context.promisedAt === since) || 'it ends too early';
      },
    },
    {
      clause: 'M2',
      says: 'without an answer of the daemon, the read goes by the broker alone',
      when: isSilent,
      holds: ({ after }) => after.is('Announced.Unanswered') || 'it waits for a daemon that is away',
    },
    {
      clause: 'M3',
      says: 'the answer that no copy is coming lets the read end, unless a copy has overtaken it',
      when: (step) => step.received('copies.none'),
      holds: ({ before, after }) =>
        after.is(before.is('Announced.Asking.Overtaken') ? 'Announced.Open' : 'Announced.Drained') ||
        'the read ends too early, or never',
    },
    {
      clause: 'M3',
      says: 'a copy voids what the daemon has said or is about to say, and further copies change nothing',
      when: (step) => step.received('copy.taken') && awaitsCopy(step.before),
      holds: ({ before, after }) =>
        (after.is(before.running('askDaemon') ? 'Announced.Asking.Overtaken' : 'Announced.Open') &&
          after.context.promisedAt === null) ||
        'the read may end before the next copy',
    },
    {
      clause: 'M4',
      says: 'only the first answer to a read is awaited briefly',
      when: ({ before }) => before.begun,
      holds: (step) =>
        step.armed('firstAnswer') === (isUnannounced(step.before) && step.received('post.wanted')) ||
        'a read hangs, or misses posts that are held back',
    },
  ],
});
