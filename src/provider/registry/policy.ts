/**
 * The five decisions on which the provider plane's guarantees rest, in one place: which frames are accepted, whom they
 * speak for, what counts as a sign of life, which identities are ready, and what a socket may be sent. Tests replace
 * them to plant faults, which other tests must detect. There is no switch for this.
 */
import { type Arrival, judgeArrival } from '../../domain/provider/arrival.ts';
import type { SendReason } from '../../domain/provider/codes.ts';
import type { ProviderLimits } from '../../domain/provider/limits.ts';
import { isStale } from '../../domain/provider/liveness.ts';
import type { Attached } from './attached.ts';

export interface Policy {
  /** Rule 1. */
  arrival(attached: Attached, data: unknown, limits: ProviderLimits): Arrival;
  /** The provider that a connection's frames speak for: the one it is bound as, or none. */
  providerNameForConnection(attached: Attached): string | undefined;
  /** Time of the last sign of life, in milliseconds. An open socket does not count as one. */
  lastSign(attached: Attached, now: number): number;
  /** Rule 5. */
  isProviderAgentDeliveryReady(attached: Attached, agent: string): boolean;
  /** Why nothing may be written to this socket now, or undefined if it may be. */
  gate(attached: Attached, now: number, limits: ProviderLimits): SendReason | undefined;
}

export const policy: Policy = {
  // After a failed register a connection still holds its provider but speaks for nobody. If its frames were accepted,
  // it would stay alive without receiving anything.
  arrival: (attached, data, { frameBytes }) => judgeArrival({ data, bound: attached.mode !== 'unknown', frameBytes }),
  providerNameForConnection: (attached) => (attached.mode === 'unknown' ? undefined : attached.provider?.name),
  lastSign: (attached) => attached.lastSeen,
  isProviderAgentDeliveryReady: (attached, agent) => attached.ready.of(agent).hasTag('ready'),
  gate(attached, now, limits) {
    if (!attached.isBound) return 'unbound';
    if (isStale(attached.lastSeen, now, limits)) return 'stale';
    if (!attached.socket.isOpen) return 'not_open';
    return attached.mode === 'unknown' ? 'not_ready' : undefined;
  },
};
