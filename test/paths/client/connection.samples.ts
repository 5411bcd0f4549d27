import { connectionMachine } from '../../../src/machines/client/connection.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const isDialing = ({ is }) => is('Open.Down') || is('Open.Renewing.Dialing');

export const samples = samplesOf(connectionMachine, {
  inputs: { only: undefined },
  events: [
    { type: 'socket.lost' },
    { type: 'socket.reconnected' },
    { type: 'socket.closed', reason: 'authorization violation' },
    { type: 'line.doubted' },
    { type: 'renewal.requested' },
    { type: 'credential.refused' },
  ],
  answers: {
    ping: [{ type: 'ping.answered' }, { type: 'ping.stalled' }, { type: 'ping.disconnected' }],
    settleLine: [{ type: 'line.settled' }],
    dropSocket: [{ type: 'socket.dropped' }],
    rereadCredential: [{ type: 'credential.renewed' }, { type: 'credential.unchanged' }],
  },
  abstractContext: ({ isRefusedAgain }) => ({ isRefusedAgain }),
  happyPath: ['Open.Up.Trusted', 'socket.lost → Open.Down.Dialing', 'Open.Proving', 'Open.Up.Trusted'],
  invariants: [
    {
      clause: 'N1',
      says: 'it starts as connected, and watches the socket until that is closed',
      when: ({ after }) => after.status === 'active',
      holds: ({ before, after }) =>
        (after.running('watchSocket') && (before.begun || after.is('Open.Up'))) || 'it misses news',
    },
    {
      clause: 'N1',
      says: 'the loss of a working connection is reported exactly once',
      when: ({ before, after }) => before.begun && after.is('Open'),
      holds: ({ before, after, reported }) =>
        (reported('connection.lost') !== undefined) === (before.is('Open.Up') && !after.is('Open.Up')) ||
        'the report is missing or false',
    },
    {
      clause: 'N1',
      says: 'a lost connection counts as restored as soon as the broker answers a ping, and not before',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const signs = [
          step.after.is('Open.Up') && !step.before.is('Open.Up'),
          step.reported('connection.restored') !== undefined,
        ];
        return (
          signs.every((sign) => sign === (step.received('ping.answered') && !step.before.is('Open.Up'))) ||
          'it is relied on too early, or never'
        );
      },
    },
    {
      clause: 'N1',
      says: 'after the socket is lost, it waits for the reconnect',
      when: (step) => step.before.is('Open') && step.received('socket.lost', 'socket.dropped'),
      holds: ({ after }) => isDialing(after) || 'it counts on the old socket',
    },
    {
      clause: 'N1',
      says: 'the broker is pinged after a reconnect, and after the pause that follows a failure',
      when: (step) => (isDialing(step.before) && step.received('socket.reconnected')) || step.elapsed === 'pingAgain',
      holds: (step) => step.started('ping') !== undefined || 'it is never proved',
    },
    {
      clause: 'N1',
      says: 'if a ping or a reconnect fails, the broker is pinged after a pause',
      when: (step) =>
        step.received('effect.failed', 'ping.disconnected') &&
        ['ping', 'dropSocket'].includes(step.from) &&
        !step.before.is('Open.Up'),
      holds: (step) => step.armed('pingAgain') || 'it stays down',
    },
    {
      clause: 'N2',
      says: 'a renewal first lets arrive what is on its way on the old socket',
      when: (step) =>
        step.received('renewal.requested') &&
        ['Open.Up', 'Open.Proving', 'Open.Unproved', 'Open.Renewing.Proving'].some(step.before.is),
      holds: (step) => step.started('settleLine') !== undefined || 'the old credential stays in use',
    },
    {
      clause: 'N4',
      says: 'a working line that is doubted is pinged, and is relied on unless the ping stalls',
      when: (step) => step.before.is('Open.Up') && (step.received('line.doubted') || step.from === 'ping'),
      holds: ({ after, received }) =>
        (after.running('ping') === received('line.doubted') && after.tagged('serving') !== received('ping.stalled')) ||
        'a dead line is kept, or a slow one given up',
    },
    {
      clause: 'N4',
      says: 'the socket is dropped when a ping stalls or a renewal has waited for the line, and at no other time',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const isSettled =
          step.from === 'settleLine' || (step.before.running('settleLine') && step.elapsed === 'timeout');
        return (
          (step.started('dropSocket') !== undefined) === (isSettled || step.received('ping.stalled')) ||
          'it is too early, or never'
        );
      },
    },
    {
      clause: 'N5',
      says: 'calls wait from the request of a renewal until its new connection is proved',
      when: (step) =>
        (step.received('renewal.requested') && step.before.is('Open') && !step.before.is('Open.Dead')) ||
        (step.before.tagged('renewing') && step.received('line.settled', 'socket.dropped', 'socket.reconnected')),
      holds: ({ after }) => after.tagged('renewing') || 'they go on with the old credential',
    },
    {
      clause: 'N5',
      says: 'calls no longer wait when the dial or the proof of a renewal has timed out',
      when: (step) => step.elapsed === 'timeout' && !step.before.running('settleLine'),
      holds: ({ before, after }) => after.is(isDialing(before) ? 'Open.Down' : 'Open.Proving') || 'they wait for ever',
    },
    {
      clause: 'N6',
      says: 'the wait for a new credential begins with the first refusal after the connection was lost, and later ones do not prolong it',
      when: ({ before }) => before.begun,
      holds: (step) =>
        step.armed('newCredential') === (step.before.is('Open.Down.Dialing') && step.received('credential.refused')) ||
        'it waits for ever, or not at all',
    },
    {
      clause: 'N6',
      says: 'a refusal counts as repeated from the second one on, until the connection is back',
      when: ({ after }) => after.status === 'active',
      holds: ({ before, after, received }) => {
        const isAgain =
          before.begun &&
          (before.context.isRefusedAgain || (received('credential.refused') && !before.is('Open.Down.Dialing')));
        return (
          after.context.isRefusedAgain === (isAgain && before.is('Open.Down') && after.is('Open.Down')) ||
          'it is miscounted'
        );
      },
    },
    {
      clause: 'N6',
      says: 'after the wait the credential is read once more, and the connection is closed if that one was refused repeatedly',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const isHopeless = step.received('credential.unchanged') && step.before.context.isRefusedAgain;
        const isOverdue =
          step.from === 'rereadCredential' || (step.before.tagged('overdue') && step.after.is('Open.Down'));
        return (
          ((step.started('rereadCredential') !== undefined) === (step.elapsed === 'lateCredential') &&
            step.effects.some(({ action }) => action === 'giveUp') === isHopeless &&
            step.after.tagged('overdue') === isOverdue) ||
          'it gives up too early, or never'
        );
      },
    },
    {
      clause: 'N7',
      says: 'the agent is shut out from the end of the first wait until the connection is back, and the second wait begins then',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const isLate = step.elapsed === 'newCredential';
        const isShutOut = isLate || (step.before.tagged('shutOut') && step.after.is('Open.Down'));
        return (
          (step.after.tagged('shutOut') === isShutOut && step.armed('lateCredential') === isLate) ||
          'runs end too early, or never'
        );
      },
    },
    {
      clause: 'N3',
      says: 'when the socket closes for good or watching it fails, the connection is reported as closed, with the reason',
      when: ({ before }) => before.is('Open'),
      holds: (step) => {
        const isOver = step.received('socket.closed') || step.from === 'watchSocket';
        const reason = isOver ? (step.fact.reason ?? step.fact.message) : undefined;
        return (
          ((step.after.status === 'done') === isOver && step.reported('connection.closed')?.reason === reason) ||
          'the end is not reported, or false'
        );
      },
    },
  ],
});
