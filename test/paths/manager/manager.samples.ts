import type { ContextFrom } from 'xstate';
import { managerMachine } from '../../../src/machines/manager/manager.machine.ts';
import { type Invariant, named, samplesOf } from '../../support/paths/samples.ts';
import { wait } from './family.samples.ts';

type Context = ContextFrom<typeof managerMachine>;

/** What may follow what: the effect or child of a step, and the fact that leads there. */
const ORDER: Readonly<Record<string, (fact: { type: string; end?: unknown }) => boolean>> = {
  storeProof: ({ type }) => type === 'lease.held',
  gateRepair: ({ type, end }) => type === 'proof.ended' && (end === 'matched' || end === 'mismatched'),
  registration: ({ type, end }) =>
    type === 'repair.ended' && ['repaired', 'completed', 'no-gate', 'not-frozen'].includes(String(end)),
  openServices: ({ type, end }) => type === 'registration.ended' && end === 'registered',
};
const END_OF: Readonly<Record<string, string>> = {
  'proof.ended': 'rail',
  'repair.ended': 'repair-refused',
  'registration.ended': 'registration',
  'services.refused': 'services',
};

const effectsMention = (step: { effects: readonly { kind: string }[] }, type: string): boolean =>
  JSON.stringify(step.effects).includes(`"${type}"`);

const ANSWERING = 'Running.Up.Answering';

/** One id for both kinds: each further one doubles the states. test/integration/manager/tasks.test.ts runs several. */
const TASK = 'task.1';

const invariants: readonly Invariant<Context>[] = [
  {
    clause: 'MG1',
    says: 'a manager that waits for the lease of another one logs that it stands by',
    when: (step) => step.received('lease.waiting') && step.before.is('Running.Up.Claiming'),
    holds: (step) =>
      (effectsMention(step, 'tellWaiting') && step.after.is('Running.Up.Claiming')) || 'it waits in silence',
  },
  {
    clause: 'MG1',
    says: 'each startup step begins only after the previous one has succeeded',
    when: (step) => Object.keys(ORDER).some((id) => step.started(id) !== undefined),
    holds: (step) =>
      Object.entries(ORDER).every(([id, leads]) => step.started(id) === undefined || leads(step.fact)) ||
      step.fact.type,
  },
  {
    clause: 'MG1',
    says: 'a starting manager marks its lease as ready only when it listens for commands',
    when: (step) =>
      effectsMention(step, 'service.ready') ||
      (step.before.begun && step.before.is(`${ANSWERING}.Binding`) && step.received('rail.bound')) ||
      (step.before.begun && step.before.is(`${ANSWERING}.Declaring`) && step.received('lease.held')),
    holds: (step) => {
      const bound = step.before.is(`${ANSWERING}.Binding`) && step.received('rail.bound');
      const isBack = step.before.is(`${ANSWERING}.Declaring`) && step.received('lease.held');
      return effectsMention(step, 'service.ready') === (bound || isBack) || step.fact.type;
    },
  },
  {
    clause: 'MG1',
    says: 'the manager starts to serve only after its lease was stored as ready',
    when: (step) => step.after.tagged('serving') && !(step.before.begun && step.before.tagged('serving')),
    holds: (step) =>
      (step.before.is(`${ANSWERING}.Declaring`) &&
        step.received('lease.ready') &&
        effectsMention(step, 'tellServing')) ||
      step.fact.type,
  },
  {
    clause: 'MG1',
    says: "the manager's services start with the epoch of the registration that it has just completed",
    when: (step) => step.started('openServices') !== undefined,
    holds: (step) => step.started('openServices')?.processEpoch === step.fact.processEpoch || 'another',
  },
  {
    clause: 'MG2',
    says: 'if a startup step fails, the manager shuts down and reports the step and the reason',
    when: (step) =>
      step.before.begun &&
      step.before.is('Running.Up') &&
      step.after.is('Running.Ending') &&
      END_OF[step.fact.type] !== undefined,
    holds: (step) => {
      const { end, message } = step.after.context;
      const said = String(step.fact.message ?? step.fact.reason);
      return (end === END_OF[step.fact.type] && message.includes(said) && !step.before.tagged('serving')) || message;
    },
  },
  {
    clause: 'MG2',
    says: 'if an earlier manager\'s registration lock cannot be released, startup fails and suggests "cotal reconcile-gate"',
    when: (step) => step.received('repair.ended') && step.after.is('Running.Ending'),
    holds: (step) => {
      const { message } = step.after.context;
      return (message.includes('cotal reconcile-gate') && message.includes(String(step.fact.end))) || message;
    },
  },
  {
    clause: 'MG2',
    says: "on an unexpected error, the manager shuts down and reports the error's message",
    when: (step) =>
      step.received('effect.failed') &&
      step.before.begun &&
      step.before.is('Running.Up') &&
      !step.ignored &&
      step.from !== TASK,
    holds: (step) =>
      (step.after.is('Running.Ending') &&
        step.after.context.end === 'faulted' &&
        step.after.context.message.includes(String(step.fact.message))) ||
      'it goes on',
  },
  {
    clause: 'MG2',
    says: "the manager's lease is given up only after its services were closed",
    when: (step) => effectsMention(step, 'stop.requested') && !step.received('stop.requested'),
    holds: (step) => step.before.is('Running.Ending.Closing') || step.fact.type,
  },
  {
    clause: 'MG2',
    says: 'the lease is released once the services were closed',
    when: (step) =>
      step.before.begun &&
      step.before.is('Running.Ending.Closing') &&
      step.received('services.closed', 'effect.failed') &&
      step.from !== 'lease',
    holds: (step) =>
      (step.after.is('Running.Ending.Releasing') && effectsMention(step, 'stop.requested')) || 'it is not',
  },
  {
    clause: 'MG2',
    says: 'on SIGTERM, the manager shuts down and gives the signal as the reason',
    when: (step) => step.received('stop.requested') && step.before.begun && step.before.is('Running.Up'),
    holds: (step) =>
      (step.after.is('Running.Ending') &&
        step.after.context.end === 'stopped' &&
        step.after.context.message === 'received SIGTERM') ||
      'it goes on',
  },
  {
    clause: 'MG2',
    says: 'when the time limit for its shutdown expires, the manager ends without waiting any longer',
    when: (step) => step.elapsed === 'drain',
    holds: (step) => step.after.is('Ended') || 'it is not',
  },
  {
    clause: 'MG3',
    says: 'the manager subscribes to commands only at startup, or to recover from a lost lease or subscription',
    when: (step) =>
      step.started('serveRail') !== undefined ||
      step.received('services.open') ||
      (step.before.begun && step.before.is('Running.Up.Doubted') && step.received('lease.held')),
    holds: (step) => {
      const isBack = step.before.is('Running.Up.Doubted') && step.received('lease.held');
      const binds = step.received('services.open') || isBack || step.elapsed === 'railAgain';
      return (step.started('serveRail') !== undefined) === binds || step.fact.type;
    },
  },
  {
    clause: 'MG3',
    says: 'when the manager is no longer sure that it holds its lease, it stops answering commands and renewing credentials',
    when: (step) => step.before.begun && step.before.is(ANSWERING) && step.received('lease.doubted'),
    holds: (step) =>
      (step.stopped('serveRail') && !step.after.running('renewal') && step.after.is('Running.Up.Doubted')) ||
      'it serves on',
  },
  {
    clause: 'MG3',
    says: 'after losing its subscription to commands, the manager checks its lease and subscribes again after a pause',
    when: (step) =>
      (step.before.begun && step.before.is(ANSWERING) && step.received('rail.lost')) ||
      effectsMention(step, 'doubt.raised'),
    holds: (step) =>
      (step.after.is('Running.Up.RailLost') &&
        step.armed('railAgain') &&
        !step.after.running('renewal') &&
        effectsMention(step, 'doubt.raised') &&
        JSON.stringify(step.effects).includes(String(step.fact.why))) ||
      'it is not',
  },
  {
    clause: 'MG4',
    says: 'a serving manager runs credential renewal if the daemon proved that both use the same credential store, otherwise not',
    when: (step) => step.after.tagged('serving') && !(step.before.begun && step.before.tagged('serving')),
    holds: (step) => (step.started('renewal') !== undefined) === step.after.context.mayRenew || 'it does otherwise',
  },
  {
    clause: 'MG4',
    says: "nothing but the daemon's proof that both use the same credential store permits the manager to renew credentials",
    when: (step) => step.before.begun && step.before.context.mayRenew !== step.after.context.mayRenew,
    holds: (step) => (step.received('proof.ended') && step.fact.end === 'matched') || step.fact.type,
  },
  {
    clause: 'MG6',
    says: 'the manager adjusts the size limit of the stream CHAT while it serves, and at no other time',
    when: () => true,
    holds: ({ after }) => after.running('storeLimit') === after.tagged('serving') || 'it does otherwise',
  },
  {
    clause: 'MG6',
    says: 'the manager finishes abandoned retirements while it serves, so they never delay its start',
    when: () => true,
    holds: ({ after }) => after.running('resumption') === after.tagged('serving') || 'it does otherwise',
  },
  {
    clause: 'MG5',
    says: 'if another manager holds the lease or the broker denies writing it, the manager shuts down without touching the lease',
    when: (step) =>
      step.received('lease.refused', 'lease.denied', 'lease.taken') &&
      step.before.begun &&
      step.before.is('Running.Up'),
    holds: (step) => {
      const ends: Record<string, string> = {
        'lease.refused': 'lease-refused',
        'lease.denied': 'lease-denied',
        'lease.taken': 'lease-taken',
      };
      const { end, message } = step.after.context;
      const said = String(step.fact.holder ?? step.fact.subject);
      const fits = end === ends[step.fact.type] && message.includes(said);
      return (
        (step.after.is('Running.Ending.Alone') && fits && !effectsMention(step, 'stop.requested')) ||
        `${end}: ${message}`
      );
    },
  },
  {
    clause: 'MG5',
    says: 'a manager that loses its lease during shutdown does not try to release that lease',
    when: (step) =>
      step.before.begun &&
      step.before.is('Running.Ending') &&
      step.received('lease.refused', 'lease.denied', 'lease.taken') &&
      !step.ignored,
    holds: (step) => !effectsMention(step, 'stop.requested') || 'it is',
  },
  {
    clause: 'MG7',
    says: 'the manager starts a requested background task, but not a second time and not during shutdown',
    when: (step) => step.received('task.asked'),
    holds: ({ before, after, fact, effects }) => {
      const { id, kind: src, input } = fact;
      const wanted = before.is('Running.Up') && !before.running(id) ? [{ kind: 'start', id, src, input }] : [];
      const isAsWanted = JSON.stringify(effects) === JSON.stringify(wanted);
      return (isAsWanted && JSON.stringify(before.value) === JSON.stringify(after.value)) || JSON.stringify(effects);
    },
  },
  {
    clause: 'MG7',
    says: "the manager's list of background tasks names exactly those that are running",
    when: () => true,
    holds: ({ after }) => after.context.tasks.join() === (after.running(TASK) ? TASK : '') || `${after.context.tasks}`,
  },
  {
    clause: 'MG7',
    says: 'a background task that ends or fails does not stop the manager or its other tasks',
    when: (step) => step.from === TASK,
    holds: ({ before, after, from, effects }) =>
      JSON.stringify([after.value, effects]) === JSON.stringify([before.value, [{ kind: 'stop', id: from }]]) ||
      JSON.stringify(effects),
  },
  {
    clause: 'MG8',
    says: "the manager's background tasks keep running until it begins to shut down, and are stopped then",
    when: (step) => step.before.running(TASK) && step.from !== TASK,
    holds: ({ after }) => after.running(TASK) === after.is('Running.Up') || 'it does otherwise',
  },
];

const proof = (end: string, message: string) => ({ type: 'proof.ended', end, message, ours: '/a', theirs: '/b' });
const repair = (end: string, reason = '') => ({ type: 'repair.ended', end, reason, holders: 0, requests: 0 });
const registered = (end: string, reason = '') => ({
  type: 'registration.ended',
  end,
  reason,
  processEpoch: 6,
  holders: 3,
  requests: 1,
});
const rail = 'ctl.delivery-admin';
const place = { endpoint: 'manager', instance: 'i1', rail, batch: 256, wait };

export const samples = samplesOf(managerMachine, {
  inputs: {
    only: {
      lease: { holder: 'm.x', incarnation: 'inc', standby: false },
      proof: { rail, challenge: 'c1', wait },
      repair: place,
      registration: { ...place, opId: 'op1', by: 'm.x', incarnation: 'inc', windowMs: 300_000 },
      renewal: { rail, wait, retryMs: 60_000 },
    },
  },
  events: [
    { type: 'lease.held' },
    { type: 'lease.waiting', holder: 'local.other', expiresInMs: 9_000 },
    { type: 'lease.ready' },
    { type: 'lease.doubted', why: 'a renewal was not answered' },
    { type: 'lease.refused', holder: 'm.other', expiresInMs: 9_000 },
    { type: 'lease.denied', subject: '$KV.lease', operation: 'publish' },
    { type: 'lease.taken', holder: 'm.other', expiresInMs: 9_000 },
    { type: 'lease.released' },
    { type: 'rail.bound' },
    { type: 'rail.lost', why: 'the subscription ended' },
    { type: 'stop.requested', signal: 'SIGTERM' },
    named('task.asked {retirement}', {
      type: 'task.asked',
      id: TASK,
      kind: 'retirement',
      input: { principal: 'local.bob', opId: 'op2', by: 'm.x', rail, batch: 256, wait },
    }),
    named('task.asked {attach}', {
      type: 'task.asked',
      id: TASK,
      kind: 'attach',
      input: { session: 's1', rail, wait },
    }),
  ],
  spawned: [TASK],
  answers: {
    [TASK]: [{ type: 'retirement.ended', end: 'retired' }],
    storeProof: [
      proof('matched', 'the holder re-reads our store'),
      proof('mismatched', 'we write into /a, the daemon re-reads /b'),
      proof('silent', 'nobody answered'),
      proof('refused', 'it is refused'),
    ],
    gateRepair: [
      repair('repaired'),
      repair('completed'),
      repair('no-gate', 'nothing was ever registered'),
      repair('not-frozen', 'the gate is open'),
      repair('holder-alive', 'm.old is connected'),
    ],
    registration: [registered('registered'), registered('unverified', 'm.b is there')],
    openServices: [{ type: 'services.open' }, { type: 'services.refused', reason: 'the ledger row was not written' }],
    closeServices: [{ type: 'services.closed' }],
    leaveBroker: [{ type: 'broker.left' }],
  },
  abstractContext: ({ end, mayRenew }) => ({ end, mayRenew }),
  bounded: {
    'Running.Up.Claiming': 'the lease, which reports or fails',
    'Running.Up.Answering.Binding': 'the connection, which answers or is lost',
    'Running.Up.Answering.Declaring': 'the lease, which reports or fails',
    'Running.Up.Doubted': 'the lease, which reports or fails',
  },
  happyPath: [
    'Running.Up.Claiming',
    'Running.Up.Proving',
    'proof.ended → Running.Up.Repairing',
    'Running.Up.Registering',
    'Running.Up.Opening',
    'Running.Up.Answering.Binding',
    'Running.Up.Answering.Declaring',
    'Running.Up.Answering.Serving.Renewing',
    'stop.requested → Running.Ending.Closing',
    'Running.Ending.Releasing',
    'lease.released → Running.Ending.Leaving',
    'Ended',
  ],
  invariants,
});
