/** Whether the daemon serves, and why not: for liveness requests and health checks. */
import type { Actor } from 'xstate';
import type { systemMachine } from '../../machines/daemon/system.machine.ts';
import type { Fence } from '../fence.ts';
import type { ResponderState } from '../nats/rails/liveness.ts';
import type { ServingPeriods } from './serving-periods.ts';

export interface Readiness {
  responder(): ResponderState;
  /** The lease row and the liveness answer do not cover copying; this does. See docs/decisions/readiness.md. */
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
    why: () => actor().system.get('daemon')?.getSnapshot().context.why ?? undefined,
  };
}
