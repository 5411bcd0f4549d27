/** Whether the daemon serves, and why not: for liveness requests and health checks. */
import type { Actor } from 'xstate';
import type { systemMachine } from '../../machines/daemon/system.machine.ts';
import type { Fence } from '../fence.ts';
import type { ResponderState } from '../nats/rails/liveness.ts';
import { childOf } from './children.ts';
import type { ServingPeriods } from './serving-periods.ts';

export interface Readiness {
  responder(): ResponderState;
  /**
   * Also false while posts cannot be fanned out, as when INBOX has stopped on a full disk. The lease row and the liveness
   * answer stay ready then, because joins, leaves and existing entries still work, and the lease is kept, because another
   * daemon would find the same store. A stream that stops while nobody posts, or a stopped DLV, shows only in `doctor`.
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
