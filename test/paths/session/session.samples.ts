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
  abstractContext: ({ isDue, end }) => ({ isDue, end }),
  happyPath: ['Claiming', 'Starting', 'Opening', 'Running.Unreachable', 'Running.Reachable', 'Closing', 'Ended'],
  invariants: [
    {
      clause: 'N1',
      says: 'a session claims its agent, starts its listener, opens its socket and starts its application, in that order',
      when: () => true,
      holds: ({ before, after, received, started }) =>
        ((before.begun || after.running('claimAgent')) &&
          (started('startListener') !== undefined) === received('agent.claimed') &&
          (started('openSocket') !== undefined) === received('listener.started') &&
          (started('runApplication') !== undefined) === received('socket.opened') &&
          (!received('socket.opened') || after.is('Running.Unreachable'))) ||
        'something starts too early, twice or never',
    },
    {
      clause: 'N1',
      says: 'a session that cannot claim its agent ends at once, and says whether another session has it',
      when: (step) => step.from === 'claimAgent' && !step.received('agent.claimed'),
      holds: ({ after, received }) =>
        (after.status === 'done' && after.context.end === (received('agent.taken') ? 'taken' : 'failed')) ||
        'it goes on',
    },
    {
      clause: 'N2',
      says: 'a session closes when its application has ended or cannot be started, and for no other reason',
      when: ({ before }) => before.begun,
      holds: ({ from, received, started }) =>
        (started('close') !== undefined) ===
          (from === 'runApplication' ||
            (['startListener', 'openSocket'].includes(from) && received('effect.failed'))) ||
        'it leaves its application, or outlives it',
    },
    {
      clause: 'N2',
      says: 'a session keeps the exit code of its application',
      when: ({ received }) => received('application.exited'),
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
      holds: ({ before, after, received }) =>
        after.context.isDue ===
          (received('notice.due') || (before.context.isDue && !(before.is('Running') && received('notice.taken')))) ||
        'it is lost or made up',
    },
    {
      clause: 'N3',
      says: 'a session wakes its application exactly when a notice is due and the conversation can be reached',
      when: ({ before, after }) => before.is('Running') && after.is('Running'),
      holds: ({ before, after, received, elapsed, started }) => {
        const isReachable =
          received('conversation.reachable', 'wake.delivered') ||
          elapsed !== undefined ||
          (before.is('Running.Reachable') && !received('conversation.left', 'conversation.doubted'));
        return (
          ((started('wake') !== undefined) === (isReachable && after.context.isDue) &&
            after.is('Running.Reachable') === (isReachable && !after.context.isDue) &&
            (!received('conversation.left') || after.is('Running.Unreachable'))) ||
          'a wake is missed, needless, or goes to a conversation that was left'
        );
      },
    },
    {
      clause: 'N4',
      says: 'once a wake is queued, a session queues no other until it hears of the conversation',
      when: ({ before, after, received }) =>
        after.is('Running') &&
        (received('wake.queued') ||
          (before.is('Running.Queued') &&
            !received('conversation.reachable', 'conversation.doubted', 'conversation.left'))),
      holds: ({ after }) => after.is('Running.Queued') || 'wakes pile up',
    },
    {
      clause: 'N5',
      says: 'a session pauses after a wake that has failed, and only then',
      when: ({ before }) => before.is('Running'),
      holds: ({ from, received, armed }) =>
        armed('wakeAgain') === (from === 'wake' && !received('wake.delivered', 'wake.queued')) ||
        'it spins, or gives up',
    },
    {
      clause: 'N6',
      says: 'a session doubts its conversation from the sign of another one until it hears of it, or its time is up',
      when: ({ before, after }) => before.is('Running') && after.is('Running'),
      holds: ({ before, after, received, elapsed, armed }) => {
        const isOver = received('conversation.reachable', 'conversation.left') || elapsed === 'doubt';
        const isDoubted = received('conversation.doubted') || (before.tagged('doubted') && !isOver);
        return (
          (after.tagged('doubted') === isDoubted && armed('doubt') === received('conversation.doubted')) ||
          'a notice may run unseen, or never'
        );
      },
    },
  ],
});
