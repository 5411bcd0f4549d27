/** Works out whether the daemon is serving, and if not, why. Liveness requests and health checks are answered from this. */
import type { Actor } from 'xstate';
import type { systemMachine } from '../../machines/daemon/system.machine.ts';
import type { Fence } from '../fence.ts';
import type { ResponderState } from '../nats/rails/liveness.ts';
import { childOf } from './children.ts';
import type { ServingPeriods } from './serving-periods.ts';

export interface Readiness {
  responder(): ResponderState;
  /**
   * True if the daemon is serving and can fan posts out. Fan-out fails if, for example, the broker has stopped INBOX because
   * the disk is full.
   *
   * When fan-out fails, the lease row and the answer to liveness probes still say "ready", because members can still join,
   * leave and get the posts that were fanned out earlier. The daemon also keeps the lease, because another daemon would find
   * the same broken store.
   *
   * This check does not notice if DLV has stopped, or if a stream stops while nobody posts. Only `cotal doctor` reports that.
   */
  isReady(): boolean;
  why(): string | undefined;
}

export function readinessOf(of: {
  fence: Fence;
  periods: ServingPeriods;
  actor(): Actor<typeof systemMachine>;
}): Readiness {
  const { fence, periods, actor } = of;
  const responder = (): ResponderState => {
    if (periods.current === undefined || !actor().getSnapshot().hasTag('serving')) return 'unbound';
    return fence.holds() ? 'bound' : 'stale';
  };
  return {
    responder,
    isReady: () => responder() === 'bound' && periods.current?.fanout.uncopied === 0,
    why: () => childOf(actor(), 'daemon')?.getSnapshot().context.why ?? undefined,
  };
}
