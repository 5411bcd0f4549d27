import { sessionMachine } from '../../../src/machines/session/session.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

export const samples = samplesOf(sessionMachine, {
  inputs: { usual: undefined },
  events: [
    { type: 'notice.due' },
    { type: 'notice.taken' },
    { type: 'conversation.reachable' },
    { type: 'conversation.doubted' },
    { type: 'conversation.left' },
  ],
  answers: {
    claimAgent: [{ type: 'agent.claimed' }, { type: 'agent.taken' }],
    startListener: [{ type: 'listener.started' }],
    openSocket: [{ type: 'socket.opened' }],
    runApplication: [{ type: 'application.exited', exitCode: 7 }],
    wake: [{ type: 'wake.delivered' }, { type: 'wake.queued' }, { type: 'wake.failed' }],
    close: [{ type: 'session.closed' }],
  },
  clamp: ({ isDue, end }) => ({ isDue, end }),
  happy: ['Claiming', 'Starting', 'Opening', 'Running.Unreachable', 'Running.Reachable', 'Closing', 'Ended'],
  promises: [
    {
      clause: 'N1',
      says: 'a session claims its agent, starts its listener, opens its socket and starts its application, in that order',
      when: () => true,
      holds: ({ before, after, heard, started }) =>
        ((before.begun || after.running('claimAgent')) &&
          (started('startListener') !== undefined) === heard('agent.claimed') &&
          (started('openSocket') !== undefined) === heard('listener.started') &&
          (started('runApplication') !== undefined) === heard('socket.opened') &&
          (!heard('socket.opened') || after.is('Running.Unreachable'))) ||
        'something starts too early, twice or never',
    },
    {
      clause: 'N1',
      says: 'a session that cannot claim its agent ends at once, and says whether another session has it',
      when: (step) => step.from === 'claimAgent' && !step.heard('agent.claimed'),
      holds: ({ after, heard }) =>
        (after.status === 'done' && after.context.end === (heard('agent.taken') ? 'taken' : 'failed')) || 'it goes on',
    },
    {
      clause: 'N2',
      says: 'a session closes when its application has ended or cannot be started, and for no other reason',
      when: ({ before }) => before.begun,
      holds: ({ from, heard, started }) =>
        (started('close') !== undefined) ===
          (from === 'runApplication' || (['startListener', 'openSocket'].includes(from) && heard('effect.failed'))) ||
        'it leaves its application, or outlives it',
    },
    {
      clause: 'N2',
      says: 'a session keeps the exit code of its application',
      when: ({ heard }) => heard('application.exited'),
      holds: ({ after: { context } }) => (context.end === 'exited' && context.exitCode === 7) || 'it is lost',
    },
    {
      clause: 'N2',
      says: 'a session ends once it has closed, also if that fails',
      when: ({ from }) => from === 'close',
      holds: ({ after }) => after.status === 'done' || 'it hangs',
    },
    {
      clause: 'N3',
      says: 'a notice of a session stays due until the application has fetched it',
      when: ({ before }) => before.begun && before.status === 'active',
      holds: ({ before, after, heard }) =>
        after.context.isDue ===
          (heard('notice.due') || (before.context.isDue && !(before.is('Running') && heard('notice.taken')))) ||
        'it is lost or made up',
    },
    {
      clause: 'N3',
      says: 'a session wakes its application exactly when a notice is due and the conversation can be reached',
      when: ({ before, after }) => before.is('Running') && after.is('Running'),
      holds: ({ before, after, heard, elapsed, started }) => {
        const isReachable =
          heard('conversation.reachable', 'wake.delivered') ||
          elapsed !== undefined ||
          (before.is('Running.Reachable') && !heard('conversation.left', 'conversation.doubted'));
        return (
          ((started('wake') !== undefined) === (isReachable && after.context.isDue) &&
            after.is('Running.Reachable') === (isReachable && !after.context.isDue) &&
            (!heard('conversation.left') || after.is('Running.Unreachable'))) ||
          'a wake is missed, needless, or goes to a conversation that was left'
        );
      },
    },
    {
      clause: 'N4',
      says: 'once a wake is queued, a session queues no other until it hears of the conversation',
      when: ({ before, after, heard }) =>
        after.is('Running') &&
        (heard('wake.queued') ||
          (before.is('Running.Queued') &&
            !heard('conversation.reachable', 'conversation.doubted', 'conversation.left'))),
      holds: ({ after }) => after.is('Running.Queued') || 'wakes pile up',
    },
    {
      clause: 'N5',
      says: 'a session pauses after a wake that has failed, and only then',
      when: ({ before }) => before.is('Running'),
      holds: ({ from, heard, armed }) =>
        armed('wakeAgain') === (from === 'wake' && !heard('wake.delivered', 'wake.queued')) || 'it spins, or gives up',
    },
    {
      clause: 'N6',
      says: 'a session doubts its conversation from the sign of another one until it hears of it, or its time is up',
      when: ({ before, after }) => before.is('Running') && after.is('Running'),
      holds: ({ before, after, heard, elapsed, armed }) => {
        const isOver = heard('conversation.reachable', 'conversation.left') || elapsed === 'doubt';
        const isDoubted = heard('conversation.doubted') || (before.tagged('doubted') && !isOver);
        return (
          (after.tagged('doubted') === isDoubted && armed('doubt') === heard('conversation.doubted')) ||
          'a notice may run unseen, or never'
        );
      },
    },
  ],
});
