import { connectionMachine } from '../../../src/machines/client/connection.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

export const samples = samplesOf(connectionMachine, {
  inputs: { only: undefined },
  events: [
    { type: 'socket.lost' },
    { type: 'socket.reconnected' },
    { type: 'socket.closed', reason: 'authorization violation' },
    { type: 'renewal.requested' },
  ],
  answers: { ping: [{ type: 'ping.answered' }], dropSocket: [{ type: 'socket.dropped' }] },
  clamp: () => ({}),
  happy: ['Open.Up', 'socket.lost → Open.Down', 'Open.Proving', 'Open.Up'],
  promises: [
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
          step.effects.some((effect) => effect.kind === 'act' && effect.action === 'endRenewal'),
        ];
        return signs.every((sign) => sign === step.heard('ping.answered')) || 'it is relied on too early, or never';
      },
    },
    {
      clause: 'N1',
      says: 'after the socket is lost, it waits for the reconnect',
      when: (step) => step.before.is('Open') && step.heard('socket.lost', 'socket.dropped'),
      holds: ({ after }) => after.is('Open.Down') || 'it counts on the old socket',
    },
    {
      clause: 'N1',
      says: 'the broker is pinged after a reconnect, and after the pause that follows a failure',
      when: (step) => (step.before.is('Open.Down') && step.heard('socket.reconnected')) || step.elapsed === 'pingAgain',
      holds: (step) => step.started('ping') !== undefined || 'it is never proved',
    },
    {
      clause: 'N1',
      says: 'if a ping or a reconnect fails, the broker is pinged after a pause',
      when: (step) => step.heard('effect.failed') && step.from !== 'watchSocket',
      holds: (step) => step.armed('pingAgain') || 'it stays down',
    },
    {
      clause: 'N2',
      says: 'a socket that authenticated with an older credential is dropped on request',
      when: (step) => step.heard('renewal.requested') && (step.before.is('Open.Up') || step.before.is('Open.Proving')),
      holds: (step) => step.started('dropSocket') !== undefined || 'the old credential stays in use',
    },
    {
      clause: 'N3',
      says: 'when the socket closes for good or watching it fails, the connection is reported as closed, with the reason',
      when: ({ before }) => before.is('Open'),
      holds: (step) => {
        const isOver = step.heard('socket.closed') || step.from === 'watchSocket';
        const reason = isOver ? (step.fact.reason ?? step.fact.message) : undefined;
        return (
          ((step.after.status === 'done') === isOver && step.reported('connection.closed')?.reason === reason) ||
          'the end is not reported, or false'
        );
      },
    },
  ],
});
