/** What a provider link reports to the metrics and the health checks. */

import type { Exhibit } from '../../inspector/metrics.ts';
import type { LinkHealth } from '../../provider/link/health.ts';

export function linkExhibit(health: () => LinkHealth, nowMs: () => number = () => performance.now()): Exhibit {
  /** By agent. It outlasts a connection, after which the same delivery comes again. */
  const waiting = new Map<string, { readonly acked: number; readonly since: number }>();
  const stuckMs = (): number =>
    health().cursors.reduce((longest, { agentId, received, acked }) => {
      const now = nowMs();
      if (received <= acked) return longest;
      if (waiting.get(agentId)?.acked !== acked) waiting.set(agentId, { acked, since: now });
      return Math.max(longest, now - (waiting.get(agentId)?.since ?? now));
    }, 0);
  return {
    counts: () => ({}),
    ready: () => health().connected,
    why: () => health().lastError?.code,
    alive: () => !['Refused', 'Stopped'].includes(health().state),
    stalledMs: () => 0,
    owed: async () => undefined,
    gauges: () => ({
      plane3_link_stuck_seconds: stuckMs() / 1000,
      plane3_link_refused_agents: health().refused.length,
    }),
  };
}
