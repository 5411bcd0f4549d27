import type { ContextFrom } from 'xstate';
import { readingMachine } from '../../../src/machines/client/reading.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type ReadingStep = Step<ContextFrom<typeof readingMachine>>;

const online = 'Reading.Online';
const pulling = 'Reading.Online.Pulling';
const settled = [{ type: 'copies.settled' }];
const ORDERING = ['returnAhead', 'sortCopies', 'reclaimCopies'];
const isAfterOrdering = ({ from }: ReadingStep): boolean => ORDERING.includes(from);

export const samples = samplesOf(readingMachine, {
  inputs: { only: undefined },
  events: [
    { type: 'read.requested', follow: true },
    { type: 'read.requested', follow: false },
    { type: 'read.ended' },
    { type: 'close.requested' },
    { type: 'connection.lost' },
    { type: 'connection.restored' },
    { type: 'pull.lost' },
    { type: 'copies.stale' },
    { type: 'copies.shuffled' },
    { type: 'copies.forgotten' },
  ],
  answers: {
    returnAhead: settled,
    returnAll: settled,
    sortCopies: settled,
    reclaimCopies: settled,
    settleCopies: settled,
    checkConsumer: [{ type: 'consumer.checked' }, { type: 'consumer.gone', reason: 'the broker has no such consumer' }],
  },
  abstractContext: ({ connected, follow, failures, why }) => ({
    connected,
    follow,
    failures: Math.min(failures, 3),
    gone: why !== '',
  }),
  bounded: {
    Idle: 'the agent, who reads when it wants to',
    'Reading.Failed': 'the loop, which throws when it asks next',
  },
  happyPath: ['Idle', pulling, 'Ending', 'Idle'],
  invariants: [
    {
      clause: 'I1',
      says: 'it starts idle, with no read in progress',
      when: ({ before }) => !before.begun,
      holds: ({ after }) => after.is('Idle') || 'it reads by itself',
    },
    {
      clause: 'I1',
      says: 'a new read starts with a failure count of zero, and pulls at once if the client is connected',
      when: (step) => step.before.is('Idle') && step.received('read.requested'),
      holds: ({ before, after, fact }) =>
        (after.is(before.context.connected ? pulling : 'Reading.Offline.Waiting') &&
          after.context.follow === fact.follow &&
          after.context.failures === 0 &&
          after.context.why === '') ||
        'it begins otherwise',
    },
    {
      clause: 'I1',
      says: 'when a read ends, its unconfirmed copies are returned to the broker',
      when: (step) => step.before.is('Reading') && step.received('read.ended'),
      holds: (step) => step.started('returnAll') !== undefined || 'they wait for the ack wait',
    },
    {
      clause: 'I1',
      says: "a new read can begin once the previous read's unconfirmed copies are back at the broker, and not before",
      when: ({ before }) => before.begun && !before.is('Idle'),
      holds: (step) => step.after.is('Idle') === (step.from === 'returnAll') || 'it is too early, or never',
    },
    {
      clause: 'I1',
      says: 'closing the client returns the unconfirmed copies, in every state',
      when: (step) => step.received('close.requested') && step.before.status === 'active' && !step.before.is('Closing'),
      holds: (step) => step.started('settleCopies') !== undefined || 'they wait for the ack wait',
    },
    {
      clause: 'I1',
      says: 'when the client closes, reading ends once the unconfirmed copies are back at the broker, and not before',
      when: ({ before }) => before.status === 'active',
      holds: (step) => (step.after.status === 'done') === (step.from === 'settleCopies') || 'it is too early, or never',
    },
    {
      clause: 'I2',
      says: 'copies that sat in the client too long, or were fetched before a reconnect, are returned to the broker',
      when: (step) =>
        (step.before.is(pulling) && step.received('copies.stale')) ||
        (step.before.is('Reading.Offline') && step.received('connection.restored')),
      holds: (step) => step.started('returnAhead') !== undefined || 'they surface',
    },
    {
      clause: 'I3',
      says: 'a lost or restored connection is recorded even while no read is running',
      when: (step) => step.received('connection.lost', 'connection.restored') && step.before.status === 'active',
      holds: (step) => step.after.context.connected === step.received('connection.restored') || 'it missed the news',
    },
    {
      clause: 'I3',
      says: 'a running read goes offline when the connection is lost, and online when it is back',
      when: ({ after }) => after.is('Reading') && !after.is('Reading.Failed'),
      holds: ({ after }) => after.is(online) === after.context.connected || 'it goes by the wrong connection',
    },
    {
      clause: 'I3',
      says: 'a read that loses its connection waits for the reconnect',
      when: (step) => step.before.is(online) && step.received('connection.lost'),
      holds: (step) => step.armed('reconnectWait') || 'the read fails at once',
    },
    {
      clause: 'I3',
      says: 'only a read in follow mode waits for the connection without a time limit',
      when: (step) => step.elapsed === 'reconnectWait',
      holds: ({ after }) => after.tagged('failed') !== after.context.follow || 'it hangs, or gives up',
    },
    {
      clause: 'I4',
      says: 'copies that arrive out of order are sorted',
      when: (step) => step.before.is(pulling) && step.received('copies.shuffled'),
      holds: (step) => step.started('sortCopies') !== undefined || 'they surface out of order',
    },
    {
      clause: 'I4',
      says: 'no post is shown to the agent while the client is offline, or is returning or sorting fetched copies',
      when: () => true,
      holds: ({ after }) => {
        const isFree = after.is(online) && ![...ORDERING, 'checkConsumer'].some(after.running);
        const mayPull = isFree && !after.is(`${online}.Pausing`);
        return (after.tagged('surfacing') === isFree && after.tagged('pulling') === mayPull) || 'a tag is wrong';
      },
    },
    {
      clause: 'I4',
      says: 'pulling resumes once a retry pause is over, or once fetched copies have been returned or sorted',
      when: (step) => (isAfterOrdering(step) && step.received('copies.settled')) || step.elapsed === 'pullAgain',
      holds: ({ after }) => after.is(pulling) || 'it is stuck',
    },
    {
      clause: 'I5',
      says: 'a failed pull of copies is counted, and the client checks that its JetStream consumer still exists',
      when: (step) =>
        (step.before.is(pulling) && step.received('pull.lost')) ||
        (isAfterOrdering(step) && step.received('effect.failed')),
      holds: ({ before, after, started }) =>
        (started('checkConsumer')?.follow === before.context.follow &&
          after.context.failures === before.context.failures + 1) ||
        'it pulls blindly',
    },
    {
      clause: 'I5',
      says: 'a failed pull is retried, but the read fails if the consumer is gone or a read without "follow" has failed three times',
      when: (step) => step.from === 'checkConsumer',
      holds: (step) => {
        const { follow, failures, why } = step.after.context;
        const isFailure = step.received('consumer.gone') || (!follow && failures >= 3);
        return (
          ((isFailure ? step.after.is('Reading.Failed') : step.armed('pullAgain')) &&
            step.after.tagged('failed') === isFailure &&
            why === (step.fact.reason ?? '')) ||
          'it spins, gives up, or has no reason'
        );
      },
    },
    {
      clause: 'I6',
      says: 'a running read keeps extending the ack deadline of its unconfirmed posts, so that the broker does not redeliver them',
      when: (step) => step.before.is('Reading') && !step.received('read.ended', 'close.requested'),
      holds: (step) =>
        (step.after.is('Reading') && (step.after.running('extendCopies') || step.after.tagged('failed'))) ||
        'a post that is being handled goes back',
    },
    {
      clause: 'I6',
      says: 'if a read cannot extend the reservation of its unconfirmed posts, or its demand crashes, it fails with the reason',
      when: (step) => step.from === 'extendCopies' || step.from === 'demand',
      holds: ({ after, fact }) => (after.is('Reading.Failed') && after.context.why === fact.message) || 'nobody learns',
    },
    {
      clause: 'I6',
      says: 'each read has a demand of its own, which ends with it',
      when: ({ after }) => !after.tagged('failed'),
      holds: ({ after }) =>
        after.running('demand') === after.is('Reading') || 'the daemon has a wrong idea of the read',
    },
    {
      clause: 'I7',
      says: 'copies whose delivery the broker has forgotten are pulled again',
      when: (step) => step.before.is(pulling) && step.received('copies.forgotten'),
      holds: (step) => step.started('reclaimCopies') !== undefined || 'their confirmations are never answered',
    },
  ],
});
