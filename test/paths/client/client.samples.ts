import { isDeepStrictEqual } from 'node:util';
import type { ContextFrom } from 'xstate';
import { clientMachine, membershipId } from '../../../src/machines/client/client.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/seen.ts';

type ClientStep = Step<ContextFrom<typeof clientMachine>>;

const open = 'Running.Open';
const stoppingWorker = `${open}.StoppingWorker`;
/** Whether the step carries out a close that the caller has asked for. */
const closesAsAsked = (step: ClientStep): boolean =>
  step.before.is(stoppingWorker)
    ? step.heard('work.ended')
    : step.before.is(`${open}.NoWorker`) && step.heard('close.requested');
const closes = (step: ClientStep): boolean =>
  closesAsAsked(step) || (step.before.is(open) && step.heard('connection.closed', 'effect.failed'));
const sent = ({ effects }: ClientStep): string[] =>
  effects.flatMap((effect) => (effect.kind === 'send' ? [`${effect.event.type} to ${effect.to}`] : []));
const acted = ({ effects }: ClientStep, action: string): unknown[] =>
  effects.flatMap((effect) => (effect.kind === 'act' && effect.action === action ? [effect.params] : []));
const memberships = ({ after }: ClientStep): string[] => after.context.channels.map(membershipId);

export const samples = samplesOf(clientMachine, {
  inputs: { only: undefined },
  events: [
    { type: 'join.requested', channel: 'a' },
    { type: 'leave.requested', channel: 'a' },
    { type: 'join.requested', channel: 'team.b' },
    { type: 'connection.lost' },
    { type: 'connection.restored' },
    { type: 'connection.closed', reason: 'authorization violation' },
    { type: 'work.began' },
    { type: 'work.ended' },
    { type: 'close.requested' },
  ],
  answers: { reading: [undefined], disconnect: [{ type: 'socket.closed' }] },
  spawned: ['membership.a', 'membership.team.b'],
  clamp: ({ channels, closed }) => ({ channels: [...channels].sort(), asked: closed?.asked }),
  happy: [`${open}.NoWorker`, 'close.requested → Running.EndingRead', 'Disconnecting', 'Closed'],
  promises: [
    {
      clause: 'C1',
      says: 'a new client starts its connection, posting, reading, presence and route-watching actors all at once',
      when: ({ before }) => !before.begun,
      holds: ({ after }) =>
        (after.is(`${open}.NoWorker`) &&
          ['connection', 'posting', 'reconnectWait', 'reading', 'announcePresence', 'watchRoutes'].every(
            after.running,
          )) ||
        'a part is missing',
    },
    {
      clause: 'C1',
      says: "a join or leave is passed to that channel's membership machine, which is started on first use",
      when: (step) => step.before.is(open) && step.heard('join.requested', 'leave.requested'),
      holds: (step) => {
        const { type, channel } = step.fact;
        const id = membershipId(channel);
        return (
          (step.started(id)?.channel === (step.before.running(id) ? undefined : channel) &&
            isDeepStrictEqual(sent(step), [`${type} to ${id}`])) ||
          'two actors, or none'
        );
      },
    },
    {
      clause: 'C2',
      says: 'a lost or restored connection is reported to the actors for reading posts, for holding them back and for each membership',
      when: (step) => step.before.is(open) && step.heard('connection.lost', 'connection.restored'),
      holds: (step) => {
        const wanted = [...memberships(step), 'reading', 'reconnectWait'].map((id) => `${step.fact.type} to ${id}`);
        const checks = step.heard('connection.restored') ? 1 : 0;
        return (isDeepStrictEqual(sent(step), wanted) && acted(step, 'checkPlane').length === checks) || 'it is lost';
      },
    },
    {
      clause: 'C3',
      says: 'closing the client first stops reading posts, while the connection and the memberships keep running',
      when: (step) => closes(step) && step.from !== 'reading',
      holds: (step) =>
        (step.after.is('Running.EndingRead') && isDeepStrictEqual(sent(step), ['close.requested to reading'])) ||
        'copies are left behind',
    },
    {
      clause: 'C3',
      says: 'a closing client waits until reading posts has stopped, then stops its memberships and disconnects',
      when: ({ before }) => before.is('Running'),
      holds: (step) =>
        (step.from === 'reading'
          ? step.started('disconnect') !== undefined && !memberships(step).some(step.after.running)
          : step.after.is('Running')) || 'the order is another',
    },
    {
      clause: 'C3',
      says: 'the client counts as closed once it has disconnected from the broker, and not before',
      when: ({ before }) => before.status === 'active',
      holds: (step) => (step.after.status === 'done') === (step.from === 'disconnect') || 'it is too early, or never',
    },
    {
      clause: 'C4',
      says: 'the reason for closing is logged if the client closes by itself, but not if the caller asked it to close',
      when: closes,
      holds: (step) => {
        const { reason = '', asked } = step.after.context.closed ?? {};
        const logged = acted(step, 'tellClosed').map((facts) => (facts as { reason: string }).reason);
        return (
          (asked === closesAsAsked(step) &&
            reason.includes(step.fact.reason ?? step.fact.message ?? 'closed') &&
            isDeepStrictEqual(logged, asked ? [] : [reason])) ||
          'nobody learns why'
        );
      },
    },
    {
      clause: 'C4',
      says: 'a later reason to close does not overwrite the first one',
      when: ({ before }) => before.begun && !before.is(open),
      holds: ({ before, after }) => isDeepStrictEqual(before.context.closed, after.context.closed) || 'it is replaced',
    },
    {
      clause: 'C5',
      says: 'the client knows whether a worker runs on it',
      when: (step) => step.before.is(open) && !step.before.is(stoppingWorker) && step.heard('work.began', 'work.ended'),
      holds: (step) =>
        step.after.is(step.heard('work.began') ? `${open}.Working` : `${open}.NoWorker`) || 'a close would not know',
    },
    {
      clause: 'C5',
      says: 'a close tells a running worker to stop, and the client stays open until it has',
      when: (step) => step.before.is(open) && !step.before.is(`${open}.NoWorker`) && step.heard('close.requested'),
      holds: ({ after }) =>
        (after.tagged('stoppingWorker') && after.context.closed === null) || 'finished results are dropped',
    },
  ],
});
