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
   * True if the daemon is serving and can fan posts out. It cannot if, for example, INBOX has stopped on a full disk.
   *
   * In that case the lease row and the liveness answer still say "ready", because joins, leaves and existing entries still
   * work. The daemon also keeps the lease, because another daemon would find the same broken store.
   *
   * This check does not notice a stopped DLV, or a stream that stops while nobody posts. Only `cotal doctor` reports those.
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
