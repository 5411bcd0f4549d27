import type { ContextFrom } from 'xstate';
import { fanoutMachine } from '../../../src/machines/writer/fanout.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type FanoutStep = Step<ContextFrom<typeof fanoutMachine>>;

/** The facts that a service told about, by the name of the action. */
const paramsOf = ({ effects }: FanoutStep, action: string): Record<string, unknown> | undefined => {
  for (const effect of effects) if (effect.kind === 'act' && effect.action === action) return effect.params as never;
  return undefined;
};
const isTrouble = (step: FanoutStep) =>
  step.from !== undefined &&
  step.from !== 'hearPosts' &&
  step.from !== 'auditPosts' &&
  step.before.is('Pulling') &&
  (step.received('effect.failed', 'broker.silent') ||
    (step.before.is('Pulling.StoringEach') && step.received('store.refused')));

export const samples = samplesOf(fanoutMachine, {
  inputs: { only: undefined },
  events: [
    { type: 'posts.waiting', count: 1 },
    { type: 'posts.waiting', count: 2 },
    { type: 'posts.lost', why: 'the consumer is gone' },
  ],
  answers: {
    openPosts: [
      { type: 'posts.opened', position: 7 },
      { type: 'posts.unopened', message: 'it is refused' },
    ],
    auditPosts: [{ type: 'posts.audited' }, { type: 'broker.silent' }],
    routeRound: [
      { type: 'round.routed', posts: 2, entries: 3 },
      { type: 'round.routed', posts: 1, entries: 0 },
      { type: 'round.deferred' },
      { type: 'round.empty', handled: 1 },
      { type: 'round.empty', handled: 2 },
      { type: 'broker.silent' },
    ],
    storeRound: [
      { type: 'entries.stored' },
      { type: 'entries.duplicated' },
      { type: 'store.refused', code: 'maximum-bytes' },
      { type: 'broker.silent' },
    ],
    storeEach: [
      { type: 'entries.stored' },
      { type: 'store.refused', code: 'maximum-bytes' },
      { type: 'broker.silent' },
    ],
    settleRound: [{ type: 'posts.settled', posts: 2 }],
  },
  abstractContext: ({ waiting, failures }) => ({ waiting: Math.min(waiting, 3), failed: failures > 0 }),
  happyPath: ['Opening', 'Pulling.Idle', 'Pulling.Routing', 'Pulling.Storing', 'Pulling.Settling'],
  invariants: [
    {
      clause: 'F1',
      says: 'when the writer postpones a round to gather more posts, it runs that round after a short delay',
      when: (step) => step.received('round.deferred') || step.elapsed === 'gatherFor',
      holds: (step) =>
        (step.received('round.deferred')
          ? step.armed('gatherFor') && step.after.tagged('serving')
          : step.started('routeRound') !== undefined) || 'it is not',
    },
    {
      clause: 'F1',
      says: "a round's posts are acknowledged only after all of its entries were stored, or if it has none",
      when: (step) => step.started('settleRound') !== undefined,
      holds: (step) =>
        ((step.from === 'storeRound' || step.from === 'storeEach') && step.received('entries.stored')) ||
        (step.received('round.routed') && step.fact.entries === 0) ||
        `it is settled on ${step.fact.type}`,
    },
    {
      clause: 'F1',
      says: "a round's entries are stored as one batch, and its posts are acknowledged after that",
      when: (step) => step.received('round.routed', 'entries.stored'),
      holds: (step) => {
        const next = step.received('round.routed') && step.fact.entries > 0 ? 'storeRound' : 'settleRound';
        return step.started(next) !== undefined || 'the round is forgotten';
      },
    },
    {
      clause: 'F5',
      says: "if the broker refuses a round's entries as one batch, they are stored one by one",
      when: (step) => step.before.is('Pulling.Storing') && step.received('entries.duplicated', 'store.refused'),
      holds: (step) => step.started('storeEach') !== undefined || 'it is not stored',
    },
    {
      clause: 'F5',
      says: 'a round that cannot be finished is logged with the reason, and retried after a growing pause',
      when: isTrouble,
      holds: (step) => {
        const why: unknown = paramsOf(step, 'tellHolding')?.why;
        const counted = step.after.context.failures === step.before.context.failures + 1;
        const held = step.after.is('Pulling.Holding') && step.armed('backOff') && counted;
        if (!held || typeof why !== 'string' || why === '') return 'it is not held and told';
        const wanted = step.fact.code ?? step.fact.message ?? 'did not answer';
        return why.includes(String(wanted)) || `it is told with another reason: ${why}`;
      },
    },
    {
      clause: 'F1',
      says: 'after a retry pause or a finished round, the writer starts its next round with all waiting posts',
      when: (step) =>
        step.received('posts.settled') || (step.before.is('Pulling.Holding') && step.elapsed === 'backOff'),
      holds: (step) => step.started('routeRound')?.waiting === step.before.context.waiting || 'nothing is routed',
    },
    {
      clause: 'F1',
      says: "a finished round adds its posts to the writer's total and resets the retry backoff",
      when: (step) => step.received('posts.settled'),
      holds: ({ before, after, fact }) =>
        (after.context.failures === 0 && after.context.posts === before.context.posts + fact.posts) ||
        'the count is another one',
    },
    {
      clause: 'F1',
      says: 'an idle writer starts a round as soon as posts arrive',
      when: ({ after }) => after.is('Pulling.Idle'),
      holds: ({ after }) => after.context.waiting === 0 || 'they wait for nothing',
    },
    {
      clause: 'F1',
      says: 'the writer counts newly arrived posts as waiting even in the middle of a round, so that none is forgotten',
      when: (step) => step.before.is('Pulling') && step.received('posts.waiting'),
      holds: ({ before, after, fact }) =>
        after.context.waiting === before.context.waiting + fact.count || 'they are forgotten',
    },
    {
      clause: 'F1',
      says: 'if posts arrive during a round that finds nothing to do, the writer starts another round instead of going idle',
      when: (step) => step.received('round.empty'),
      holds: ({ before, after, fact }) => {
        const left = Math.max(0, before.context.waiting - fact.handled);
        return (
          (after.context.waiting === left && after.is(left > 0 ? 'Pulling.Routing' : 'Pulling.Idle')) || 'it does not'
        );
      },
    },
    {
      clause: 'F1',
      says: 'an idle writer periodically checks for posts that the broker sent but that never arrived',
      when: (step) => step.elapsed === 'auditEvery' || step.from === 'auditPosts',
      holds: (step) => {
        if (step.elapsed === 'auditEvery') return step.started('auditPosts') !== undefined || 'nobody looks';
        const next = step.before.context.waiting > 0 ? 'Pulling.Routing' : 'Pulling.Idle';
        return step.after.is(next) || 'it goes on for ever';
      },
    },
    {
      clause: 'F1',
      says: 'the writer pulls posts from the broker only while its consumer is open, not while it is reopening it',
      when: ({ before, after }) => after.is('Pulling') || before.is('Pulling'),
      holds: ({ after }) =>
        after.running('hearPosts') === after.is('Pulling') || 'nobody listens, or somebody still does',
    },
    {
      clause: 'F1',
      says: 'if pulling posts from the broker fails, the writer logs why and starts pulling again after a pause',
      when: (step) =>
        step.before.is('Pulling') &&
        (step.received('posts.lost') || (step.from === 'hearPosts' && step.received('effect.failed'))),
      holds: (step) => {
        const why: unknown = paramsOf(step, 'tellReopening')?.why;
        const counted = step.after.context.failures === step.before.context.failures + 1;
        return (why === (step.fact.why ?? step.fact.message) && step.after.is('Reopening') && counted) || 'it is not';
      },
    },
    {
      clause: 'F1',
      says: 'if the stream of posts cannot be opened, the writer reports why and retries after a growing pause',
      when: (step) => step.before.is('Opening') && step.received('posts.unopened', 'effect.failed'),
      holds: (step) => {
        const { before, after, armed, fact } = step;
        const isReported = step.reported('stores.unopened')?.why === fact.message;
        const counted = after.context.failures === before.context.failures + 1;
        return (isReported && after.is('Reopening') && armed('backOff') && counted) || 'they are not';
      },
    },
    {
      clause: 'F1',
      says: 'the writer opens the stream of posts when it starts and after every retry pause',
      when: (step) =>
        !step.before.begun ||
        step.received('posts.opened') ||
        (step.before.is('Reopening') && step.elapsed === 'backOff'),
      holds: (step) =>
        (step.received('posts.opened')
          ? step.after.is(step.before.context.waiting > 0 ? 'Pulling.Routing' : 'Pulling.Idle') &&
            step.reported('fanout.opened')?.position === step.fact.position
          : step.started('openPosts') !== undefined) || 'they are not opened',
    },
  ],
});
