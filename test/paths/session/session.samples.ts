import { sessionMachine } from '../../../src/machines/session/session.machine.ts';
import { samplesOf } from '../../support/paths/samples.ts';

const acted = ({ effects }, name) => effects.some(({ kind, action }) => kind === 'act' && action === name);
const goesOn = ({ before, after }) => before.is('Running') && after.is('Running');
const [READY, QUEUED] = ['Running.waking.Reachable.Ready', 'Running.waking.Reachable.Queued'];
const FAULTS = ['no-monitor', 'no-tools', 'monitor-stopped', 'no-prompt'];
const faultOf = (view) => FAULTS.filter(view.tagged).join();

/** What Claude Code has, as far as the state tells. */
const partsOf = (view) => ({
  monitor: view.tagged('reachable') || view.tagged('no-tools'),
  tools: !view.is('Running.waking.AwaitingBoth') && !view.tagged('no-tools'),
});
const isDoubt = ({ before, received }) =>
  before.context.wakes === 'queue' && before.tagged('reachable') && received('tools.listed');

export const samples = samplesOf(sessionMachine, {
  inputs: { claude: { wakes: 'monitor' }, codex: { wakes: 'queue' }, gemini: { wakes: 'never' } },
  events: [
    { type: 'notice.due' },
    { type: 'notice.taken' },
    { type: 'monitor.connected' },
    { type: 'monitor.ended' },
    { type: 'tools.listed' },
    { type: 'conversation.chosen', conversation: 'one' },
    { type: 'conversation.reachable' },
    { label: 'turn.heard (first)', event: { type: 'turn.heard', turn: 'first' } },
    { label: 'turn.heard (second)', event: { type: 'turn.heard', turn: 'second' } },
    { type: 'turn.ended' },
    { type: 'person.prompted' },
    { type: 'conversation.begun' },
  ],
  answers: {
    claimAgent: [{ type: 'agent.claimed' }, { type: 'agent.taken' }],
    startListener: [{ type: 'listener.started' }],
    openSocket: [{ type: 'socket.opened' }],
    runApplication: [{ type: 'application.exited', exitCode: 7 }],
    wake: [{ type: 'wake.delivered' }, { type: 'wake.queued' }, { type: 'wake.failed' }],
    close: [{ type: 'session.closed' }],
  },
  abstractContext: ({ wakes, turn, isFailing, isDue, end }) => ({ wakes, turn, isFailing, isDue, end }),
  happyPath: [
    'Claiming',
    'Starting',
    'Opening',
    'Running.waking.AwaitingBoth',
    'Running.waking.AwaitingTools',
    READY,
    'Closing',
    'Ended',
  ],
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
          (!received('socket.opened') || !(after.tagged('reachable') || after.tagged('in-turn')))) ||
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
      when: goesOn,
      holds: (step) => {
        const { before, after, received, elapsed, started } = step;
        const isReady =
          after.tagged('reachable') &&
          !isDoubt(step) &&
          (!before.tagged('reachable') ||
            before.is(READY) ||
            received('conversation.reachable', 'wake.delivered') ||
            elapsed !== undefined);
        return (
          ((started('wake') !== undefined) === (isReady && after.context.isDue) &&
            after.is(READY) === (isReady && !after.context.isDue)) ||
          'a wake is missed or needless'
        );
      },
    },
    {
      clause: 'N3',
      says: 'a session keeps the conversation in which the user has last typed',
      when: (step) => goesOn(step) && step.received('conversation.chosen'),
      holds: ({ after, fact }) => after.context.conversation === fact.conversation || 'another one is woken',
    },
    {
      clause: 'N4',
      says: 'once a wake is queued, a session queues no other until it hears of the conversation',
      when: (step) =>
        step.after.tagged('reachable') &&
        (step.received('wake.queued') ||
          (step.before.is(QUEUED) && !step.received('conversation.reachable') && !isDoubt(step))),
      holds: ({ after }) => after.is(QUEUED) || 'wakes pile up',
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
      when: goesOn,
      holds: (step) => {
        const { before, after, received, elapsed, armed } = step;
        const isOver = received('conversation.reachable') || elapsed === 'doubt';
        const isDoubted = isDoubt(step) || (before.tagged('doubted') && !isOver);
        return (
          (after.tagged('doubted') === isDoubted && armed('doubt') === isDoubt(step)) ||
          'a notice may run unseen, or never'
        );
      },
    },
    {
      clause: 'N7',
      says: 'Claude Code can be reached exactly while it has a monitor and our tools',
      when: ({ after }) => after.is('Running') && after.context.wakes === 'monitor',
      holds: ({ before, after, received }) => {
        const had = before.is('Running') ? partsOf(before) : { monitor: false, tools: false };
        const monitor = received('monitor.connected') || (had.monitor && !received('monitor.ended'));
        const tools = had.tools || received('tools.listed');
        const has = partsOf(after);
        return (has.monitor === monitor && has.tools === tools) || 'it is deaf, or is woken in vain';
      },
    },
    {
      clause: 'N7',
      says: 'a monitor that has ended counts as stopped once a notice is due, or Claude Code has had the time to exit',
      when: ({ after }) => after.is('Running') && after.context.wakes === 'monitor' && !partsOf(after).monitor,
      holds: ({ before, after, elapsed, armed }) => {
        if (before.tagged('reachable') && !armed('exit')) return 'a stopped monitor is never named';
        const hadOne = before.tagged('reachable') || before.is('Running.waking.MonitorGone');
        const isStopped = before.tagged('monitor-stopped') || elapsed === 'exit' || after.context.isDue;
        const fault = !hadOne ? 'no-monitor' : isStopped ? 'monitor-stopped' : '';
        return faultOf(after) === fault || 'the exit names a wrong cause';
      },
    },
    {
      clause: 'N7',
      says: 'Codex can be reached from its first prompt on, and Gemini CLI never',
      when: ({ after }) => after.is('Running') && after.context.wakes !== 'monitor',
      holds: ({ before, after, received }) => {
        const isCodex = after.context.wakes === 'queue';
        const wasPrompted = before.tagged('reachable') || received('conversation.reachable');
        return (
          (after.tagged('reachable') === (isCodex && wasPrompted) &&
            faultOf(after) === (isCodex && !wasPrompted ? 'no-prompt' : '')) ||
          'it is deaf, or is woken in vain'
        );
      },
    },
    {
      clause: 'N8',
      says: 'a session is failing exactly if its last wake has failed',
      when: goesOn,
      holds: ({ before, after, from, received }) =>
        after.context.isFailing ===
          (from === 'wake' ? !received('wake.delivered', 'wake.queued') : before.context.isFailing) ||
        'askers are told a wrong state',
    },
    {
      clause: 'N9',
      says: 'a session is in a turn from the first sign of it until it ends, or a new conversation begins',
      when: goesOn,
      holds: ({ before, after, received, fact }) =>
        (received('turn.heard')
          ? after.tagged('in-turn') && after.context.turn === fact.turn
          : after.tagged('in-turn') === (before.tagged('in-turn') && !received('turn.ended', 'conversation.begun'))) ||
        'a reminder disturbs a turn, or never comes',
    },
    {
      clause: 'N9',
      says: 'posts are shelved when a turn follows one that has not ended, until a person’s prompt or a new conversation',
      when: goesOn,
      holds: (step) => {
        const { before, received, fact } = step;
        const wasStopped = before.tagged('in-turn') && received('turn.heard') && fact.turn !== before.context.turn;
        return (
          (acted(step, 'shelvePosts') === wasStopped &&
            acted(step, 'unshelvePosts') === received('person.prompted', 'conversation.begun')) ||
          'stopped work starts again, or is forgotten'
        );
      },
    },
  ],
});
