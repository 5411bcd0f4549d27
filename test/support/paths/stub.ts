import type { ActorLogic, AnyActorRef, AnyActorScope, AnyEventObject, Snapshot } from 'xstate';

/**
 * What stands in for every effect and every child of a machine under test. It does nothing on its own: the test says when
 * it answers or fails, and XState itself then makes the real done or error event of that child.
 */

type StubSnapshot = Snapshot<unknown>;
export type StubCommand =
  { readonly type: 'stub.answer'; readonly output: unknown } | { readonly type: 'stub.fail'; readonly error: unknown };

/** The stubs that run now, by their id. */
export interface Stubs {
  readonly running: Map<string, AnyActorRef>;
}

export const noStubs = (): Stubs => ({ running: new Map() });

const ended = (end: Partial<StubSnapshot> & { status: StubSnapshot['status'] }): StubSnapshot =>
  ({ output: undefined, error: undefined, ...end }) as StubSnapshot;

export function stubLogic(stubs: () => Stubs): ActorLogic<StubSnapshot, AnyEventObject, unknown> {
  const leave = (self: AnyActorRef) => {
    if (stubs().running.get(self.id) === self) stubs().running.delete(self.id);
  };
  return {
    getInitialSnapshot: () => ended({ status: 'active' }),
    getPersistedSnapshot: (snapshot) => snapshot,
    restoreSnapshot: (snapshot) => snapshot as StubSnapshot,
    start: (_snapshot, { self }: AnyActorScope) => {
      stubs().running.set(self.id, self);
    },
    transition: (snapshot, event, { self }: AnyActorScope) => {
      switch (event.type) {
        case 'stub.answer':
          leave(self);
          return ended({ status: 'done', output: event.output });
        case 'stub.fail':
          leave(self);
          return ended({ status: 'error', error: event.error });
        case 'xstate.stop':
          leave(self);
          return ended({ status: 'stopped' });
        default:
          return snapshot;
      }
    },
  };
}
