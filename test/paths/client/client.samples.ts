import { isDeepStrictEqual } from 'node:util';
import type { ContextFrom } from 'xstate';
import { clientMachine, membershipId } from '../../../src/machines/client/client.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';
import type { Step } from '../../support/paths/step.ts';

type ClientStep = Step<ContextFrom<typeof clientMachine>>;

const open = 'Running.Open';
const stoppingWorker = `${open}.StoppingWorker`;
const WORK_ENDED = ['xstate.done.actor.work-pool', 'xstate.error.actor.work-pool'];
const workEnded = ({ event }: ClientStep): boolean => WORK_ENDED.includes(event?.type);
const isSound = ({ before }: ClientStep): boolean => before.is(open) && before.context.closed === null;
/** The steps of a close handle their own failures. */
const isFault = (step: ClientStep): boolean =>
  step.received('connection.closed', 'effect.failed') && !['hearHandlers', 'flushPosts'].includes(step.from);
/** Whether the step carries out a close that the caller has asked for. */
const closesAsAsked = (step: ClientStep): boolean =>
  step.before.is(stoppingWorker)
    ? workEnded(step)
    : step.before.is(`${open}.NoWorker`) && step.received('close.requested');
const closes = (step: ClientStep): boolean => isSound(step) && (closesAsAsked(step) || isFault(step));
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
    ...WORK_ENDED.map((type) => ({ type })),
    { type: 'close.requested' },
  ],
  answers: {
    reading: [undefined],
    hearHandlers: [{ type: 'handlers.heard' }],
    flushPosts: [{ type: 'posts.ended' }],
    confirmReplies: [{ type: 'replies.settled' }],
    disconnect: [{ type: 'socket.closed' }],
  },
  spawned: ['membership.a', 'membership.team.b'],
  peers: ['work-pool'],
  abstractContext: ({ channels, closed, ...flags }) => ({
    ...flags,
    channels: [...channels].sort(),
    asked: closed?.asked,
  }),
  bounded: { [stoppingWorker]: 'the pool, whose stop waits only so long for its runs and for the mesh' },
  happyPath: [
    `${open}.NoWorker`,
    'close.requested → Running.EndingRead',
    'Running.Flushing',
    'ConfirmingReplies',
    'Disconnecting',
    'Closed',
  ],
  invariants: [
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
      when: (step) => isSound(step) && step.received('join.requested', 'leave.requested'),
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
      when: (step) => isSound(step) && step.received('connection.lost', 'connection.restored'),
      holds: (step) => {
        const isBack = step.received('connection.restored');
        const hearers = [...(isBack ? ['work-pool'] : []), ...memberships(step), 'reading', 'reconnectWait'];
        const wanted = hearers.map((id) => `${step.fact.type} to ${id}`);
        const actions = isBack ? ['doubtPull', 'checkPlane'] : ['doubtSubscriptions'];
        return (
          (isDeepStrictEqual(sent(step), wanted) && actions.every((action) => acted(step, action).length === 1)) ||
          'it is lost'
        );
      },
    },
    {
      clause: 'C3',
      says: 'without a worker, a close first ends the read, while the connection and the memberships keep running',
      when: (step) =>
        (closesAsAsked(step) || (step.before.is(`${open}.NoWorker`) && isFault(step))) && step.after.running('reading'),
      holds: (step) =>
        (step.after.is('Running.EndingRead') && isDeepStrictEqual(sent(step), ['close.requested to reading'])) ||
        'copies are left behind',
    },
    {
      clause: 'C3',
      says: 'the posts are flushed once the read has ended, without memberships, pacing or a wait for room',
      when: ({ after }) => after.is('Running') && !after.is(open),
      holds: (step) =>
        (step.after.running('reading')
          ? !step.after.running('flushPosts')
          : step.after.running('flushPosts') && ![...memberships(step), 'posting'].some(step.after.running)) ||
        'the order is another',
    },
    {
      clause: 'C3',
      says: 'after the flush the open questions end and their replies are confirmed, and after that it disconnects',
      when: ({ before }) => before.begun,
      holds: (step) => {
        const deeds = [acted(step, 'endQuestions').length === 1, step.started('confirmReplies') !== undefined];
        return (
          (deeds.every((isDone) => isDone === (step.from === 'flushPosts')) &&
            (step.started('disconnect') !== undefined) === (step.from === 'confirmReplies')) ||
          'the order is another'
        );
      },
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
            reason.includes(asked ? 'closed' : (step.fact.reason ?? step.fact.message)) &&
            isDeepStrictEqual(logged, asked ? [] : [reason])) ||
          'nobody learns why'
        );
      },
    },
    {
      clause: 'C4',
      says: 'a later reason to close does not overwrite the first one',
      when: ({ before }) => before.begun && before.context.closed !== null,
      holds: ({ before, after }) => isDeepStrictEqual(before.context.closed, after.context.closed) || 'it is replaced',
    },
    {
      clause: 'C5',
      says: 'the client knows whether a worker runs on it',
      when: (step) =>
        step.before.is(open) && !step.before.is(stoppingWorker) && (step.received('work.began') || workEnded(step)),
      holds: (step) =>
        step.after.is(step.received('work.began') ? `${open}.Working` : `${open}.NoWorker`) || 'a close would not know',
    },
    {
      clause: 'C5',
      says: 'the client stays open while a close waits for its worker',
      when: (step) => isSound(step) && !step.before.is(`${open}.NoWorker`) && step.received('close.requested'),
      holds: ({ after }) =>
        (after.tagged('stoppingWorker') && after.context.closed === null) || 'finished results are dropped',
    },
    {
      clause: 'C5',
      says: 'a fault stops a running worker too',
      when: (step) => step.before.is(`${open}.Working`) && isFault(step),
      holds: (step) => step.started('hearHandlers') !== undefined || 'it outlives its client',
    },
    {
      clause: 'C5',
      says: 'the worker is told to stop when the handlers that have just returned are heard',
      when: ({ before }) => before.begun,
      holds: (step) =>
        sent(step).includes('stop.requested to work-pool') === (step.from === 'hearHandlers') ||
        'it is too early, or never',
    },
    {
      clause: 'C6',
      says: 'during a close the posts hear of a lost or restored connection until they are given up',
      when: (step) =>
        step.before.is('Running') && !step.before.is(open) && step.received('connection.lost', 'connection.restored'),
      holds: (step) =>
        isDeepStrictEqual(sent(step), step.before.context.isPatient ? [`${step.fact.type} to reconnectWait`] : []) ||
        'they fail, or wait in vain',
    },
    {
      clause: 'C6',
      says: 'the posts are given up at a fault and when the flush has waited long enough, and not before',
      when: ({ before, late }) => before.is('Running') && before.context.isPatient && late === undefined,
      holds: (step) => {
        const isDue = isFault(step) || step.elapsed === 'flushPatience';
        return (
          (acted(step, 'giveUpPosts').length === Number(isDue) && step.after.context.isPatient !== isDue) ||
          'it is too early, or never'
        );
      },
    },
  ],
});
