/**
 * session: one `cotal session`, from the claim of its agent to the end of its application.
 *
 *   N1  the application starts only once the agent is claimed, its listener has started, and the socket for its hooks is open
 *   N2  only the end of the application ends the session, and then all that it has opened is closed
 *   N3  a notice that is due wakes the application as soon as that can be reached, and nothing else wakes it
 *   N4  at most one wake waits in the application's queue
 *   N5  a wake that has failed is tried again after a pause
 *   N6  a conversation that the user may have left is not woken until it is heard of, or has had time to end
 *   N7  Claude Code can be reached exactly while it has both a monitor and our tools, and Codex from its first prompt on
 *   N8  a session counts as failing from a wake that has failed until one succeeds
 *   N9  the posts of a turn that has never ended are shelved, until a person's prompt or a new conversation
 */
import { assign, type SnapshotFrom, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type ClaimFact = { type: 'agent.claimed' } | { type: 'agent.taken' };
export type ExitFact = { type: 'application.exited'; exitCode: number };
/** `queued`: the application starts a turn when it gets to the wake, and fetches the notice then. */
export type WakeFact = { type: 'wake.delivered' } | { type: 'wake.queued' } | { type: 'wake.failed' };

/** The user has typed in this conversation. */
type ChosenFact = { type: 'conversation.chosen'; conversation: string };
/** Claude Code is in this turn. */
type TurnFact = { type: 'turn.heard'; turn: string };

/** What the application's hooks, its monitors and its MCP servers have shown. */
export type ApplicationFact =
  | { type: 'monitor.connected' }
  /** No monitor is left. */
  | { type: 'monitor.ended' }
  /** An MCP server has given the application our tools. Codex asks for them anew in each new conversation. */
  | { type: 'tools.listed' }
  | ChosenFact
  /** A wake would reach the conversation that the user sees, and none is known to wait there. */
  | { type: 'conversation.reachable' }
  | { type: 'notice.taken' }
  | TurnFact
  /** The turn has ended or failed. Claude Code does not report one that a person has stopped. */
  | { type: 'turn.ended' }
  | { type: 'person.prompted' }
  | { type: 'conversation.begun' };

export type SessionEvent =
  | ClaimFact
  | ExitFact
  | WakeFact
  | { type: 'listener.started' }
  | { type: 'notice.due' }
  | ApplicationFact
  | { type: 'socket.opened' }
  | { type: 'session.closed' }
  | EffectFailed;

export interface SessionInput {
  /** How an idle application is woken. */
  readonly wakes: 'monitor' | 'queue' | 'never';
}

export interface SessionContext extends SessionInput {
  /** The application's id of the conversation that the user has last typed in. */
  readonly conversation: string | null;
  /** Claude Code's id of the last turn. */
  readonly turn: string | null;
  /** The last wake has failed. */
  readonly isFailing: boolean;
  /** The listener has a notice that the application has not got. */
  readonly isDue: boolean;
  /** `taken`: the agent has another session. */
  readonly end: 'exited' | 'taken' | 'failed';
  readonly exitCode: number;
}

const session = setup({
  types: {
    context: {} as SessionContext,
    events: {} as SessionEvent,
    input: {} as SessionInput,
    /** The last four say why it is not `reachable`. */
    tags: {} as 'in-turn' | 'reachable' | 'doubted' | 'no-monitor' | 'no-tools' | 'monitor-stopped' | 'no-prompt',
    output: {} as Pick<SessionContext, 'end' | 'exitCode'>,
  },
  actors: {
    claimAgent: promiseEffect<ClaimFact, undefined>('claimAgent'),
    /** The listener runs on, and reports `notice.due`, until `close`. */
    startListener: promiseEffect<{ type: 'listener.started' }, undefined>('startListener'),
    openSocket: promiseEffect<{ type: 'socket.opened' }, undefined>('openSocket'),
    runApplication: promiseEffect<ExitFact, undefined>('runApplication'),
    wake: promiseEffect<WakeFact, undefined>('wake'),
    close: promiseEffect<{ type: 'session.closed' }, undefined>('close'),
  },
  actions: {
    keepDue: assign({ isDue: true }),
    forgetDue: assign({ isDue: false }),
    keepConversation: assign((_, { conversation }: ChosenFact) => ({ conversation })),
    keepTurn: assign((_, { turn }: TurnFact) => ({ turn })),
    keepFailing: assign({ isFailing: true }),
    forgetFailing: assign({ isFailing: false }),
    shelvePosts: () => {},
    unshelvePosts: () => {},
    keepTaken: assign({ end: 'taken' }),
    keepExit: assign((_, { exitCode }: ExitFact) => ({ end: 'exited' as const, exitCode })),
  },
  guards: {
    isDue: ({ context }) => context.isDue,
    wakesByMonitor: ({ context }) => context.wakes === 'monitor',
    wakesByQueue: ({ context }) => context.wakes === 'queue',
    isOtherTurn: ({ context }, { turn }: TurnFact) => turn !== context.turn,
    isOfWake: (_, failure: EffectFailed) => failure.effect === 'wake',
  },
  // Codex ends a conversation about a minute after the user has left it, and then runs nothing that is queued for it.
  // Claude Code also ends its monitor when it exits, which is no fault.
  delays: { wakeAgain: 5_000, doubt: 120_000, exit: 5_000 },
});

export const sessionMachine = session.createMachine({
  id: 'session',
  context: ({ input }) => ({
    wakes: input.wakes,
    conversation: null,
    turn: null,
    isFailing: false,
    isDue: false,
    end: 'failed',
    exitCode: 1,
  }),
  initial: 'Claiming',
  on: { ...ignoreLateErrors, 'notice.due': { actions: 'keepDue' } },
  states: {
    Claiming: {
      invoke: effect('claimAgent'),
      on: {
        'agent.claimed': 'Starting',
        'agent.taken': { target: 'Ended', actions: 'keepTaken' },
        'effect.failed': 'Ended',
      },
    },
    Starting: { invoke: effect('startListener'), on: { 'listener.started': 'Opening', 'effect.failed': 'Closing' } },
    Opening: { invoke: effect('openSocket'), on: { 'socket.opened': 'Running', 'effect.failed': 'Closing' } },
    Running: {
      invoke: effect('runApplication'),
      type: 'parallel',
      on: {
        'notice.taken': { actions: 'forgetDue' },
        'conversation.chosen': { actions: { type: 'keepConversation', params: fact } },
        'person.prompted': { actions: 'unshelvePosts' },
        'application.exited': { target: 'Closing', actions: { type: 'keepExit', params: fact } },
        'effect.failed': 'Closing',
      },
      states: {
        waking: {
          initial: 'NeverWoken',
          states: {
            NeverWoken: {
              description: 'Only a hook can fetch a notice.',
              always: [
                { guard: 'wakesByMonitor', target: 'AwaitingBoth' },
                { guard: 'wakesByQueue', target: 'AwaitingPrompt' },
              ],
            },
            AwaitingBoth: {
              tags: 'no-monitor',
              on: { 'monitor.connected': 'AwaitingTools', 'tools.listed': 'AwaitingMonitor' },
            },
            AwaitingTools: {
              description: 'A turn that is woken now could not read a post.',
              tags: 'no-tools',
              on: { 'tools.listed': 'Reachable', 'monitor.ended': 'AwaitingBoth' },
            },
            AwaitingMonitor: { tags: 'no-monitor', on: { 'monitor.connected': 'Reachable' } },
            AwaitingPrompt: { tags: 'no-prompt', on: { 'conversation.reachable': 'Reachable' } },
            Reachable: {
              tags: 'reachable',
              initial: 'Ready',
              on: {
                'conversation.reachable': '.Ready',
                'tools.listed': { guard: 'wakesByQueue', target: '.Doubted' },
                'monitor.ended': { guard: 'wakesByMonitor', target: 'MonitorGone' },
              },
              states: {
                Ready: { always: { guard: 'isDue', target: 'Waking' } },
                Waking: {
                  invoke: effect('wake'),
                  on: {
                    'wake.delivered': { target: 'Ready', actions: 'forgetFailing' },
                    'wake.queued': { target: 'Queued', actions: 'forgetFailing' },
                    'wake.failed': 'Pausing',
                    'effect.failed': { guard: { type: 'isOfWake', params: fact }, target: 'Pausing' },
                  },
                },
                Queued: { description: 'The next prompt, which may be the wake, makes it ready again.' },
                Doubted: { tags: 'doubted', after: { doubt: 'Ready' } },
                Pausing: { entry: 'keepFailing', after: { wakeAgain: 'Ready' } },
              },
            },
            MonitorGone: {
              initial: 'MaybeExiting',
              on: { 'monitor.connected': 'Reachable' },
              states: {
                MaybeExiting: { always: { guard: 'isDue', target: 'Stopped' }, after: { exit: 'Stopped' } },
                Stopped: { tags: 'monitor-stopped' },
              },
            },
          },
        },
        turn: {
          description: 'Only Claude Code reports its turns.',
          initial: 'Idle',
          on: { 'conversation.begun': { target: '.Idle', actions: 'unshelvePosts' } },
          states: {
            Idle: { on: { 'turn.heard': { target: 'Working', actions: { type: 'keepTurn', params: fact } } } },
            Working: {
              description: 'Or a person has stopped the turn, which only the start of another one shows.',
              tags: 'in-turn',
              on: {
                'turn.heard': {
                  guard: { type: 'isOtherTurn', params: fact },
                  actions: ['shelvePosts', { type: 'keepTurn', params: fact }],
                },
                'turn.ended': 'Idle',
              },
            },
          },
        },
      },
    },
    Closing: { invoke: effect('close'), on: { 'session.closed': 'Ended', 'effect.failed': 'Ended' } },
    Ended: { type: 'final' },
  },
  output: ({ context: { end, exitCode } }) => ({ end, exitCode }),
});

export type SessionSnapshot = SnapshotFrom<typeof sessionMachine>;
