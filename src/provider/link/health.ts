/** The health of a link, as shown to people. It is derived from snapshots of the link's machine. */
import type { CursorOf } from '../../domain/provider/cursor-ledger.ts';
import type { Failure } from '../../machines/provider/provider-link.machine.ts';

export type LinkState =
  'Disconnected' | 'TransportConnected' | 'Registering' | 'Ready' | 'BackingOff' | 'Refused' | 'Stopped';

export interface TimedFailure extends Failure {
  /** In milliseconds of wall-clock time, like all times in this file. */
  readonly at: number;
}

export interface LinkHealth {
  readonly state: LinkState;
  /** True only in the state Ready. */
  readonly connected: boolean;
  /** When the link entered this state. */
  readonly since: number;
  /** Number of connection attempts so far, including the current one. */
  readonly attempt: number;
  readonly nextRetryAt: number | null;
  /** The current failure and the one before it. `lastError` is null in Ready, unless the last inventory was refused. */
  readonly lastError: TimedFailure | null;
  readonly previousError: TimedFailure | null;
  readonly provider: string;
  readonly instanceId: string;
  readonly node: string;
  readonly transport: { readonly open: boolean; readonly since: number | null };
  /** When an inventory was last answered. Pongs and open sockets prove nothing. */
  readonly proved: { readonly at: number | null };
  readonly cursors: readonly CursorOf[];
  /** Agents that the peer refuses from this link, and why. */
  readonly refused: readonly { readonly agent: string; readonly code: string }[];
  readonly counters: Readonly<Record<string, number>>;
}

/** Maps the machine's state to the name shown to people. */
export function stateOf(value: unknown): LinkState {
  if (typeof value === 'string') return value === 'Refused' ? 'Refused' : 'Stopped';
  const { Attempt: attempt } = value as { Attempt?: unknown };
  if (attempt === undefined) return 'BackingOff';
  if (attempt === 'Disconnected') return 'Disconnected';
  const { Unregistered: unregistered } = attempt as { Unregistered?: unknown };
  if (unregistered === undefined) return 'Ready';
  return unregistered === 'TransportConnected' ? 'TransportConnected' : 'Registering';
}
