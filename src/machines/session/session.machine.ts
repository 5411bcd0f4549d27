/**
 * session: one `cotal session`, from the claim of its agent to the end of its application.
 *
 *   N1  the application starts only once the agent is claimed, its listener has started, and the socket for its hooks is open
 *   N2  only the end of the application ends the session, and then all that it has opened is closed
 *   N3  a notice that is due wakes the application as soon as that can be reached, and nothing else wakes it
 *   N4  at most one wake waits in the application's queue
 *   N5  a wake that has failed is tried again after a pause
 *   N6  a conversation that the user may have left is not woken until it is heard of, or has had time to end
 */
import { assign, setup } from 'xstate';
import { type EffectFailed, effect, fact, ignoreLateErrors, promiseEffect } from '../effects.ts';

export type ClaimFact = { type: 'agent.claimed' } | { type: 'agent.taken' };
export type ExitFact = { type: 'application.exited'; exitCode: number };
/** `queued`: the application starts a turn when it gets to the wake, and fetches the notice then. */
export type WakeFact = { type: 'wake.delivered' } | { type: 'wake.queued' } | { type: 'wake.failed' };

/** What the application's hooks and its monitor have shown. */
export type ApplicationFact =
  /** A wake would reach the conversation that the user sees, and none is known to wait there. */
  | { type: 'conversation.reachable' }
  /** Another conversation may have begun. */
  | { type: 'conversation.doubted' }
  | { type: 'conversation.left' }
  | { type: 'notice.taken' };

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

export interface SessionContext {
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
    tags: {} as 'doubted',
    output: {} as Omit<SessionContext, 'isDue'>,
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
    keepTaken: assign({ end: 'taken' }),
    keepExit: assign((_, { exitCode }: ExitFact) => ({ end: 'exited' as const, exitCode })),
  },
  guards: {
    isDue: ({ context }) => context.isDue,
    isOfWake: (_, failure: EffectFailed) => failure.effect === 'wake',
  },
  // Codex ends a conversation about a minute after the user has left it, and then runs nothing that is queued for it.
  delays: { wakeAgain: 5_000, doubt: 120_000 },
});

export const sessionMachine = session.createMachine({
  id: 'session',
  context: { isDue: false, end: 'failed', exitCode: 1 },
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
      initial: 'Unreachable',
      on: {
        'notice.taken': { actions: 'forgetDue' },
        'conversation.reachable': '.Reachable',
        'conversation.doubted': '.Doubted',
        'conversation.left': '.Unreachable',
        'application.exited': { target: 'Closing', actions: { type: 'keepExit', params: fact } },
        'effect.failed': 'Closing',
      },
      states: {
        Unreachable: { description: 'Only a hook can fetch a notice.' },
        Reachable: { always: { guard: 'isDue', target: 'Waking' } },
        Waking: {
          invoke: effect('wake'),
          on: {
            'wake.delivered': 'Reachable',
            'wake.queued': 'Queued',
            'wake.failed': 'Pausing',
            'effect.failed': { guard: { type: 'isOfWake', params: fact }, target: 'Pausing' },
          },
        },
        Queued: { description: 'The next prompt, which may be the wake, makes it reachable again.' },
        Doubted: { tags: 'doubted', after: { doubt: 'Reachable' } },
        Pausing: { after: { wakeAgain: 'Reachable' } },
      },
    },
    Closing: { invoke: effect('close'), on: { 'session.closed': 'Ended', 'effect.failed': 'Ended' } },
    Ended: { type: 'final' },
  },
  output: ({ context: { end, exitCode } }) => ({ end, exitCode }),
});
