import type { ContextFrom } from 'xstate';
import { systemMachine } from '../../../src/machines/daemon/system.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type SystemStep = Step<ContextFrom<typeof systemMachine>>;

const lane = { retries: 10, backOffMs: 250, backOffLimitMs: 30_000 };
const connection = ['broker.disconnected', 'broker.closed', 'broker.reconnected', 'credential.expired'];
const isResident = ({ before, fact }: SystemStep) => fact.connection === before.context.connection;
const sentTo = ({ effects }: SystemStep, to: string) =>
  effects.flatMap((effect) => (effect.kind === 'send' && effect.to === to ? [effect.event] : []));
const ranAction = ({ effects }: SystemStep, action: string) =>
  effects.some((effect) => effect.kind === 'act' && effect.action === action);

export const samples = samplesOf(systemMachine, {
  inputs: {
    only: {
      daemon: {
        lease: { holder: 'd1', incarnation: 'i1', standby: false },
        nameWaitMs: 60_000,
        reader: { laneLimit: 100, workLimit: 10, lane, scan: { room: 100 } },
      },
      brokerWatch: { connection: 1, windowMs: 15_000, backstopMs: 60_000 },
      credential: { connection: 1, backstopMs: 60_000 },
    },
  },
  events: [
    { type: 'daemon.connected' },
    { type: 'daemon.serving' },
    { type: 'daemon.started' },
    { type: 'daemon.quiesced', why: 'a renewal was not answered' },
    { type: 'daemon.ended', end: 'stopped', message: 'asked to stop' },
    { type: 'daemon.ended', end: 'faulted', message: 'a fault' },
    ...[1, 2].flatMap(
      (number) =>
        [
          { type: 'broker.disconnected', connection: number, at: 100 },
          { type: 'broker.closed', connection: number, at: 100 },
          { type: 'broker.reconnected', connection: number },
          { type: 'credential.expired', connection: number, at: 100 },
        ] as const,
    ),
    { type: 'connection.replaced', connection: 2, connected: true, at: 200 },
    { type: 'connection.replaced', connection: 2, connected: false, at: 200 },
    { type: 'credential.lapsed' },
    { type: 'broker.gone' },
    { type: 'broker.past-backstop' },
    { type: 'stop.requested', signal: 'SIGTERM' },
    { type: 'liveness.lost', why: 'the subscription ended' },
  ],
  answers: { daemon: [undefined] },
  abstractContext: ({ end, connection: resident }) => ({ end, connection: resident }),
  bounded: { Ending: 'the daemon, which bounds its own end' },
  happyPath: ['Starting', 'Watching.Binding', 'Watching.Serving', 'Ended'],
  invariants: [
    {
      clause: 'B1',
      says: "the broker outage monitor starts as soon as there is a connection, and gets that connection's events",
      when: (step) =>
        (step.before.is('Starting') && step.received('daemon.connected')) ||
        (step.before.is('Watching') && step.received(...connection) && isResident(step)),
      holds: (step) =>
        step.received('daemon.connected')
          ? (step.after.is('Watching.Binding') &&
              step.after.running('brokerWatch') &&
              step.after.running('credential') &&
              step.after.running('hearConnection')) ||
            'nobody watches'
          : sentTo(step, 'brokerWatch')[0] === step.fact || 'it is lost',
    },
    {
      clause: 'L3',
      says: 'every disconnect and final close of the connection is forwarded to the daemon',
      when: (step) => step.before.is('Watching') && step.received(...connection) && isResident(step),
      holds: (step) => {
        const isOutage = step.received('broker.disconnected', 'broker.closed');
        const news = sentTo(step, 'daemon').map(({ type }) => type);
        return JSON.stringify(news) === JSON.stringify(isOutage ? ['broker.disconnected'] : []) || 'it is told wrongly';
      },
    },
    {
      clause: 'B2',
      says: 'an outage that the broker outage monitor reports is logged and passed to the daemon',
      when: (step) => step.before.is('Watching') && step.received('broker.gone', 'broker.past-backstop'),
      holds: (step) =>
        (ranAction(step, 'tellGone') && sentTo(step, 'daemon')[0]?.type === 'broker.gone' && step.after.is('Ending')) ||
        'the daemon lives on',
    },
    {
      clause: 'B1',
      says: 'a failure of the outage monitor, credential renewal or connection listener stops the daemon with the reason',
      when: (step) =>
        ['brokerWatch', 'credential', 'hearConnection'].includes(String(step.from)) && step.received('effect.failed'),
      holds: (step) => {
        const [stop] = sentTo(step, 'daemon');
        const isTold = stop?.type === 'stop.requested' && stop.signal === step.fact.message;
        return (isTold && step.after.is('Ending')) || 'it goes on unwatched';
      },
    },
    {
      clause: 'B5',
      says: 'a "credential expired" event goes to the outage monitor and the renewal machine, not to the daemon machine',
      when: (step) => step.before.is('Watching') && step.received('credential.expired') && isResident(step),
      holds: (step) =>
        (sentTo(step, 'brokerWatch')[0] === step.fact &&
          sentTo(step, 'credential')[0] === step.fact &&
          sentTo(step, 'daemon').length === 0) ||
        'somebody does not hear of it',
    },
    {
      clause: 'B6',
      says: 'events of a replaced broker connection are not forwarded',
      when: (step) => step.before.is('Watching') && step.received(...connection) && !isResident(step),
      holds: ({ ignored }) => ignored || 'it is heard',
    },
    {
      clause: 'C7',
      says: 'when the broker connection is replaced, both the outage monitor and the daemon machine are told',
      when: (step) => step.before.is('Watching') && step.received('connection.replaced'),
      holds: (step) =>
        (step.after.context.connection === step.fact.connection &&
          sentTo(step, 'brokerWatch')[0] === step.fact &&
          sentTo(step, 'daemon')[0]?.type === 'connection.replaced') ||
        'the old one is held on to',
    },
    {
      clause: 'B5',
      says: 'a credential that expired and was not renewed in time ends the daemon',
      when: (step) => step.before.is('Watching') && step.received('credential.lapsed'),
      holds: (step) =>
        (sentTo(step, 'daemon')[0]?.type === 'credential.lapsed' && step.after.is('Ending')) || 'it goes on',
    },
    {
      clause: 'C4',
      says: 'the "daemon started" event is forwarded to the machine that renews the credential',
      when: (step) => step.before.is('Watching.Serving') && step.received('daemon.started'),
      holds: (step) => sentTo(step, 'credential')[0]?.type === 'daemon.started' || 'it is not told',
    },
    {
      clause: 'U1',
      says: 'the process shows as serving only between the daemon\'s "serving" report and its "stopped work" report',
      when: (step) =>
        step.before.is('Watching') &&
        (step.received('daemon.serving', 'daemon.quiesced') || step.after.tagged('serving')),
      holds: (step) => {
        if (step.received('daemon.serving')) return step.after.tagged('serving') || 'it is not said';
        if (step.received('daemon.quiesced')) return !step.after.tagged('serving') || 'it is said in doubt';
        return step.before.tagged('serving') || `it is said on ${step.fact.type}`;
      },
    },
    {
      clause: 'U1',
      says: "the daemon's start is logged, and so is every time that its lease becomes uncertain",
      when: (step) => step.before.is('Watching.Serving') && step.received('daemon.started', 'daemon.quiesced'),
      holds: (step) =>
        ranAction(step, step.received('daemon.started') ? 'tellStarted' : 'tellQuiesced') || 'nobody hears of it',
    },
    {
      clause: 'D4',
      says: 'a request to stop is forwarded to the daemon in every state',
      when: (step) => step.received('stop.requested'),
      holds: (step) => {
        const [stop] = sentTo(step, 'daemon');
        return (stop?.type === 'stop.requested' && stop.signal === step.fact.signal) || 'it is lost';
      },
    },
    {
      clause: 'D3',
      says: 'the top-level machine ends when the daemon machine ends, and not before',
      when: (step) => step.from === 'daemon' || step.after.status === 'done',
      holds: (step) => {
        if (step.from !== 'daemon' || !step.before.running('daemon'))
          return step.after.status === 'active' || 'it ends early';
        if (!step.after.is('Ended')) return 'it lives without a daemon';
        if (!step.received('effect.failed'))
          return step.after.context.end === step.before.context.end || 'the reason is another one';
        const { end, message } = step.after.context;
        return (end === 'faulted' && message.includes(String(step.fact.message))) || 'it does not say why';
      },
    },
    {
      clause: 'D3',
      says: "the daemon's exit reason and message are recorded when it ends",
      when: (step) => step.received('daemon.ended'),
      holds: ({ after, fact }) =>
        (after.context.end === fact.end && after.context.message === fact.message) || 'it is forgotten',
    },
    {
      clause: 'U1',
      says: 'if the responder to liveness probes fails, the failure is logged and the daemon keeps running',
      when: (step) =>
        step.before.is('Watching') &&
        (step.received('liveness.lost') || (step.from === 'answerLiveness' && step.received('effect.failed'))),
      holds: (step) =>
        (ranAction(step, 'tellLivenessLost') && sentTo(step, 'daemon').length === 0 && step.after.is('Watching')) ||
        'it is passed over, or takes something down',
    },
    {
      clause: 'D1',
      says: 'when the process starts, it starts the daemon machine',
      when: ({ before }) => !before.begun,
      holds: (step) => (step.after.is('Starting') && step.started('daemon') !== undefined) || 'it is not',
    },
    {
      clause: 'T4',
      says: 'the service for workflow timers starts when the daemon begins to serve, and stops when serving ends',
      when: ({ before, after }) => before.is('Watching.Serving') || after.is('Watching.Serving'),
      holds: ({ before, after, from }) =>
        after.running('timerWriter') === (after.is('Watching.Serving') && from !== 'timerWriter') ||
        (before.is('Watching.Serving') && after.is('Watching.Serving')) ||
        'it does not',
    },
    {
      clause: 'T4',
      says: 'if the service for workflow timers fails, that is logged and the daemon keeps serving',
      when: (step) => step.from === 'timerWriter' && step.received('effect.failed'),
      holds: (step) =>
        (ranAction(step, 'tellTimersLost') &&
          step.before.is('Watching.Serving') &&
          step.after.is('Watching.Serving')) ||
        'it is not told, or takes something down',
    },
  ],
});
